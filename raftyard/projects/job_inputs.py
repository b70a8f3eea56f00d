"""Reads the files that jobs mount from their project, so that the server notices a new migration
(`actors/frontdoor/services/job_reruns.py`)."""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Mapping
from hashlib import sha256
from itertools import islice
from pathlib import Path

from raftyard.actors.parsing.compose.like_compose import FINDINGS, MAX_INPUTS
from raftyard.actors.parsing.compose.restarts import serves
from raftyard.actors.projects.binds import Bind, binds_in
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources, project_folder
from raftyard.actors.state.specs.databases.files import is_database_server
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.units import NS_PER_MS
from raftyard.api.client import Client

from .server_facts import describe_host
from .service_choice import ServiceChoice

MAX_BYTES = 8 << 20
"""How much of a mounted directory is read, so that `up` never reads a database or a large dump."""

Digests = dict[str, int | None]
"""See `Findings.job_inputs`."""


def note_job_inputs(client: Client, sources: Sources, stack: str, loaded: Loaded, choice: ServiceChoice) -> None:
    """Add to the document what decides whether its jobs run again."""
    document, folder = loaded.document, project_folder(sources)
    if choice.names:
        document.setdefault(FINDINGS, {})["named"] = [*choice.names]
    binds = binds_in(document)
    mounted = loaded.list_project_binds(folder)
    specs = read_specs(stack, document) if mounted else {}
    jobs = _list_awaited_jobs(stack, specs, choice)
    mounted = [bind for bind in mounted if bind.service in jobs]
    if not mounted:
        return
    is_here = describe_host(client).is_here
    inputs: dict[str, Digests] = {}
    unread = []
    for bind in mounted:
        digests = _read_input(bind, folder, binds, specs) if is_here else None
        if digests is None or len(digests) + len(inputs.get(bind.service, ())) > MAX_INPUTS:
            unread.append(bind.service)
        else:
            inputs.setdefault(bind.service, {}).update(digests)
    document.setdefault(FINDINGS, {}).update(job_inputs=inputs, unread_inputs=unread)


def _list_awaited_jobs(stack: str, specs: Mapping[str, ServiceSpec], choice: ServiceChoice) -> list[str]:
    """List the services that others depend on, and that may run to completion. With the short form of `depends_on`,
    only the server knows whether they do."""
    needed = {name.removeprefix(f"{stack}_") for spec in specs.values() for name in spec.depends_on}
    needed.update(choice.names)  # The command may leave out a named job's dependents.
    return [name for name, spec in specs.items() if name in needed and _may_complete(spec)]


def _may_complete(spec: ServiceSpec) -> bool:
    if spec.is_job:
        return not spec.is_cron
    return spec.restart.condition != "any" and not serves(spec) and not is_database_server(spec)


def _read_input(bind: Bind, folder: Path, binds: Iterable[Bind], specs: Mapping[str, ServiceSpec]) -> Digests | None:
    """Return the digests of a job's mount. None if a difference would say nothing, or would take too long to find."""
    source = Path(bind.source)
    if folder.is_relative_to(source):
        return None  # Every commit changes the project's root.
    writers = [other.service for other in binds if not other.read_only and _overlap(source, Path(other.source))]
    for writer in writers:
        spec = specs.get(writer)
        if writer != bind.service and (spec is None or not spec.is_job or spec.is_cron):
            return None
    try:
        digests = _digest_tree(source)
    except OSError:
        return None
    if digests is None or writers:
        return digests
    # No job can have written any of these files, so one digest is enough, and its time does not matter.
    return {_make_digest("".join(sorted(digests)).encode()): None}


def _overlap(first: Path, second: Path) -> bool:
    return first.is_relative_to(second) or second.is_relative_to(first)


def _digest_tree(root: Path) -> Digests | None:
    """Digest each file and directory, with its path below the root. None if there are too many, or they are too large.
    Raises OSError."""
    if not root.exists():
        return {_make_digest(os.fsencode(root.name), b""): 0}  # It is created as an empty directory.
    paths, listings, statuses = [os.path.realpath(root)], {}, {}
    for path in paths:
        statuses[path] = os.lstat(path)
        if stat.S_ISDIR(statuses[path].st_mode):
            with os.scandir(path) as entries:
                listings[path] = sorted([entry.name for entry in islice(entries, MAX_INPUTS)])
            paths += [os.path.join(path, name) for name in listings[path]]
            if len(paths) > MAX_INPUTS:
                return None
    if sum(status.st_size for path, status in statuses.items() if path not in listings) > MAX_BYTES:
        return None
    digests: Digests = {}
    for path, status in statuses.items():
        content = os.fsencode("/".join(listings[path])) if path in listings else _read_content(path, status)
        name = root.name + path.removeprefix(paths[0])
        # Unlike the time of modification, this one is new in a copy that preserves times.
        digests[_make_digest(os.fsencode(name), content)] = status.st_ctime_ns // NS_PER_MS
    return digests


def _read_content(path: str, status: os.stat_result) -> bytes:
    """Read a file, or the target of a link. Sockets and pipes, which could block, count as empty."""
    if stat.S_ISLNK(status.st_mode):
        return os.fsencode(os.readlink(path))
    if not stat.S_ISREG(status.st_mode):
        return b""
    with open(path, "rb", buffering=0) as file:
        return file.read()


def _make_digest(*parts: bytes) -> str:
    return sha256(b"\0".join(parts)).hexdigest()[:12]
