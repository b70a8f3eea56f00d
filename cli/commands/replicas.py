"""`raftyard replicas`: the containers and processes on this machine, even if their server no longer exists."""

import os
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import click

from raftyard.actors.portable.machine import IS_WINDOWS
from raftyard.actors.problems.words import counted
from raftyard.server.user_engine import user_engine
lazy from raftyard.actors.ingress.domains.haproxy import HAProxy
lazy from raftyard.actors.ingress.domains.web_server import WebServerAway
lazy from raftyard.actors.ingress.ports.proxy_interface import ProxyAway
lazy from raftyard.actors.ingress.ports.proxy_process import ProxyProcess
lazy from raftyard.actors.runtimes.containers.client.api import EngineApi
lazy from raftyard.actors.runtimes.containers.copies.fence import end_fences
lazy from raftyard.actors.runtimes.containers.copies.leftovers import describe_left_pools
lazy from raftyard.actors.runtimes.interface import EngineAway, EngineRefused
lazy from raftyard.actors.runtimes.leftovers import (
    Leftover,
    left_containers,
    left_processes,
    remove_containers,
    remove_processes,
    remove_unused,
)
lazy from raftyard.actors.storage.base import StorageBroken
lazy from raftyard.actors.storage.folder import LOCK, DataFolder
lazy from raftyard.server.installation_id import stored_id

from ..client.declaring import Commands
from ..errors import Failed
from ..output.printing import echo_table
from ..wrapping import echo_wrapped

RUNTIMES = ".runtimes"
"""The folder for replicas in a data directory."""


@click.group("replicas", cls=Commands)
def replicas() -> None:
    """Manage the containers and processes on this host.

    They keep running while the server is down. To stop them permanently, remove their services. If the server will
    not be started again, use `raftyard replicas remove`.
    """
    if IS_WINDOWS:
        raise Failed("real replicas need Linux, so this machine has none; run this on your server")


@replicas.command("list")
def _list() -> None:
    """List the containers and processes that Raftyard has started."""
    found = _found()
    echo_table(
        ("INSTALLATION", "DATA DIRECTORY", "REPLICA", "RUNS AS", "STATE"),
        [(replica.home, _data(replica), replica.name, replica.kind, replica.state) for replica in found],
    )


@replicas.command("remove")
@click.argument("installations", nargs=-1, metavar="[INSTALLATION | DATA_DIRECTORY]...")
@click.option("--all", "is_all", is_flag=True, help="Remove the replicas of all installations.")
@click.option("--yes", "is_sure", is_flag=True, help="Do not ask for confirmation.")
def _remove(installations: tuple[str, ...], is_all: bool, is_sure: bool) -> None:
    """Remove replicas left behind by a stopped server.

    Specify installations by ID or data directory, as shown by `raftyard replicas list`. Named volumes are kept.
    """
    if bool(installations) == is_all:
        raise click.UsageError("name an installation, or use --all")
    found = [replica for replica in _found() if is_all or _is_meant(replica, installations)]
    if not found:
        with _nobody_serves(installations):
            _end_unused(installations, keep_volumes=True)
            _end_proxies(installations)
        click.echo("no replicas found")
        return
    for replica in found:
        click.echo(f"{replica.kind} {replica.name} of {_data(replica)}")
    if not is_sure:
        click.confirm(f"Stop and remove {counted(len(found), 'replica')}?", abort=True)
    folders = tuple(dict.fromkeys(_data(replica) for replica in found))
    with _nobody_serves(folders):
        _end(found)
        _mention_pools(replica.home for replica in found if replica.kind == "container")
        _end_proxies(folders)
    click.echo(f"removed {counted(len(found), 'replica')}")


def _data(replica: Leftover) -> str:
    """The data directory. A server without one keeps its replicas in a temporary directory."""
    folder = Path(replica.folder)
    return str(folder.parent if folder.name == RUNTIMES else folder)


def _is_meant(replica: Leftover, installations: Sequence[str]) -> bool:
    return any(name == replica.home or os.path.realpath(name) == _data(replica) for name in installations)


def _found() -> tuple[Leftover, ...]:
    try:
        api = _engine()
        containers = left_containers(api) if api else ()
    except (EngineAway, EngineRefused) as error:
        echo_wrapped(f"raftyard: containers are not listed: {error}", err=True)
        containers = ()
    return *containers, *left_processes()


def _engine() -> EngineApi | None:
    """Return a client for the user's container engine, or None if no engine is installed."""
    api = user_engine()
    return api if api.is_remote or os.environ.get("DOCKER_HOST") or os.path.exists(api.socket) else None


def end_replicas(data: Path, *, keep_volumes: bool) -> None:
    """Stop and remove all replicas of an installation, and close its ports. Raises Failed."""
    folder = os.path.realpath(data)
    with _nobody_serves([folder]):
        _end([replica for replica in _found() if _data(replica) == folder], keep_volumes=keep_volumes)
        _end_unused([folder], keep_volumes=keep_volumes)
        _end_proxies([folder])


def _end(found: Sequence[Leftover], *, keep_volumes: bool = False) -> None:
    try:
        remove_processes([replica for replica in found if replica.kind == "process"])
        if (api := _engine()) and (containers := [replica for replica in found if replica.kind == "container"]):
            remove_containers(api, containers, keep_volumes=keep_volumes)
    except (EngineAway, EngineRefused) as error:
        raise Failed(str(error)) from None


def _end_unused(folders: Iterable[str], *, keep_volumes: bool) -> None:
    """Remove the connector and the networks that an installation may still have without any replicas, such as on a host
    that has left its cluster."""
    for folder in folders:
        try:
            if (home := stored_id(Path(folder) / RUNTIMES)) and (api := _engine()):
                remove_unused(api, home, keep_volumes=keep_volumes)
                _mention_pools([home])
        except (EngineAway, EngineRefused) as error:
            echo_wrapped(f"raftyard: the networks of {folder} were not removed: {error}", err=True)


def _mention_pools(homes: Iterable[str]) -> None:
    for home in dict.fromkeys(homes):
        with suppress(EngineAway, EngineRefused):
            if (api := _engine()) and (note := describe_left_pools(api, home)):
                click.echo(note)


def _end_proxies(folders: Iterable[str]) -> None:
    """Close the published ports and domains, which no longer have any replicas."""
    for folder in folders:
        end_fences(Path(folder) / RUNTIMES)
        with suppress(ProxyAway):
            ProxyProcess(Path(folder)).end()
        with suppress(WebServerAway):
            HAProxy(Path(folder)).end()


@contextmanager
def _nobody_serves(folders: Iterable[str]) -> Iterator[None]:
    """Lock the data directories, because a running server would start new replicas immediately."""
    locked = []
    try:
        for data in folders:
            # A server that stores no data only has the lock.
            if (Path(data) / RUNTIMES).is_dir() or (Path(data) / LOCK).is_file():
                folder = DataFolder(Path(data))
                try:
                    folder.lock()
                except StorageBroken:
                    raise Failed(
                        f"the server that uses {data} is running; stop it first, or remove its services"
                    ) from None
                locked.append(folder)
        yield
    finally:
        for folder in locked:
            folder.unlock()
