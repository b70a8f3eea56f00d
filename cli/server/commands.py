"""`raftyard serve`, `init` and `join`: run a server in the foreground."""

import gc
import os
from pathlib import Path

import click
lazy from msgspec.structs import replace

lazy from raftyard.server.hosts import Found, Join
lazy from raftyard.server.settings import load

from ..errors import Invalid
from ..server_options import (
    read_data_options,
    with_clock,
    with_data,
    with_processes,
    with_settings,
    without_clock,
)
lazy from . import memory
lazy from .node_processes import run_processes
lazy from .serve import serve as run


@click.command("serve")
@with_data
@with_settings
@with_clock
@with_processes
def serve(data: Path | None, ephemeral: bool, processes: bool, **given: str | None) -> None:
    """Start the server and its clusters. Stop it with Ctrl-C or SIGTERM.

    Clusters, services and nodes are restored from the data directory. Settings are read from the environment and
    from .env in the current directory; the environment takes precedence: PORT, NODE_PORT, PEER_PORT, DEFAULT_HOST,
    PEER_HOST, PUBLIC_HOST, SERVER_NAMES, DASHBOARD_DOMAIN, PUBLISH_HOST, WEB_HOST, WEB_PORTS, TRUSTED_PROXIES,
    CERTIFICATES, CERTIFICATES_ROOT, NODES, CAPACITY, TOKEN, PLAIN_HTTP, THREADS, DATA_DIR, KEY_FILE, OUTPUT_DAYS,
    OUTPUT_MIB, REPLICA_OUTPUT_MIB, LOG_LEVEL, RUNTIME, PAGE, STACK_NETWORK, STACK_ADDRESSES, CLOCK, ENGINES,
    ALLOW_INSECURE_ENGINES, ALLOW_MOUNTS, ALLOW_PRIVILEGED, ALLOW_ENGINE_SOCKET, REQUEST_LOG.
    """
    processes = processes or bool(click.get_current_context().find_root().params.get("processes"))
    _run(data, ephemeral, given, processes=processes)


@click.command("init")
@with_data
@with_settings
@without_clock
def init(data: Path | None, ephemeral: bool, **given: str | None) -> None:
    """Start the first host of a multi-host cluster.

    This works like `raftyard serve` with one node, and prints the join command for other hosts. To restart the host
    later, use `raftyard serve`. Other hosts reach it at PEER_HOST [default: DEFAULT_HOST] and PEER_PORT
    [default: PORT - 1].
    """
    _run(data, ephemeral, given, Found())


@click.command("join")
@click.argument("address", metavar="HOST:PORT")
@click.option(
    "--token",
    required=True,
    envvar="RAFTYARD_JOIN_TOKEN",
    help="Join token, as printed by the host at this address [default: RAFTYARD_JOIN_TOKEN].",
)
@with_data
@with_settings
@without_clock
def join(address: str, token: str, data: Path | None, ephemeral: bool, **given: str | None) -> None:
    """Join the cluster at HOST:PORT as a new host.

    The host needs an empty data directory, and starts with one node. To restart it later, use `raftyard serve`.
    """
    _run(data, ephemeral, given, Join(address, token))


def _run(
    data: Path | None,
    ephemeral: bool,
    given: dict[str, str | None],
    order: Found | Join | None = None,
    *,
    processes: bool = False,
) -> None:
    """Serve until somebody stops the program."""
    data, ephemeral = read_data_options(data, ephemeral)
    settings = load(environ=_environment(given))
    if data is not None and ephemeral:
        raise Invalid("--data and --ephemeral cannot be combined; use only one of them")
    if data is not None and settings.clock == "virtual":
        raise Invalid("simulated time keeps data in memory only; omit --data, or use --clock live to store it")
    if data is not None or ephemeral:
        settings = replace(settings, data_dir=data)
    for warning in settings.warnings:
        click.echo(f"raftyard: {warning}", err=True)
    # What is loaded from here on is permanent, so the garbage collector runs less often.
    gc.set_threshold(10_000, 20, 50)
    memory.prepare()
    if processes:
        run_processes(settings, _environment(given))
    else:
        run(settings, order)


def _environment(given: dict[str, str | None]) -> dict[str, str]:
    """The environment with the settings that were given as options, before or after the command."""
    before = click.get_current_context().find_root().params
    said = {name: value or before.get(name) for name, value in given.items()}
    return {**os.environ, **{name.upper(): value for name, value in said.items() if value is not None}}
