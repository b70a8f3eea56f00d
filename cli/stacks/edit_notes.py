"""Tells the user of `up` which mounted settings need a restart. Like Compose, `up` does not restart their services,
because programs may reload their files."""

from __future__ import annotations

import os
from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from raftyard.actors.errors import RaftyardError, command_line
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import some
from raftyard.actors.projects.binds import Bind
from raftyard.actors.projects.sources import project_folder
from raftyard.actors.runtimes.containers.labels import LABEL
from raftyard.api.client import Client
from raftyard.projects.edited_settings import inspect_mount, select_settings
from raftyard.projects.local_engine import LocalEngine

from .deployment_request import Deployment
from .notes import Notes

if TYPE_CHECKING:
    from raftyard.actors.responses import StackDetail

Container = Mapping[str, Any]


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
        containers = engine.list_containers({"label": [f"{LABEL}stack={stack['name']}"], "status": ["running"]})
        for service in dict.fromkeys([bind.service for bind in binds]):
            own = _select_replicas(client, containers, prefix + service)
            mounts = [bind for bind in binds if bind.service == service]
            if edited := tuple(_list_edited_files(engine, own, mounts, notes)):
                readers.setdefault(edited, []).append(service)
    for files, services in readers.items():
        command = command_line("restart", *[prefix + service for service in services], cluster=client.cluster)
        click.echo(printable(f"raftyard: {_describe_edit(files, services, folder)}, run `{command}`"), err=True)


def _select_replicas(client: Client, containers: Sequence[Container], service: str) -> list[Container]:
    """Select the containers of a service, unless an update is stopping them."""
    own = [container for container in containers if container["Labels"].get(f"{LABEL}service") == service]
    if len({container["Labels"].get(f"{LABEL}version") for container in own}) < 2:
        return own
    tasks = client.all(f"services/{service}/tasks")["results"]
    staying = {task.get("replica") for task in tasks if task["desired"] == "RUNNING"}
    return [container for container in own if container["Id"] in staying]


def _list_edited_files(
    engine: LocalEngine, containers: Sequence[Container], binds: Sequence[Bind], notes: Notes
) -> Iterator[Path]:
    """List the files that have changed since the first of these containers started, and remember the other mounts."""
    if not containers:
        return
    starts = [engine.inspect_container(container["Id"])["State"]["StartedAt"] for container in containers]
    started_s = min(map(datetime.fromisoformat, starts)).timestamp()
    # A file that was sent as a config, or whose mount was rolled back, is not among these.
    targets = {mount["Destination"] for container in containers for mount in container["Mounts"]}
    for bind in binds:
        state = inspect_mount(bind, started_s) if bind.target in targets else None
        if state is None:
            continue
        if state.newer and not notes.is_known(state.digest):
            yield from state.newer
        else:
            notes.remember(state.digest)


def _describe_edit(files: Sequence[Path], services: Sequence[str], folder: Path) -> str:
    names = [os.path.relpath(file, folder) for file in files]
    named = some(names) if len(names) <= 3 else f"{', '.join(names[:2])} and {len(names) - 2} more files"
    has, it = ("has", "it") if len(files) == 1 else ("have", "them")
    return f"{named} {has} changed since {some(services, 'service')} started; to load {it}"
