"""Hands the projects of an installed server back to Docker Compose, which can then continue with their data, as after
`down`."""

import os
from collections.abc import Mapping

import click

from raftyard.actors.errors import RaftyardError
from raftyard.actors.installed_paths import DATA
from raftyard.actors.projects.server_host import ServerHost
from raftyard.projects.local_engine import LocalEngine
from raftyard.server.setting_values import SettingError
lazy from raftyard.actors.runtimes.interface import EngineRefused
lazy from raftyard.server.installation_id import stored_id
lazy from raftyard.server.runtimes import FOLDER
lazy from raftyard.server.user_engine import user_engine

from ..client.installed_server import installed_client
from ..errors import Failed
from ..stacks.removal import hand_back_volumes, list_stack_containers

ANSWER_S = 10.0
Stacks = Mapping[str, list[str]]
"""The full names of services, by stack."""


def list_installed_stacks() -> Stacks | None:
    """Ask the installed server for its stacks, because it also knows the services that have no containers. Returns None
    if it does not answer."""
    try:
        services = installed_client(ANSWER_S).all("services")["results"]
    except RaftyardError, SettingError:
        return None
    return _group_by_stack([(service.get("stack", ""), service["name"]) for service in services])


def hand_back_stacks(stacks: Stacks | None, *, deletes_data: bool) -> bool:
    """Create placeholder containers that hold the anonymous volumes of these stacks. If `stacks` is None, do this for
    all stacks that have containers. Data that came from Compose is never deleted. Returns False on failure."""
    try:
        if (engine := _find_engine()) is None:
            return True
        if stacks is None:
            labels = [row["Labels"] for row in list_stack_containers(engine)]
            stacks = _group_by_stack([(label["raftyard.stack"], label["raftyard.service"]) for label in labels])
        for stack, services in stacks.items():
            hand_back_volumes(engine, stack, services, if_adopted=deletes_data)
        names = [
            container.name
            for container in engine.list_compose_containers()
            if container.is_placeholder and container.project in stacks
        ]
        is_podman = bool(names) and engine.is_podman()
    except Failed as error:
        lost = "anonymous volumes are kept, but Docker Compose would start without them"
        click.echo(f"raftyard: {error.message}\n  {lost}; install Raftyard again, and run `raftyard down`", err=True)
        return False
    if names:
        click.echo(f"anonymous volumes are kept for the next `up` by these stopped containers: {', '.join(names)}")
    if is_podman:
        click.echo("raftyard: on Podman, only `raftyard up` finds them; Docker Compose would start empty", err=True)
    return True


def _group_by_stack(services: list[tuple[str, str]]) -> Stacks:
    stacks: dict[str, list[str]] = {}
    for stack, name in services:
        if stack:
            stacks.setdefault(stack, []).append(name)
    return stacks


def _find_engine() -> LocalEngine | None:
    """Find the engine without the server, which may be broken. Raises Failed."""
    try:
        engine, home = user_engine(), stored_id(DATA / FOLDER)
    except EngineRefused as error:
        raise Failed(str(error)) from None
    if not home or engine.is_remote or not os.path.exists(engine.socket):
        return None
    return LocalEngine(ServerHost(installation=home, socket=engine.socket))
