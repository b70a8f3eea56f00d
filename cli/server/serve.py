"""`raftyard serve`: starts the actors and their ports, reports where it listens and who leads, and stops in reverse
order."""

from __future__ import annotations

import gc
import logging
import platform
import socket
import sys
from collections.abc import Iterable
from contextlib import AbstractContextManager, nullcontext
from importlib.util import find_spec
from random import randrange
from shlex import quote
from threading import Event
from time import monotonic
from typing import TYPE_CHECKING

import msgspec

from raftyard.actors import Live, errors
from raftyard.actors.cluster import Home
from raftyard.actors.frontdoor.access.tokens import TokenTable
from raftyard.actors.messages import NodeSpec
from raftyard.actors.notifications.program import DeliveryProgram
from raftyard.actors.orchestrator import OrchestratorSettings, find_homes, start_orchestrator
from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.state.specs.constraints import Machine
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.system import Event as LogEvent
from raftyard.actors.transport.host_table import HostTable
from raftyard.actors.units import NS_PER_MS
from raftyard.api import PortInUse, Problem, Server, UnsafeAddress, create_server
from raftyard.api.formats.addresses import canonical_host, in_url
from raftyard.api.security import is_loopback
from raftyard.server.encryption_key import open_cipher
from raftyard.server.errors import CannotStart, KeyUnusable
from raftyard.server.hosts import Found, Join, open_host
from raftyard.server.machine_resources import share_of_machine
from raftyard.server.plain_http import PlainHttp, plain_http
from raftyard.server.rest_to_actors import ActorClusters, PortKeeper
from raftyard.server.restart_notice import announce_restart
from raftyard.server.runtimes import Runtimes, describe, open_runtimes
from raftyard.server.setting_values import ALL_ADDRESSES
from raftyard.server.settings import Settings, own_ports, page_mode, published_at
from raftyard.server.simulated_time import SimulatedTime
from raftyard.server.tokens import TokenNotStored, findable_token, stored_token

from ..stop_signals import StopRequest
from . import memory
from .open_files import raise_open_files
from .output import WithoutFirstElection, print_line, prints_to_journal

if TYPE_CHECKING:
    from raftyard.api.listening.encrypted_connection import ServerCertificate
    from raftyard.server.host_process import HostProcess

GRACE_S = 5.0
RAFT_BETWEEN_HOSTS = RaftConfig(heartbeat_ms=250, election_min_ms=1_150, election_max_ms=2_000)
"""Real replicas compete with their server for the processors, so heartbeats are rare, and may be 0.9 s late. A leader
whose process ends is still replaced at once, because its connections close."""
ELECTION_S = 5.0
KNOWN_S = 5.0
SLOTS = 100
"""For each node whose processors and memory are measured."""


def serve(settings: Settings, order: Found | Join | None = None) -> None:
    """Run until SIGTERM or Ctrl-C, as one of several hosts if the data or the `order` says so. Raises Invalid."""
    logging.basicConfig(
        level=settings.log_level, format="%(asctime)s %(levelname)s %(message)s", stream=sys.stderr
    )
    if sys.stdout.isatty() and sys.stderr.isatty():
        for handler in logging.getLogger().handlers:
            handler.addFilter(WithoutFirstElection())
    raise_open_files()
    if settings.clock == "virtual":
        if order is not None:
            raise CannotStart("simulated time has no other hosts; use --clock live")
        if settings.runtime:
            raise CannotStart("with --clock virtual all replicas are simulated; omit --runtime (RUNTIME)")
        settings = msgspec.structs.replace(settings, data_dir=None)
    if "container" in settings.runtime and find_spec("docker") is None:
        raise CannotStart("RUNTIME=container needs the Python package docker: pip install 'docker>=7'")
    stop = StopRequest()
    data = _locked(settings)
    try:
        settings, authorization, findable = _with_token(settings)
        with open_runtimes(settings, print_line) as runtimes:
            _serve(settings, data, runtimes, authorization, findable, stop, order)
    except (EngineRefused, StorageBroken) as error:
        raise CannotStart(str(error)) from None
    except TokenNotStored as error:
        raise CannotStart(
            f"RUNTIME={','.join(settings.runtime)} needs a token, and a generated one cannot be stored ({error}); "
            "set TOKEN in .env or the environment"
        ) from None
    finally:
        if data is not None:
            data.unlock()


def _locked(settings: Settings) -> DataFolder | None:
    """Locks the data directory from the first read until after the last write."""
    if settings.data_dir is None:
        return None
    data = DataFolder(settings.data_dir)
    try:
        data.lock()
    except StorageBroken as error:
        raise CannotStart(str(error)) from None
    try:
        data.cipher = open_cipher(settings.key_file, data.path, print_line)
    except KeyUnusable as error:
        data.unlock()
        raise CannotStart(str(error)) from None
    return data


