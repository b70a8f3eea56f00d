"""Tracks whether running replicas listen on their published TCP ports, and on the ports that the user's Traefik uses.

A replica is checked from its start until it listens, and again whenever the proxy could not connect to a replica of its
service. Without a health check, the new replicas of a service with a canary only get clients once they listen. A
published port that an earlier version had open is never mistaken for an unused one.
"""

from collections.abc import Callable, Collection, Iterable

import msgspec

from ...messages import Message
from ...problems.clients import Listeners, is_only_local, say_where_it_listens
from ...runtimes.interface import DesiredReplica, ObservedReplica, PortCheck, Runtime
from ...state.specs.domains import DEFAULT_PORT
from ...state.values.task_states import TaskState
from ...system import Context
from ...units import NS_PER_S, ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

_SOON_S, _LATER_S = 0.5, 5.0
"""The time between two checks of a replica, in its first minute and afterwards."""
_EARLY_S = 60.0
_MAX_SOCKETS = 10
_MAX_SERVICES = 1_000
_MIN_PAUSE_S, _PAUSE_SHARE = 0.05, 0.05
"""While a replica is awaited, the time between two checks is this share of its age, up to `_SOON_S`."""
MAX_START_S = 120.0
"""How long to wait for a replica to listen."""
MAX_OTHER_PORTS_S = 30.0
"""How long to wait for a replica that listens on only some of its ports, or only on 127.0.0.1."""


