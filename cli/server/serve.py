"""`raftyard serve`: runs a server until it is stopped, and reports where it listens and who leads."""

import gc
import logging
import sys
from collections.abc import Iterable
from queue import Empty, SimpleQueue
from shlex import quote
from time import monotonic
from typing import Any

import msgspec

from raftyard.actors.messages import NodeSpec
from raftyard.actors.portable.sockets import raise_open_file_limit
from raftyard.api.formats.addresses import canonical_host, in_url
from raftyard.api.interface import EventLog
from raftyard.api.security import is_loopback
from raftyard.embedded.yard import Yard
from raftyard.server.assembly import Advice, Assembly
from raftyard.server.errors import CannotStart
from raftyard.server.hosts import Found, Join
from raftyard.server.runtimes import describe
from raftyard.server.setting_values import ALL_ADDRESSES
from raftyard.server.settings import Settings, page_mode
lazy from raftyard.server.host_process import HostProcess

from ..stop_signals import StopRequest
from . import memory
from .event_logger import logging_events
from .installed_service import is_installed_service, is_python_gone
from .output import TO_JOIN, print_line, prints_to_journal

ELECTION_S = 5.0
KNOWN_S = 5.0


class _ServedYard(Yard):
    """A Yard that is configured by the command line, and phrases its advice in the command line's terms. It can create
    or join a multi-host cluster."""

    def __init__(self, settings: Settings, order: Found | Join | None) -> None:
        self._prepare(seed=1)
        advice = Advice(other_port=_elsewhere(settings), set_token="set TOKEN in .env or the environment")
        self.assembly = self._start(settings, advice, order=order, tell=print_line)


def serve(settings: Settings, order: Found | Join | None = None) -> None:
    """Run until SIGTERM or Ctrl-C, as one of several hosts if the data or the `order` says so. Raises CannotStart."""
    logging.basicConfig(level=settings.log_level, format="%(asctime)s %(levelname)s %(message)s", stream=sys.stderr)
    raise_open_file_limit()
    if settings.clock == "virtual":
        if order is not None:
            raise CannotStart("simulated time has no other hosts; use --clock live")
        if settings.runtime:
            raise CannotStart("with --clock virtual all replicas are simulated; omit --runtime (RUNTIME)")
        settings = msgspec.structs.replace(settings, data_dir=None)
    stop = StopRequest()
    with _ServedYard(settings, order) as yard:
        server = yard.assembly
        _announce(server.nodes, server.settings, _curl_options(server), describe(server.runtimes))
        election = _announce_leader(server.system.events)
        if server.host is not None:
            _announce_host(server.host, stop)
        # Everything that was loaded is permanent, so the garbage collector can skip it.
        gc.freeze()
        # A terminal has already shown how the server started.
        since = server.system.events.last_seq if sys.stdout.isatty() and sys.stderr.isatty() else 0
        with logging_events(server.system.events, since, printed=election):
            while not stop.wait(memory.RELEASE_S):
                if is_installed_service(settings) and is_python_gone():
                    print_line("this server's Python was removed; restarting with the current one")
                    break
                memory.release()
        print_line("stopping: waiting for requests in progress")


def _curl_options(server: Assembly) -> str:
    """Return the options with which curl sends the token."""
    if server.token_file is not None:
        return f'-H "Authorization: Bearer $(cat {quote(str(server.token_file))})" '
    return "" if server.settings.token is None else '-H "Authorization: Bearer $TOKEN" '


def _elsewhere(settings: Settings) -> str:
    """Tell the user how to start the server on another port. If the port is in `.env`, other commands find it, too."""
    if is_installed_service(settings):
        return f"sudo raftyard install --set PORT={_other_port(settings)}"
    return f"{_program()} --port {_other_port(settings)}, or PORT={_other_port(settings)} in .env"


def _other_port(settings: Settings) -> int:
    return settings.port + 1000 if settings.port + 1000 + settings.nodes < 65_536 else 9000


def _program() -> str:
    return "python run.py" if sys.argv[0].endswith("run.py") else "raftyard serve"


def _announce_leader(events: EventLog) -> int | None:
    """Print the first leader of cluster 0, and return the number of that event. An election takes less than a
    second."""
    elections: SimpleQueue[Any] = SimpleQueue()

    def note_leader(event: Any) -> None:
        if event.kind == "leader-elected" and event.cluster == "0":
            elections.put(event)

    unsubscribe = events.subscribe(note_leader)
    for event in events.since(0):
        note_leader(event)
    try:
        election = elections.get(timeout=ELECTION_S)
    except Empty:
        print_line("no leader yet; GET /clusters/0/stats shows who leads once there is one")
        return None
    finally:
        unsubscribe()
    print_line(f"{election.node} leads cluster 0 in term {election.term}")
    return int(election.seq)


def _ranges(ports: Iterable[int]) -> str:
    """`8001 to 8005`, or `8001 to 8004, 8007` after nodes have been added and removed."""
    runs: list[list[int]] = []
    for port in sorted(ports):
        if runs and port == runs[-1][-1] + 1:
            runs[-1].append(port)
        else:
            runs.append([port])
    return ", ".join(str(run[0]) if len(run) == 1 else f"{run[0]} to {run[-1]}" for run in runs)


def _announce(specs: tuple[NodeSpec, ...], settings: Settings, authorization: str, replicas: str = "") -> None:
    host = canonical_host(in_url(settings.default_host))
    # `localhost` may only stand for 127.0.0.1.
    address = f"{'[::1]' if settings.default_host == '::1' else host}:{settings.port}"
    is_reachable = not is_loopback(settings.default_host)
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
        is_generated = bool(authorization) and "$TOKEN" not in authorization
        print_line(f"dashboard: {base}/{f'#token={settings.token}' if is_generated else ''}")
    if is_reachable:
        print_line("other machines use HTTPS on the same port; its certificate: raftyard certificate server")
    print_line(f"data: {_kept(settings)}")
    if replicas:
        print_line(f"replicas: {replicas}")
    print_line(f"try: curl {authorization}{address}/clusters/0/stats    stop: Ctrl-C")


def _kept(settings: Settings) -> str:
    return "in memory only; it is lost on exit" if settings.data_dir is None else f"{settings.data_dir.resolve()}"


def _announce_host(host: HostProcess, stop: StopRequest) -> None:
    """Print the join command, once the cluster has agreed on it. A cluster without a majority cannot agree until it has
    one again."""
    until = monotonic() + KNOWN_S
    while host.table.hosts.find(host.table.me) is None and monotonic() < until:
        if stop.wait(0.05):
            return
    if secret := host.table.hosts.secret:
        # The journal of systemd may have more readers than the token.
        command = "what `raftyard host token` prints" if prints_to_journal() else host.command(secret)
        print_line(TO_JOIN + command)
