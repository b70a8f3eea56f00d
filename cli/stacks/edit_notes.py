"""Tells the user of `up` which mounted settings need a restart. Like Compose, `up` does not restart their services,
because programs may reload their files."""

import os
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

import click

from raftyard.actors.errors import RaftyardError, command_line
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import some
from raftyard.actors.projects.sources import project_folder
from raftyard.api.client import Client
from raftyard.projects.edited_settings import MountState, inspect_mount, inspect_running_mounts, select_settings
from raftyard.projects.local_engine import LocalEngine
lazy from raftyard.actors.responses import StackDetail

from .deployment_request import Deployment
from .notes import Notes


def echo_edited_settings(
    client: Client,
    engine: LocalEngine | None,
    deployment: Deployment,
    stack: StackDetail,
    notes: Notes,
    replaced: Collection[str],
) -> None:
    """Print a line for the services that have started before their settings were edited. The `replaced` services are
    about to get new replicas anyway."""
    folder, prefix = project_folder(deployment.sources), f"{stack['name']}_"
    lasting = [service["name"] for service in stack["services"] if service["mode"] in ("replicated", "global")]
    binds = select_settings(deployment.project_binds, folder)
    binds = [bind for bind in binds if prefix + bind.service in lasting and prefix + bind.service not in replaced]
    if engine is None or not binds:
        return
    readers: dict[tuple[Path, ...], list[str]] = {}
    with suppress(RaftyardError):  # A container may just have ended. No deployment fails for this note.
        for service, states in inspect_running_mounts(client, engine, stack["name"], binds, inspect_mount).items():
            if edited := tuple(_list_edited_files(states, notes)):
                readers.setdefault(edited, []).append(service)
    for files, services in readers.items():
        command = command_line("restart", *[prefix + service for service in services], cluster=client.cluster)
        click.echo(printable(f"raftyard: {_describe_edit(files, services, folder)}, run `{command}`"), err=True)


def _list_edited_files(states: Sequence[MountState], notes: Notes) -> Iterator[Path]:
    """List the files that have changed in the mounts of a service, and remember the other mounts."""
    for state in states:
        if state.newer and not notes.is_known(state.digest):
            yield from state.newer
        else:
            notes.remember(state.digest)


def _describe_edit(files: Sequence[Path], services: Sequence[str], folder: Path) -> str:
    names = [os.path.relpath(file, folder) for file in files]
    named = some(names) if len(names) <= 3 else f"{', '.join(names[:2])} and {len(names) - 2} more files"
    has, it = ("has", "it") if len(files) == 1 else ("have", "them")
    return f"{named} {has} changed since {some(services, 'service')} started; to load {it}"
