"""Tells the server about the files that jobs mount from their project, so that it notices a new migration
(`actors/frontdoor/services/job_reruns.py`)."""

import os
import re
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from functools import cached_property
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from raftyard.actors.parsing.compose.like_compose import FINDINGS, MAX_INPUTS, JobFiles, JobMount
from raftyard.actors.parsing.compose.restarts import serves
from raftyard.actors.projects.binds import Bind, binds_in, list_inherited_binds
from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.local_content import has_data_name
from raftyard.actors.projects.server_host import ServerHost
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources, compose_files, project_folder
from raftyard.actors.runtimes.containers.labels import LABEL
from raftyard.actors.state.specs.databases.files import is_database_server
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.client import Client

from .job_files import Digest, Selection, digest_plain_mount, digest_selection, make_digest
from .local_engine import LocalEngine
from .server_facts import DeployedServices, describe_host
from .service_choice import ServiceChoice

MAX_START_MS = 10_000
"""Docker only records the start of a container after its program has begun, but at most this much later."""


class Run(NamedTuple):
    """When a container has started and ended, in milliseconds since 1970."""

    started_ms: int
    ended_ms: int


def note_job_inputs(
    client: Client, sources: Sources, stack: str, loaded: Loaded, choice: ServiceChoice, deployed: DeployedServices
) -> None:
    """Add to the document what decides whether its jobs run again."""
    document = loaded.document
    if choice.names:
        document.setdefault(FINDINGS, {})["named"] = [*choice.names]
    inherited = list_inherited_binds(document)
    mounted = loaded.list_project_binds(project_folder(sources))
    in_project = {bind.source for bind in mounted}
    mounted += [bind for bind in inherited if bind.source in in_project]
    specs = read_specs(stack, document) if mounted else {}
    jobs = _list_awaited_jobs(stack, specs, choice, deployed)
    jobs = [job for job in jobs if any(bind.service == job for bind in mounted)]
    if not jobs:
        return
    host = describe_host(client)
    if not host.is_here:
        document.setdefault(FINDINGS, {})["unread_inputs"] = jobs
        return
    reader = _MountReader(host, sources, stack, specs, [*binds_in(document), *inherited])
    files = {job: reader.read_job(job, [bind for bind in mounted if bind.service == job]) for job in jobs}
    document.setdefault(FINDINGS, {}).update(
        job_files=msgspec.to_builtins(files),
        job_inputs={job: _merge_plain_mounts(found.mounts) for job, found in files.items()},
        unread_inputs=reader.unread,
    )


def _list_awaited_jobs(
    stack: str, specs: Mapping[str, ServiceSpec], choice: ServiceChoice, deployed: DeployedServices
) -> list[str]:
    """List the services that others depend on, and that may run to completion. With the short form of `depends_on`,
    only the server knows whether they do."""
    needed = {name.removeprefix(f"{stack}_") for spec in specs.values() for name in spec.depends_on}
    needed.update(choice.names)  # The command may leave out a named job's dependents.
    running = [name for name, service in deployed.items() if service["running"]]
    return [name for name, spec in specs.items() if name in needed and _may_complete(spec, name in running)]


def _may_complete(spec: ServiceSpec, is_running: bool) -> bool:
    if spec.is_job:
        return not spec.is_cron
    return not (is_running or spec.restart.condition == "any" or serves(spec) or is_database_server(spec))


def _merge_plain_mounts(mounts: Iterable[JobMount]) -> dict[str, int | None]:
    """Return `Findings.job_inputs` for one job."""
    return {text: changed_ms for mount in mounts if mount.is_plain for text, changed_ms in mount.digests.items()}


