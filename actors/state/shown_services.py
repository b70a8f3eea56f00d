"""Caches the list of all services for clients that request it often. Only services that have changed are described
again."""

from .machine import ClusterState
from .tables.call_queue import QueuedCall
from .tables.services import Service
from .views import Address, View, not_created_yet, service_view

FEW = 100
"""Up to this many services, counting the replicas of each is faster than counting all at once."""

_Shown = tuple[tuple[object, ...], QueuedCall | None, str, View]
"""A cached view of a service: what it depends on, the service's newest call, that call's status, and the view."""


class ShownServices:
    """A cache of `views.services`. Services that show a reason are described again after each log entry, and every
    second, because the reason may depend on other services, and may contain a time."""

    def __init__(self) -> None:
        self._basis: tuple[int, int | None] | None = None
        self._views: list[View] = []

    def views(self, state: ClusterState, address: Address, cluster: str, now_ms: int | None) -> list[View]:
        index = state.applied_index
        second = None if now_ms is None else now_ms // 1_000
        if self._basis not in ((index, None), (index, second)):
            is_settled = self._describe(state, address, cluster, now_ms)
            self._basis = index, None if is_settled else second
        return [view.copy() for view in self._views]

    def _describe(self, state: ClusterState, address: Address, cluster: str, now_ms: int | None) -> bool:
        """Rebuild the views of the services that have changed. Returns whether the views stay valid until the next log
        entry."""
        table, nodes = state.service_table(), state.node_table()
        around = self, nodes.roster, nodes.has_real, cluster
        calls, noticed = state.newest_calls(), state.with_notices()
        found: dict[str, View] = {}
        changed: list[Service] = []
        for service in table:
            name, call, shown = service.name, calls.get(service.name), service.remembered
            if _is_current(shown, around, call) and service.number not in noticed:
                found[name] = shown[3]
            else:
                found[name] = {}
                changed.append(service)
        counts = state.replica_counts() if len(changed) > FEW else {}
        is_settled = True
        for service in changed:
            name, call = service.name, calls.get(service.name)
            shares = counts[name][0] if name in counts else state.load_distribution(name)
            view = found[name] = service_view(state, service.record(), call, shares, address, cluster, now_ms)
            is_calm = "reason" not in view and view["running"] == view["placed"]
            is_settled &= is_calm
            if is_calm and not (service.misplaced or service.volumes):
                service.remember((around, call, "" if call is None else call.status, view))
        self._views = [*found.values(), *not_created_yet(state, calls, cluster)]
        return is_settled


def _is_current(shown: _Shown | None, around: tuple[object, ...], call: QueuedCall | None) -> bool:
    return shown is not None and shown[0] == around and shown[1] is call and (call is None or shown[2] == call.status)