def _with_token(settings: Settings) -> tuple[Settings, str, AbstractContextManager[None]]:
    """The settings, including the token that real replicas require, the options that curl needs for it, and the block
    within which clients find a generated one."""
    if settings.token is not None or not settings.runtime:
        return settings, "" if settings.token is None else '-H "Authorization: Bearer $TOKEN" ', nullcontext()
    token, file = stored_token(settings.data_dir, settings.port)
    return (
        msgspec.structs.replace(settings, token=token),
        f'-H "Authorization: Bearer $(cat {quote(str(file))})" ',
        findable_token(token, settings.data_dir, settings.port),
    )


def _serve(
    settings: Settings,
    data: DataFolder | None,
    runtimes: Runtimes,
    authorization: str,
    findable: AbstractContextManager[None],
    stop: StopRequest,
    order: Found | Join | None,
) -> None:
    certificate, plain = _certificate(settings), plain_http(settings.plain_http, data)
    simulated = SimulatedTime(randrange(2**32)) if settings.clock == "virtual" else None
    system = simulated or Live()
    tokens = TokenTable(lambda: system.wall_ns // NS_PER_MS)
    server = _server(system, settings, data, simulated, tokens, certificate, plain)
    keeper = PortKeeper(server)
    host, table = None, HostTable()
    try:
        if isinstance(system, Live):
            host = open_host(system, settings, data, order, print_line)
            table = table if host is None else host.table
            runtimes.connect(system, table, settings)
        orchestrator = OrchestratorSettings(
            nodes=settings.nodes if host is None else 1,
            capacity=settings.capacity or SLOTS,
            resources={} if settings.capacity else share_of_machine(settings.nodes),
            host=canonical_host(in_url(settings.default_host)),
            port=settings.port,
            first_port=settings.node_port,
            ports=keeper,
            raft=RAFT_BETWEEN_HOSTS if host is not None and runtimes.engines else RaftConfig(),
            data=data,
            engines=runtimes.engines,
            node_engines=runtimes.node_engines,
            home=runtimes.home,
            proxy=runtimes.proxy,
            websites=runtimes.websites,
            sender=None if simulated is not None else DeliveryProgram(),
            published_at=published_at(settings),
            own_ports=own_ports(settings),
            machine=Machine(hostname=socket.gethostname(), os=platform.system().lower(), arch=platform.machine()),
            hosts=None if simulated is not None else table,
            tokens=tokens,
            plain_http=_is_reachable(settings) and plain.is_accepted and not plain.is_decided,
        )
        homes = _homes(orchestrator)
        nodes = tuple(homes["0"].nodes.values())
        _open_ports(server, keeper, nodes, settings)
        with findable:
            elected = _Elected(system)
            if simulated is not None:
                simulated.start(lambda virtual: start_orchestrator(virtual, orchestrator, _homes(orchestrator)))
            elif isinstance(system, Live):
                start_orchestrator(system, orchestrator, homes)
            server.start()
            _announce(orchestrator, nodes, settings, authorization, describe(runtimes))
            elected.announce()
            if host is not None:
                _announce_host(host, stop)
            # Everything that was loaded is permanent, so the garbage collector can skip it.
            gc.freeze()
            while not stop.wait(memory.RELEASE_S):
                memory.release()
            print_line("stopping: waiting for requests in progress")
            if isinstance(system, Live) and runtimes.engines and table.connected:
                announce_restart(system, runtimes.engines.values())
    finally:
        # Requests that wait longer are answered once there are no more actors to wait for.
        server.stop(GRACE_S, release=lambda: system.close(GRACE_S))
        system.close(GRACE_S)
        if host is not None:
            host.close()


def _is_reachable(settings: Settings) -> bool:
    """Whether other machines can reach REST."""
    return not is_loopback(settings.default_host)


def _certificate(settings: Settings) -> ServerCertificate | None:
    """For HTTPS, if other machines can reach REST."""
    if not _is_reachable(settings) or settings.token is None:
        return None
    from raftyard.server.https_certificate import open_certificate

    return open_certificate(settings.data_dir, settings.default_host)


def _names(settings: Settings) -> tuple[str, ...]:
    """The domain names that the server answers to, besides localhost."""
    return (socket.gethostname(), *settings.server_names) if _is_reachable(settings) else settings.server_names


def _server(
    system: Live | SimulatedTime,
    settings: Settings,
    data: DataFolder | None,
    clock: SimulatedTime | None,
    tokens: TokenTable,
    certificate: ServerCertificate | None,
    plain: PlainHttp,
) -> Server:
    try:
        return create_server(
            ActorClusters(system, data),
            settings.default_host,
            token=settings.token,
            allowed_hosts=_names(settings),
            threads=settings.threads,
            page=page_mode(settings),
            clock=clock,
            tokens=tokens,
            certificate=certificate,
            plain_http=plain.is_accepted,
        )
    except UnsafeAddress as error:
        system.close()
        raise CannotStart(
            f"DEFAULT_HOST={settings.default_host}: {error}; set TOKEN in .env or the environment"
        ) from None


def _homes(orchestrator: OrchestratorSettings) -> dict[str, Home]:
    try:
        return find_homes(orchestrator)
    except StorageBroken as error:
        raise CannotStart(str(error)) from None


def _open_ports(server: Server, keeper: PortKeeper, nodes: tuple[NodeSpec, ...], settings: Settings) -> None:
    """Opens all ports before the first actor starts, so that a port in use is reported in one line and nothing has to
    be undone."""
    try:
        server.open(settings.port)
    except PortInUse:
        raise CannotStart(
            f"port {settings.port} is in use; stop what listens there, or use another one: {_elsewhere(settings)}"
        ) from None
    except Problem as error:
        said = f"DEFAULT_HOST={settings.default_host}, PORT={settings.port}"
        raise CannotStart(f"{said}: {error.detail}; {error.hint}") from None
    for spec in nodes:
        if spec.port is None:
            continue
        try:
            keeper.open(spec.host, spec.port, "0", spec.address)
        except errors.PortInUse as error:
            raise CannotStart(
                f"port {spec.port} of {spec.name} is in use; stop what listens there, or use others: "
                f"{_elsewhere(settings)}"
            ) from error
        except errors.Conflict as error:
            raise CannotStart(f"port {spec.port} of {spec.name}: {error}; {error.hint}") from error


def _elsewhere(settings: Settings) -> str:
    """How to start on another port. Other commands also find it if it is in `.env`."""
    return f"{_program()} --port {_other_port(settings)}, or PORT={_other_port(settings)} in .env"


def _other_port(settings: Settings) -> int:
    return settings.port + 1000 if settings.port + 1000 + settings.nodes < 65_536 else 9000


def _program() -> str:
    return "python run.py" if sys.argv[0].endswith("run.py") else "raftyard serve"


class _Elected:
    """Waits for the first leader of cluster 0."""

    def __init__(self, system: Live | SimulatedTime) -> None:
        self._known = Event()
        self._headline = ""
        self._forget = system.events.subscribe(self._on_event)

    def _on_event(self, event: LogEvent) -> None:
        if event.kind == "leader-elected" and event.cluster == "0" and not self._known.is_set():
            self._headline = f"{event.node} leads cluster 0 in term {event.term}"
            self._known.set()

    def announce(self) -> None:
        """Print the leader. An election takes less than a second."""
        if self._known.wait(ELECTION_S):
            print_line(self._headline)
        else:
            print_line("no leader yet; GET /clusters/0/stats shows who leads once there is one")
        self._forget()


def _ranges(ports: Iterable[int]) -> str:
    """`8001 to 8005`, or `8001 to 8004, 8007` after nodes have been added and removed."""
    runs: list[list[int]] = []
    for port in sorted(ports):
        if runs and port == runs[-1][-1] + 1:
            runs[-1].append(port)
        else:
            runs.append([port])
    return ", ".join(str(run[0]) if len(run) == 1 else f"{run[0]} to {run[-1]}" for run in runs)


def _announce(
    orchestrator: OrchestratorSettings,
    specs: tuple[NodeSpec, ...],
    settings: Settings,
    authorization: str,
    replicas: str = "",
) -> None:
    # `localhost` may only stand for 127.0.0.1.
    address = f"{'[::1]' if settings.default_host == '::1' else orchestrator.host}:{settings.port}"
    is_reachable = _is_reachable(settings)
    base = f"{'https' if is_reachable and settings.default_host not in ALL_ADDRESSES else 'http'}://{address}"
    if not specs:
        where = "joining"
    elif specs[0].port is None:
        where = f"{len(specs)} nodes without their own ports"
    elif len(specs) == 1:
        where = f"1 node on port {specs[0].port}"
    else:
        where = f"{len(specs)} nodes on ports {_ranges(spec.port for spec in specs if spec.port is not None)}"
    print_line(f"Raftyard listens on {base} (cluster 0: {where})")
    if sys.stdout.isatty() and page_mode(settings) != "off":
        # Only on a terminal, because logs may have more readers than the token.
        is_generated = bool(settings.runtime) and "$TOKEN" not in authorization
        print_line(f"dashboard: {base}/{f'#token={settings.token}' if is_generated else ''}")
    if is_reachable:
        print_line("other machines use HTTPS on the same port; its certificate: raftyard certificate server")
    print_line(f"data: {_kept(settings)}")
    if replicas:
        print_line(f"replicas: {replicas}")
    print_line(f"try: curl {authorization}{address}/clusters/0/stats    stop: Ctrl-C")


def _kept(settings: Settings) -> str:
    return (
        "in memory only; it is lost on exit"
        if settings.data_dir is None
        else f"{settings.data_dir.resolve()}"
    )


def _announce_host(host: HostProcess, stop: StopRequest) -> None:
    """Say how others join, once it is agreed on; with a cluster that has no majority that takes until it has."""
    until = monotonic() + KNOWN_S
    while host.table.hosts.find(host.table.me) is None and monotonic() < until:
        if stop.wait(0.05):
            return
    if secret := host.table.hosts.secret:
        # The journal of systemd may have more readers than the token.
        command = "what `raftyard host token` prints" if prints_to_journal() else host.command(secret)
        print_line(f"to add a host, run there: {command}")
