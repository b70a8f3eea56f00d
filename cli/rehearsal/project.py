"""Reads a Compose project as `raftyard up` does on the first server, but without a server."""

import os
import posixpath
from collections.abc import Collection, Mapping, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

import click
from msgspec.structs import replace

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.leader.services.cron_schedules import check_schedules
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.extensions import describe_wrong_extensions
from raftyard.actors.projects.binds import bind_of, listed
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import Loaded, load
from raftyard.actors.projects.simulation import use_paths_in_place
from raftyard.actors.projects.sources import Sources, project_folder
from raftyard.actors.rehearsal.hosts import make_hosts
from raftyard.actors.rehearsal.overrides import DESTINATION, PASSWORD
from raftyard.actors.rehearsal.project import (
    REMOTE_REPOSITORY,
    Document,
    Project,
    Surroundings,
    prepare_project,
)

from ..errors import Invalid
from ..stacks.file_messages import naming
from .advice_file import add_override, write_override
from .local_images import read_image_volumes
from .real_cluster import copy_cluster
from .settings_paths import find_sendable, find_settings

PROJECT_FOLDER = "/srv/project"
"""Stands for the project's directory on the simulated hosts."""
_EXAMPLES = ((DESTINATION, REMOTE_REPOSITORY), (PASSWORD, "simulated"))


class ProjectReader:
    """Reads a project for this number of `hosts`, or for the cluster with this URL."""

    def __init__(
        self, sources: Sources, stack: str, hosts: int | str, times_s: Mapping[str, float], released: Sequence[str]
    ) -> None:
        self._sources = sources._replace(url=hosts) if isinstance(hosts, str) else sources
        self._stack = stack
        self._hosts = hosts
        self._start_times_s = times_s
        self._released = released
        self._cluster: Surroundings | None = None
        self._images: dict[str, tuple[str, ...]] | None = None

    def read_project(self) -> Project:
        """Read the user's files, and print what `up` would remark. Raises Failed and WrongFile."""
        sources = self._sources
        loaded = load(sources, self._stack)
        for warning in loaded.warnings:
            click.echo(f"raftyard: {sources.label}: {warning}", err=True)
        with naming(sources.label, sources):
            project = self._prepare_project(loaded)
        for line in describe_wrong_extensions(read_stack(self._stack, loaded.document).ignored):
            click.echo(f"raftyard: {sources.label}: {line}", err=True)
        return project

    def change_project(self, change: Document) -> Project | None:
        """Read the project with `change` applied as an override file. Returns None if a deployment would refuse the
        result."""
        with TemporaryDirectory(prefix="raftyard-") as folder:
            file = Path(folder, "advice.yaml")
            file.write_text(write_override(change), encoding="utf-8")
            sources = add_override(self._sources, file)
            try:
                loaded = load(sources._replace(variables=(*sources.variables, *_EXAMPLES)), self._stack)
                return self._prepare_project(loaded)
            except WrongFile, InvalidRequest:
                return None

    def _prepare_project(self, loaded: Loaded) -> Project:
        stack, document, folder = self._stack, loaded.document, project_folder(self._sources)
        _, tied = use_paths_in_place(loaded, stack, folder)
        read_stack(stack, document)  # Mistakes are reported with the paths that the user knows.
        settings = find_settings(loaded, folder)
        sendable, moved = find_sendable(loaded, settings), _relocate_paths(loaded)
        specs = dict(read_stack(stack, document).services)
        check_schedules(stack, specs.items())
        if self._images is None:
            self._images = read_image_volumes(spec.image for spec in specs.values())
        cluster = self._describe_cluster()
        times_s = {_find_service("--start-time", stack, name, specs): s for name, s in self._start_times_s.items()}
        ties = {f"{stack}_{name}": (0,) for name in tied if f"{stack}_{name}" not in cluster.replicas}
        surroundings = replace(
            cluster,
            ties=ties | cluster.ties,
            start_times_s=cluster.start_times_s | times_s,
            read_volumes={name: self._images[spec.image] for name, spec in specs.items() if spec.image in self._images},
            paths={path: _write_relative(source, loaded, folder) for source, path in moved.items()},
            settings=frozenset([moved.get(source, source) for source in settings]),
            sendable=frozenset([moved[source] for source in sendable]),
        )
        released = [_find_service("--release", stack, name, specs) for name in self._released]
        return prepare_project(stack, document, surroundings, released)

    def _describe_cluster(self) -> Surroundings:
        if isinstance(self._hosts, int):
            return Surroundings(hosts=make_hosts(self._hosts))
        self._cluster = self._cluster or copy_cluster(self._hosts, self._stack)
        return self._cluster


def _find_service(option: str, stack: str, name: str, services: Collection[str]) -> str:
    found = next((full for full in (f"{stack}_{name}", name) if full in services), None)
    if found is None:
        known = ", ".join(service.removeprefix(f"{stack}_") for service in services)
        raise Invalid(f"{option}: there is no service {name}; there are: {known}")
    return found


def _relocate_paths(loaded: Loaded) -> dict[str, str]:
    """Move the relative paths that are used in place to PROJECT_FOLDER, and return their new paths by source."""
    moved = {source: posixpath.normpath(f"{PROJECT_FOLDER}/{written}") for source, written in loaded.relative.items()}
    for name, service in loaded.document["services"].items():
        for number, entry in enumerate(listed(service, "volumes")):
            if (bind := bind_of(name, entry)) and bind.source in moved:
                path = moved[bind.source]
                service["volumes"][number] = (
                    entry | {"source": path} if isinstance(entry, dict) else path + entry.removeprefix(bind.source)
                )
    return moved


def _write_relative(source: str, loaded: Loaded, folder: Path) -> str:
    """Return a relative path as it must be written in an override file. Paths in included files may be relative to
    another directory."""
    path = loaded.relative[source]
    if os.path.realpath(folder / path) != os.path.realpath(source):
        path = Path(os.path.relpath(source, folder)).as_posix()
    return path if path.partition("/")[0] in (".", "..") else f"./{path}"
