"""Keeps the user's own Traefik from sending requests to containers that do not listen yet, or are about to stop.

Traefik routes to every running container, unless the engine has a health check for it that does not pass. Services that
update with `start-first` therefore get a check whose result is set here. `docs/decisions/like-compose.md` has details.
"""

from collections.abc import Callable

from ...runtimes.interface import ObservedReplica, Runtime
from ...runtimes.traefik_labels import is_behind_traefik
from ...system import Context
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import RuntimeCalls

SETTLE_S = 4.0
"""How long a replica keeps running after it has left Traefik. Traefik applies a change up to 2 s late
(`providersThrottleDuration`), and the remaining time is for requests in progress."""
MAX_WAIT_S = 120.0
"""How long an old replica keeps running if Traefik has no other replica to route to."""


class TraefikHealth:
    """The part of an Engine that sets the health which Traefik sees for each container."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls, refresh: Callable[[], None]) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._refresh = refresh
        self._shown: dict[str, bool] = {}
        """The health that was last set for each running container, by container ID."""
        self._busy: set[str] = set()
        self._stops_ns: dict[str, int] = {}
        """The latest time at which each waiting container will be stopped, by container ID."""

    def listed(self, listing: Listing) -> None:
        """Mark each running replica as healthy or not, depending on whether it is ready for requests."""
        if self._shown or self._stops_ns:
            running = {replica.id for replica in listing.replicas if replica.state == "running"}
            self._shown = {id: is_healthy for id, is_healthy in self._shown.items() if id in running}
            self._stops_ns = {id: at_ns for id, at_ns in self._stops_ns.items() if id in running}
        for replica in self._table.running.values():
            if replica.shows_health:
                self._show(replica, is_healthy=self._table.is_ready(replica.key))

    def may_stop(self, old: ObservedReplica) -> bool:
        """Check whether a replica may stop.

        Once Traefik routes to another replica of the service, this takes the old one out of Traefik and waits for that
        to take effect."""
        service, running = (old.key.cluster, old.service), self._table.running.values()
        others = [other for other in running if (other.key.cluster, other.service) == service]
        others = [other for other in others if is_behind_traefik(self._table.wanted[other.key])]
        has_successor, now_ns = any(map(_is_routed, others)), self._context.now_ns()
        if not others:
            return True
        if old.id not in self._stops_ns:
            if not _is_routed(old) or (has_successor and not old.shows_health):
                return True
            self._stops_ns[old.id] = now_ns + ns_from_s(MAX_WAIT_S)
        if has_successor and old.shows_health:
            self._show(old, is_healthy=False)
        if has_successor and not (old.shows_health and _is_routed(old)):
            self._stops_ns[old.id] = min(self._stops_ns[old.id], now_ns + ns_from_s(SETTLE_S))
        return now_ns >= self._stops_ns[old.id]

    def _show(self, replica: ObservedReplica, *, is_healthy: bool) -> None:
        """Set the health that the engine reports for a container. After a failure, the next list tries again."""

        def done(result: CallResult[None]) -> None:
            self._busy.discard(replica.id)
            if not result.problem:
                self._shown[replica.id] = is_healthy
                self._refresh()
            elif result.problem == "refused":
                self._context.log.warning("health cannot be shown id=%s reason=%s", replica.id, result.reason)

        if replica.id not in self._busy and self._shown.get(replica.id) != is_healthy:
            self._busy.add(replica.id)
            self._calls.run(Runtime.show_health, replica.id, is_healthy, lane="call", then=done)


def _is_routed(replica: ObservedReplica) -> bool:
    return replica.engine_health != "failing"