class _MountReader:
    """Reads the mounts of the jobs of one project. `binds` are the bind mounts of all its services."""

    def __init__(
        self, host: ServerHost, sources: Sources, stack: str, specs: Mapping[str, ServiceSpec], binds: Sequence[Bind]
    ) -> None:
        self._host, self._stack, self._specs = host, stack, specs
        self._folder = project_folder(sources)
        own_files = [*compose_files(sources), self._folder / ".env"]
        self._own_files = frozenset(map(os.path.realpath, own_files))
        self._writable = [bind for bind in binds if not bind.read_only]
        self.unread: list[str] = []
        """The jobs with a mount that could not be read."""

    def read_job(self, job: str, binds: Sequence[Bind]) -> JobFiles:
        mounts: list[JobMount] = []
        for bind in binds:
            try:
                mounts.append(self._read_mount(bind, room=MAX_INPUTS - len(_merge_plain_mounts(mounts))))
            except OSError:
                self.unread.append(job)
        may_have_output = any(mount.is_written for mount in mounts)
        ends = [run.ended_ms for run in self._list_runs(job)] if may_have_output else []
        return JobFiles(mounts=tuple(mounts), ended_ms=max(ends, default=None))

    def _read_mount(self, bind: Bind, room: int) -> JobMount:
        """Digest a mount. It is only plain if it has no more digests than there is `room` for. Raises OSError."""
        source = Path(bind.source)
        writers = [other for other in self._writable if _overlap(source, Path(other.source))]
        jobs = [other.service for other in writers if other.service == bind.service or self._is_job(other.service)]
        shared = sorted({os.path.realpath(other.source) for other in writers if other.service not in jobs})
        is_root = self._folder.is_relative_to(source)

        digests = None if is_root or shared else digest_plain_mount(source)
        is_plain = digests is not None and (len(digests) if jobs else 1) <= room
        if digests is None:
            digests = digest_selection(self._select_files(bind, shared))
            digests = self._undate_output(digests, [job for job in jobs if job != bind.service])

        return JobMount(
            key=make_digest(os.fsencode(repr((bind.target, bind.read_only, bool(jobs), shared)))),
            digests=_date_digests(digests) if jobs else {_merge_digests(digests).text: None},
            # A time in the future is from another clock, and a new owner is no modification.
            modified_ms=max([min(digest.changed_ms, digest.modified_ms) for digest in digests], default=0),
            is_plain=is_plain,
        )

    def _select_files(self, bind: Bind, shared: Sequence[str]) -> Selection:
        root, is_root = os.path.realpath(bind.source), self._folder.is_relative_to(bind.source)
        if bind.read_only and not is_root:
            # It was singled out as input, so a server that mounts more of the project is unlikely to write there.
            shared = [path for path in shared if Path(path).is_relative_to(root)]
        # In a writable directory that it shares with a server, a command is more likely to name its output.
        named = _list_named_files(self._specs[bind.service]) if is_root or bind.read_only else frozenset()
        return Selection(root, frozenset(shared), named, self._own_files)

    def _is_job(self, service: str) -> bool:
        """Check whether a service only writes during deployments."""
        spec = self._specs.get(service)
        return spec is not None and spec.is_job and not spec.is_cron

    def _undate_output(self, digests: list[Digest], jobs: Sequence[str]) -> list[Digest]:
        """Remove the times of what has changed while one of these jobs ran. Otherwise, two jobs that mount the project
        would keep repeating each other."""
        runs = [run for job in jobs for run in self._list_runs(job)]
        undated = []
        for digest in digests:
            is_output = any(run.started_ms <= digest.changed_ms <= run.ended_ms for run in runs)
            undated.append(Digest(digest.text, 0, 0) if is_output else digest)
        return undated

    def _list_runs(self, job: str) -> list[Run]:
        return [run for service, run in self._runs if service == f"{self._stack}_{job}"]

    @cached_property
    def _runs(self) -> list[tuple[str, Run]]:
        """The ended containers of the stack, each with its service. The engine has the same clock as the files."""
        engine, runs = LocalEngine(self._host), []
        if not self._host.socket or self._host.cluster != "0":
            return []
        with suppress(ProjectError):  # The server can estimate when a job has ended.
            for container in engine.list_containers({"label": [f"{LABEL}stack={self._stack}"], "status": ["exited"]}):
                run = _read_run(engine.inspect_container(container["Id"]))
                runs.append((container["Labels"].get(f"{LABEL}service", ""), run))
        return runs


def _overlap(first: Path, second: Path) -> bool:
    return first.is_relative_to(second) or second.is_relative_to(first)


def _list_named_files(spec: ServiceSpec) -> frozenset[str]:
    """List the words of a command that may name its input. Databases and the targets of redirections do not count."""
    command = " ".join([*(spec.entrypoint or ()), *spec.command])
    words = re.findall(r"[\w.+@-]+", re.sub(r"> ?[^\s>]+", " ", command))
    return frozenset([word for word in words if not has_data_name(word)])


def _date_digests(digests: Sequence[Digest]) -> dict[str, int | None]:
    """Return digests with the times of their changes. If there are too many, they are merged into one."""
    if len(digests) > MAX_INPUTS:
        digests = [_merge_digests(digests)]
    return {digest.text: digest.changed_ms for digest in digests}


def _merge_digests(digests: Sequence[Digest]) -> Digest:
    return Digest(
        make_digest("".join(sorted([digest.text for digest in digests])).encode()),
        changed_ms=max([digest.changed_ms for digest in digests], default=0),
        modified_ms=max([digest.modified_ms for digest in digests], default=0),
    )


def _read_run(container: Mapping[str, Any]) -> Run:
    times = container["Created"], container["State"]["StartedAt"], container["State"]["FinishedAt"]
    created_ms, started_ms, ended_ms = [int(datetime.fromisoformat(time).timestamp() * 1_000) for time in times]
    return Run(max(created_ms, started_ms - MAX_START_MS), ended_ms)
