"""Raftyard copies the files of secrets and configs, whereas Compose mounts them. This module tells the user so, and
finds the files that have changed since they were deployed."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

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

from ..client.lookups import read_stack
from .selection import describes_stack

if TYPE_CHECKING:
    from raftyard.actors.responses import ServiceSummary, StackDetail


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


def find_new_copies(
    client: Client, sources: Sources, services: Sequence[ServiceSummary]
) -> dict[str, Mapping[str, Any]]:
    """Return a patch for each of these services whose files have changed, if Compose would have mounted these very
    files. Another checkout may have other secrets, so its changes only get a warning. The result is empty outside a
    project, or if its files cannot be read."""
    patches: dict[str, Mapping[str, Any]] = {}
    # Commands have to work whatever state the project's files are in.
    with suppress(RaftyardError, WrongFile, OSError):
        for name in dict.fromkeys([service["stack"] for service in services if service.get("stack")]):
            stack = read_stack(client, name)
            if compose_files(sources) and describes_stack(sources, stack):
                patches |= _compare_files(client, sources, stack, services)
    return patches


def _compare_files(
    client: Client, sources: Sources, stack: StackDetail, services: Sequence[ServiceSummary]
) -> dict[str, Mapping[str, Any]]:
    names = tuple([service["name"].removeprefix(f"{stack['name']}_") for service in services])
    loaded = load(sources, stack["name"])
    if not set(loaded.document.get(INACTIVE, ())).isdisjoint(names):
        loaded = load(sources._replace(profiles=("*",)), stack["name"])
    is_original = stack.get("directory") == str(project_folder(sources)) and find_local_engine(client) is not None
    patches: dict[str, Mapping[str, Any]] = {}
    for name, service in zip(names, services, strict=True):
        files = [file for file in loaded.copied if file.service == name]
        changed = _select_changed(client, service, files, loaded.document)
        if changed and is_original:
            patches[service["name"]] = _write_patch(service, changed, loaded.document)
            continue
        for file in changed:
            old = f"{_write_path(file, sources)} has changed, but {name} has the old copy"
            click.echo(printable(f"raftyard: warning: {old}; deploy it with `raftyard up`"), err=True)
    return patches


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
