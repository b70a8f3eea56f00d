"""Raftyard copies the files of secrets and configs, whereas Compose mounts them. This module tells the user so, and
finds the files that have changed since they were deployed."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from raftyard.actors.errors import RaftyardError
from raftyard.actors.parsing.compose.profiles import INACTIVE
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import load
from raftyard.actors.projects.secrets import CopiedFile
from raftyard.actors.projects.sources import Sources, compose_files, project_folder
from raftyard.actors.scheduling.preview.guesses import VALUES
from raftyard.api.client import Client
from raftyard.projects.local_engine import find_local_engine
lazy from raftyard.actors.responses import ServiceSummary, StackDetail

from ..client.lookups import read_stack
from .selection import describes_stack


def describe_copies(sources: Sources, stack: str, services: Collection[str]) -> str:
    """Return a note that lists the files that become copies when these services are taken over, or an empty string if
    there are none."""
    files = [file for file in load(sources, stack).copied if file.service in services]
    if not files:
        return ""
    lines = [
        "these secrets and configs become copies, which `raftyard up` and `raftyard restart` renew",
        "to follow a file as under Compose, replace its entry by this one in `volumes`:",
        *[f"  {file.service}: {_write_path(file, sources)}:{file.target}:ro" for file in files],
    ]
    return "\n  ".join(map(printable, lines))


class OldCopies(NamedTuple):
    """The secrets and configs of a service whose files have changed."""

    service: str
    lines: list[str]
    """What to tell the user about each file."""
    patch: Mapping[str, Any] | None
    """The change that renews them, if Compose would have mounted these very files. Another checkout of the project may
    have other secrets."""


def find_old_copies(client: Client, sources: Sources, services: Sequence[ServiceSummary]) -> list[OldCopies]:
    """Compare these services with the project's files. The result is empty outside a project, or if its files cannot be
    read."""
    found: list[OldCopies] = []
    names = dict.fromkeys([service["stack"] for service in services if service.get("stack")])
    # Commands have to work whatever state the project's files are in.
    with suppress(RaftyardError, WrongFile, OSError):
        for name in names if compose_files(sources) else ():
            stack = read_stack(client, name)
            if describes_stack(sources, stack):
                members = [service for service in services if service.get("stack") == name]
                found += _compare_files(client, sources, stack, members)
    return found


def _compare_files(
    client: Client, sources: Sources, stack: StackDetail, services: Sequence[ServiceSummary]
) -> Iterator[OldCopies]:
    names = [service["name"].removeprefix(f"{stack['name']}_") for service in services]
    loaded = load(sources, stack["name"])
    if not set(loaded.document.get(INACTIVE, ())).isdisjoint(names):
        loaded = load(sources._replace(profiles=("*",)), stack["name"])
    is_original = stack.get("directory") == str(project_folder(sources)) and find_local_engine(client) is not None
    for name, service in zip(names, services, strict=True):
        files = [file for file in loaded.copied if file.service == name]
        if changed := _select_changed(client, service, files, loaded.document):
            advice = f"has changed, but {name} has the old copy; deploy it with `raftyard up`"
            lines = [printable(f"{_write_path(file, sources)} {advice}") for file in changed]
            patch = _write_patch(service, changed, loaded.document) if is_original else None
            yield OldCopies(service["name"], lines, patch)


def _write_patch(service: ServiceSummary, files: list[CopiedFile], document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the change that gives a service the current content of these files."""
    patch = {file.kind: [dict(mounted) for mounted in service["spec"].get(file.kind, ())] for file in files}
    for file in files:
        definition = document[file.kind][file.name]
        is_base64 = definition.get("x-raftyard", {}).get("is_base64", False)
        for mounted in patch[file.kind]:
            if mounted["target"] == file.target:
                mounted.update(content=definition["content"], is_base64=is_base64, is_redacted=False)
    return patch


def _select_changed(
    client: Client, service: ServiceSummary, files: list[CopiedFile], document: Mapping[str, Any]
) -> list[CopiedFile]:
    """Return the files that differ from their deployed copies. The server compares the contents in a plan, because it
    reveals neither secrets nor their digests."""
    if not files:
        return []
    patch = _write_patch(service, files, document)
    planned = client.ask("POST", "plan", {"service": {"name": service["name"], "patch": patch}})
    if any(warning["path"] == VALUES for warning in planned.get("warnings", ())):
        return []  # This token may not compare them.
    fields = {change["field"] for affected in planned["services"] for change in affected["changes"]}
    return [file for file in files if f"{file.kind}.{file.target}" in fields]


def _write_path(file: CopiedFile, sources: Sources) -> str:
    path, folder = Path(file.path), project_folder(sources)
    return f"./{path.relative_to(folder).as_posix()}" if path.is_relative_to(folder) else file.path
