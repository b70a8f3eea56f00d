"""Keeps a project from replacing another one whose stack has the same name, as when both are in a folder `docker`."""

import os
from pathlib import Path
from typing import Any

from raftyard.actors.errors import Conflict, command_line
from raftyard.actors.parsing.compose.like_compose import FINDINGS, MAX_DIRECTORY
from raftyard.actors.parsing.compose.profiles import INACTIVE
from raftyard.actors.parsing.printable import printable
from raftyard.api.client import Client

from .server_facts import DeployedServices, fetch_stack


def note_directory(document: dict[str, Any], folder: Path) -> None:
    """Tell the server where the project is, so that the stack remembers it."""
    document.setdefault(FINDINGS, {})["directory"] = _as_stored(folder)


def refuse_other_project(
    client: Client, stack: str, deployed: DeployedServices, document: dict[str, Any], folder: Path
) -> None:
    """Raise Conflict if a stack is from another directory, and has none of the document's services. Either alone is
    ordinary: CI jobs get new directories, and a project may rename its only service."""
    if not deployed or not deployed.keys().isdisjoint([*document["services"], *document.get(INACTIVE, ())]):
        return
    detail = fetch_stack(client, stack)
    directory = "" if detail is None else detail.get("directory", "")
    if directory in ("", _as_stored(folder)):
        return
    removal = command_line("down", "-p", stack, cluster=client.cluster)
    raise Conflict(
        f"{stack} was deployed from {printable(directory)}, and has none of this project's services",
        hint=f"give this project another name with `raftyard up -p NAME`, or first remove that one with `{removal}`",
    )


def _as_stored(folder: Path) -> str:
    return os.fsencode(folder).decode(errors="replace")[-MAX_DIRECTORY:]
