"""Collects the evidence that replicas have started, which `state/services/starts/evidence.py` records.

For a site, that is the port of its domain. For a database or backend, any port will do that others can reach:
the images of databases import their dumps with a temporary server that has none, but can pass a health check.
That server has a Unix socket, so only a backend can listen on a socket in a volume instead.
"""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass

import msgspec

from ...messages import Message
from ...runtimes.interface import DesiredReplica, ObservedReplica, PortCheck, Runtime
from ...state.values.commands import Listener
from ...system import Context
from ...units import NS_PER_S
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls
from .listening import MAX_START_S, ListeningReplicas

MAX_FIRST_START_S = 3_600.0
"""A database that has run for this long without opening a port is assumed to need none, as when its clients use a Unix
socket."""
UNSEEN_START_S = 5.0
"""If the sockets of a database cannot be seen, as on another machine, it has started once it has run for this long."""
_MIN_PAUSE_S, _MAX_PAUSE_S, _PAUSE_SHARE = 0.1, 5.0, 0.05
"""The time between two checks is this share of the replica's age, within these bounds."""


class _CheckSockets(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's timer for checking the sockets of this replica again."""

    id: str


class _Start(msgspec.Struct, kw_only=True):
    began_ns: int
    are_sockets_visible: bool = False


@dataclass(eq=False)
class StartEvidence:
    """The part of an Engine that watches sites, databases and backends until they listen."""

    _context: Context
    _table: ReplicaTable
    _calls: RuntimeCalls
    _refresh: Callable[[], None]
    _listening: ListeningReplicas

    def __post_init__(self) -> None:
        self._starting: dict[str, _Start] = {}
        """The databases and backends that are being watched, by the engine's ID."""

    def receive(self, message: object) -> bool:
        """Handle its own timer. Returns False for all other messages."""
        if isinstance(message, _CheckSockets):
            self._check(message.id)
        return isinstance(message, _CheckSockets)

    def listed(self, listing: Listing) -> None:
        """Begin to watch the databases and backends that have started."""
        for id, seen in self._table.running.items():
            if id not in self._starting and self._is_awaited(seen):
                self._starting[id] = _Start(began_ns=self._context.now_ns())
                self._check(id)

    def list_listeners(self, replicas: Iterable[DesiredReplica]) -> Iterator[Listener]:
        """List the sites, databases and backends that listen."""
        for wanted in replicas:
            if not (wanted.domain_ports or _is_watched(wanted)):
                continue
            tracked = self._table.tracked[wanted.key]
            if tracked.current is None or tracked.current.state != "running":
                continue
            ports = self._listening.list_open_domain_ports(wanted, tracked.current)
            if ports or tracked.has_listened:
                yield Listener(task=wanted.key.task, ports=ports, has_any_port=tracked.has_any_port)

    def _is_awaited(self, seen: ObservedReplica) -> bool:
        wanted = self._table.wanted.get(seen.key)
        return wanted is not None and _is_watched(wanted) and not self._table.tracked[seen.key].has_listened

    def _check(self, id: str) -> None:
        seen, start = self._table.running.get(id), self._starting[id]
        if seen is None or not self._is_awaited(seen):
            del self._starting[id]
            return

        def done(result: CallResult[PortCheck]) -> None:
            age_s = (self._context.now_ns() - start.began_ns) / NS_PER_S
            if not result.problem and self._is_awaited(seen):
                self._note_check(seen, start, result.value, age_s)
            pause_s = min(max(_MIN_PAUSE_S, age_s * _PAUSE_SHARE), _MAX_PAUSE_S)
            self._context.after(pause_s, _CheckSockets(id=id))

        self._calls.run(Runtime.check_ports, seen, (), 0, lane="ports", then=done)

    def _note_check(self, seen: ObservedReplica, start: _Start, check: PortCheck, age_s: float) -> None:
        wanted = self._table.wanted[seen.key]
        if check.has_shared_socket and wanted.backend_port and not (wanted.is_first_start or wanted.database_port):
            check = msgspec.structs.replace(check, has_any_port=True)
        if _has_started(wanted, start, check, age_s):
            tracked = self._table.tracked[seen.key]
            tracked.has_listened = True
            tracked.has_any_port = bool(check.has_any_port)
            self._refresh()


def _is_watched(wanted: DesiredReplica) -> bool:
    return wanted.is_first_start or bool(wanted.database_port or wanted.backend_port)


def _has_started(wanted: DesiredReplica, start: _Start, check: PortCheck, age_s: float) -> bool:
    if check.has_any_port is None:
        # Sockets that were visible before have gone with their process.
        return age_s >= UNSEEN_START_S and not start.are_sockets_visible
    start.are_sockets_visible = True
    if check.has_any_port or "required" in (wanted.database_port, wanted.backend_port):
        return check.has_any_port
    # It may need no port at all.
    return age_s >= (MAX_START_S if wanted.backend_port else MAX_FIRST_START_S)
