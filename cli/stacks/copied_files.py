"""Raftyard copies the files of secrets and configs, whereas Compose mounts them. This module tells the user so, and
finds the files that have changed since they were deployed."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from raftyard.actors.errors import RaftyardError
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import load
from raftyard.actors.projects.project_names import find_project_name
from raftyard.actors.projects.secrets import CopiedFile
from raftyard.actors.projects.sources import Sources, compose_files, project_folder
from raftyard.actors.scheduling.preview.guesses import VALUES
from raftyard.api.client import Client

from ..client.lookups import find_stack


def describe_copies(sources: Sources, stack: str, services: Collection[str]) -> str:
    """Return a note that lists the files that become copies when these services are taken over, or an empty string if
    there are none."""
    files = [file for file in load(sources, stack).copied if file.service in services]
    if not files:
        return ""
    lines = [
        "these secrets and configs become copies, which only `raftyard up` renews",
        "to follow a file as under Compose, replace its entry by this one in `volumes`:",
        *[f"  {file.service}: {_write_path(file, sources)}:{file.target}:ro" for file in files],
    ]
    return "\n  ".join(map(printable, lines))


def describe_changed_files(client: Client, stack: str, services: Collection[str]) -> list[str]:
    """Return a line for each file of the project in this directory that differs from its deployed copy in these
    services, which are given by their full names. The list is empty outside a project, or if its files cannot be
    read."""
    sources = Sources()
    # Other commands have to work whatever state the project's files are in.
    with suppress(RaftyardError, WrongFile, OSError):
        if compose_files(sources):
            return [*_describe_changes(client, sources, stack, services)]
    return []


def _describe_changes(client: Client, sources: Sources, stack: str, names: Collection[str]) -> Iterator[str]:
    stack = stack or find_project_name(sources)
    deployed = find_stack(client, stack)
    if deployed is None or not any(service["name"] in names for service in deployed["services"]):
        return
    loaded = load(sources, stack)
    for service in deployed["services"]:
        if service["name"] not in names:
            continue
        files = [file for file in loaded.copied if f"{stack}_{file.service}" == service["name"]]
        for file in _select_changed(client, service, files, loaded.document):
            changed = f"{_write_path(file, sources)} has changed, but {file.service} has the old copy"
            yield printable(f"{changed}; deploy it with `raftyard up`")


def _select_changed(
    client: Client, service: Mapping[str, Any], files: list[CopiedFile], document: Mapping[str, Any]
) -> list[CopiedFile]:
    """Return the files that differ from their deployed copies. The server compares the contents in a plan, because it
    reveals neither secrets nor their digests."""
    if not files:
        return []
    patch = {file.kind: [dict(mounted) for mounted in service["spec"].get(file.kind, ())] for file in files}
    for file in files:
        definition = document[file.kind][file.name]
        is_base64 = definition.get("x-raftyard", {}).get("is_base64", False)
        for mounted in patch[file.kind]:
            if mounted["target"] == file.target:
                mounted.update(content=definition["content"], is_base64=is_base64, is_redacted=False)
    planned = client.ask("POST", "plan", {"service": {"name": service["name"], "patch": patch}})
    if any(warning["path"] == VALUES for warning in planned.get("warnings", ())):
        return []  # This token may not compare them.
    fields = {change["field"] for affected in planned["services"] for change in affected["changes"]}
    return [file for file in files if f"{file.kind}.{file.target}" in fields]


def _write_path(file: CopiedFile, sources: Sources) -> str:
    path, folder = Path(file.path), project_folder(sources)
    return f"./{path.relative_to(folder).as_posix()}" if path.is_relative_to(folder) else file.path