class _CheckPorts(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's timer for checking the ports of a replica that it is waiting for."""


class _Watched(msgspec.Struct, kw_only=True):
    ports: tuple[int, ...]
    began_ns: int
    last_check: PortCheck
    """The result of the last check. Before the first check, all ports count as closed."""
    due_ns: int | None
    """None if no check is needed."""
    closed_ns: int | None = None
    """Since when a port is closed although the replica gets clients."""
    is_known: bool = False
    is_checking: bool = False


class ListeningReplicas:
    """The part of an Engine that checks whether replicas listen on their ports."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls, refresh: Callable[[], None]) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._watched: dict[str, _Watched] = {}
        """By the engine's ID."""
        self._opened_by: dict[tuple[str, int], dict[int, int]] = {}
        """By the cluster and number of a service: its published ports, each with the first version that listened."""

    def receive(self, message: object) -> bool:
        """Handle its own timer. Returns False for all other messages."""
        if isinstance(message, _CheckPorts):
            self._run_due_checks()
        return isinstance(message, _CheckPorts)

    def find_awaited_port(self, seen: ObservedReplica) -> int:
        """Return a port that a running replica without a health check must open before it gets clients, or 0 if there
        is none."""
        wanted = self._table.wanted[seen.key]
        if not self._is_awaited(wanted) or not _has_ports(seen):
            return 0
        watched = self._watched.get(seen.id)
        closed = _tcp_ports(wanted, seen) if watched is None else watched.last_check.closed
        lost = [port for port in closed if wanted.must_reopen_ports and self._was_open(wanted, port)]
        if lost or not wanted.listening:
            return next(iter(lost), 0)
        if watched is None:
            return next(iter(closed), 0)
        age_s = self._age_s(watched)
        if not closed or (age_s >= MAX_START_S and wanted.listening != "required"):
            return 0
        are_all_closed = len(closed) == len(watched.ports)
        if needed := [port for port in closed if are_all_closed or _gets_visitors(wanted, seen, port)]:
            return needed[0]
        return 0 if age_s >= MAX_OTHER_PORTS_S or self._are_unused(closed, seen) else closed[0]

    def list_open_domain_ports(self, wanted: DesiredReplica, seen: ObservedReplica) -> tuple[int, ...]:
        """Select the `domain_ports` on which a running replica was found to listen."""
        if not _has_ports(seen):
            # Without a network of its own, it has no address at which to look.
            return wanted.domain_ports if wanted.spec.network_mode else ()
        watched = self._watched.get(seen.id)
        if watched is None or not watched.is_known:
            return ()
        closed = watched.last_check.closed
        return tuple([port for port in wanted.domain_ports if (port or DEFAULT_PORT.target) not in closed])

    def why_too_late(self, seen: ObservedReplica) -> str:
        """Say why a replica that is still awaited has failed. Empty while it has time."""
        watched, port = self._watched.get(seen.id), self.find_awaited_port(seen)
        if watched is None or not watched.is_known or self._table.wanted[seen.key].listening == "awaited":
            return ""
        sockets = watched.last_check.sockets
        limit_s = MAX_OTHER_PORTS_S if is_only_local(port, sockets) else MAX_START_S
        if self._age_s(watched) < limit_s:
            return ""
        advice = "If it needs more time to start, give it a health check with a longer start_period."
        where = say_where_it_listens(port, sockets, watched.ports)
        return f"nothing listened on port {port} within {limit_s:.0f} s. {where or advice}"

    def has_sockets(self, seen: ObservedReplica) -> bool:
        """Check whether a replica is known to listen on any address and port."""
        watched = self._watched.get(seen.id)
        if watched is None:
            return False
        return bool(watched.last_check.sockets) or len(watched.last_check.closed) < len(watched.ports)

    def _is_awaited(self, wanted: DesiredReplica) -> bool:
        if not (wanted.listening or wanted.must_reopen_ports) or wanted.key not in self._table.wanted:
            return False
        return not (self._table.tracked[wanted.key].was_healthy or self._gets_clients(wanted))

    def _was_open(self, wanted: DesiredReplica, port: int) -> bool:
        """Check whether an earlier version listened behind the published port that now routes to this port of the
        replica."""
        opened_by = self._opened_by.get((wanted.key.cluster, wanted.number), {})
        return opened_by.get(_published_as(wanted, port), wanted.version) < wanted.version

    def _remember_open_ports(self, wanted: DesiredReplica, watched: _Watched) -> None:
        service = wanted.key.cluster, wanted.number
        opened_by = self._opened_by.pop(service, {})
        for port in watched.ports:
            if port not in watched.last_check.closed:
                opened_by.setdefault(_published_as(wanted, port), wanted.version)
        self._opened_by[service] = opened_by
        if len(self._opened_by) > _MAX_SERVICES:
            del self._opened_by[next(iter(self._opened_by))]

    def _age_s(self, watched: _Watched) -> float:
        return (self._context.now_ns() - watched.began_ns) / NS_PER_S

    def _are_unused(self, ports: tuple[int, ...], seen: ObservedReplica) -> bool:
        """Check whether a replica of the same service serves here without listening on these ports."""
        return any(
            watched.is_known and all(port in watched.last_check.closed for port in ports)
            for id, other in self._table.running.items()
            if (other.key.cluster, other.service) == (seen.key.cluster, seen.service)
            if (watched := self._watched.get(id)) and self._gets_clients(self._table.wanted[other.key])
        )

    def redirect_default_ports(self, replicas: Iterable[ObservedReplica]) -> list[ObservedReplica]:
        """Return the engine's list, redirecting the default port of domains to the image's port for replicas that only
        listen on the latter. Replicas that are not in the list are forgotten."""
        before, self._watched = self._watched, {}
        redirected = []
        for replica in replicas:
            if (watched := before.get(replica.id)) is not None:
                self._watched[replica.id] = watched
                if instead := watched.last_check.instead:
                    ports = [(own, instead if own == DEFAULT_PORT.target else at) for own, at in replica.ports]
                    replica = msgspec.structs.replace(replica, ports=tuple(ports))
            redirected.append(replica)
        return redirected

    def listed(self, listing: Listing) -> None:
        """Begin to watch new replicas, and start the checks that are due."""
        self._run_due_checks()

    def _run_due_checks(self) -> None:
        now_ns = self._context.now_ns()
        for id, seen in self._table.running.items():
            if not _has_ports(seen) or seen.key not in self._table.wanted:
                continue
            wanted, watched = self._table.wanted[seen.key], self._watched.get(id)
            if watched is None:
                ports = _tcp_ports(wanted, seen)
                watched = self._watched[id] = _Watched(
                    ports=ports, began_ns=now_ns, last_check=PortCheck(closed=ports), due_ns=now_ns if ports else None
                )
            if watched.last_check.closed and watched.closed_ns is None and self._gets_clients(wanted):
                watched.closed_ns = now_ns
            if watched.due_ns is not None and watched.due_ns <= now_ns and not watched.is_checking:
                self._check(seen, wanted, watched)

    @property
    def has_closed_ports(self) -> bool:
        return any(watched.last_check.closed for watched in self._watched.values())

    def doubt(self, services: Collection[tuple[str, str]]) -> None:
        """Check the replicas of these services again, because the proxy could not connect to one. `services` are pairs
        of a cluster and a service."""
        if not services:
            return
        now_ns = self._context.now_ns()
        for id, seen in self._table.running.items():
            watched = self._watched.get(id)
            if watched is not None and watched.due_ns is None and (seen.key.cluster, seen.service) in services:
                watched.due_ns = now_ns

    def report(self, cluster: str) -> list[Listeners]:
        """Count, for each port of each service, how many of its replicas here listen."""
        now_ns = self._context.now_ns()
        by_port: dict[tuple[str, int], Listeners] = {}
        for id, seen in self._table.running.items():
            watched, wanted = self._watched.get(id), self._table.wanted.get(seen.key)
            if watched is None or wanted is None or seen.key.cluster != cluster or not self._gets_clients(wanted):
                continue
            for port in watched.ports:
                listeners = by_port.setdefault(
                    (seen.service, port), {"service": seen.service, "port": port, "open": 0, "closed": 0}
                )
                if port not in watched.last_check.closed:
                    listeners["open"] += 1
                    continue
                listeners["closed"] += 1
                since_ns = watched.closed_ns if watched.is_known else None
                closed_s = 0.0 if since_ns is None else (now_ns - since_ns) / NS_PER_S
                if closed_s >= listeners.get("closed_s", 0.0):
                    listeners["closed_s"] = closed_s
                    listeners["sockets"] = list(watched.last_check.sockets[:_MAX_SOCKETS])
                    listeners["has_domain"] = _gets_visitors(wanted, seen, port)
                    if wanted.has_docker_networks and all(own.mode == "host" for own in wanted.spec.ports):
                        listeners["is_taken_over"] = True
                    if self._was_open(wanted, port):
                        listeners["was_open"] = True
        return list(by_port.values())

    def _gets_clients(self, wanted: DesiredReplica) -> bool:
        return self._table.states.get((wanted.key.cluster, wanted.node), {}).get(wanted.key.task) == TaskState.RUNNING

    def _check(self, seen: ObservedReplica, wanted: DesiredReplica, watched: _Watched) -> None:
        def done(result: CallResult[PortCheck]) -> None:
            now_ns, before = self._context.now_ns(), watched.last_check
            is_early = now_ns - watched.began_ns < ns_from_s(_EARLY_S)
            watched.is_checking = False
            watched.due_ns = now_ns + ns_from_s(_SOON_S if is_early else _LATER_S)
            if result.problem:
                return
            watched.last_check, watched.is_known = result.value, True
            self._remember_open_ports(wanted, watched)
            if not result.value.closed:
                watched.closed_ns = None
                if seen.key in self._table.tracked:
                    self._table.tracked[seen.key].note_ready("ports", now_ns)
                # A program may open the default port after the one that its image names.
                if not (result.value.instead and is_early):
                    watched.due_ns = None
            is_awaited = self._is_awaited(wanted)
            if is_awaited and result.value.closed:
                pause_s = min(max(_MIN_PAUSE_S, self._age_s(watched) * _PAUSE_SHARE), _SOON_S)
                watched.due_ns = now_ns + ns_from_s(pause_s)
                self._context.after(pause_s, _CheckPorts())
            is_news = (is_awaited or bool(wanted.domain_ports)) and result.value.closed != before.closed
            if is_news or result.value.instead != before.instead:
                self._refresh()

        watched.is_checking = True
        if watched.last_check.instead:
            default = DEFAULT_PORT.target
            seen = msgspec.structs.replace(seen, ports=tuple([pair for pair in seen.ports if pair[0] != default]))
        calls = self._calls
        calls.run(Runtime.check_ports, seen, watched.ports, _default_port(wanted), lane="ports", then=done)


def _has_ports(seen: ObservedReplica) -> bool:
    return bool(seen.address and (seen.ports or seen.traefik_ports))


def _tcp_ports(wanted: DesiredReplica, seen: ObservedReplica) -> tuple[int, ...]:
    """List the ports on which a replica should listen. Nobody expects a job to listen."""
    if wanted.is_job:
        return ()
    published = [port.target or port.published for port in wanted.spec.ports if port.protocol == "tcp"]
    return tuple(dict.fromkeys([*published, *seen.traefik_ports]))


def _published_as(wanted: DesiredReplica, target: int) -> int:
    """Return the number under which clients know a port of a replica. It stays when a release changes the target."""
    return next((port.published for port in wanted.spec.ports if port.target == target and port.published), target)


def _gets_visitors(wanted: DesiredReplica, seen: ObservedReplica, port: int) -> bool:
    return port in (*wanted.domain_ports, _default_port(wanted), *seen.traefik_ports)


def _default_port(wanted: DesiredReplica) -> int:
    """Return the default port of domains if a domain uses it because no port is specified, and otherwise 0."""
    return DEFAULT_PORT.target if 0 in wanted.domain_ports else 0
