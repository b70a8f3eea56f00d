"""Finds the replicas whose pages are requested, and keeps new ones behind a gate until they have answered.

The PortPublisher sends the requests (`ingress/ports/page_gates.py` and `ingress/ports/page_visits.py`).
"""

from collections.abc import Iterable

from ...ingress.ports.backend import Backend
from ...ingress.ports.site_replicas import GateState, ReplicaPage, SiteReplica, SiteReplicas
from ...runtimes.interface import DesiredReplica, ObservedReplica
from ...state.specs.domains import address_of
from ...state.specs.service import HostPort, Page
from ..replica_table import ReplicaTable


def find_closed_gate(table: ReplicaTable, replica: ObservedReplica) -> GateState | None:
    """Return the gate that keeps visitors away from a running replica, or will once the replica is otherwise ready.
    Only a replica beside a serving one gets a gate."""
    wanted, tracked = table.wanted[replica.key], table.tracked[replica.key]
    if not wanted.has_gate or _is_serving(table, replica) or not _list_pages(wanted, replica):
        return None
    if tracked.gate is not None:
        return None if tracked.gate.is_open else tracked.gate
    service = replica.key.cluster, replica.service
    beside = [other for other in table.running.values() if (other.key.cluster, other.service) == service]
    return GateState() if any(_is_serving(table, other) for other in beside) else None


def _is_serving(table: ReplicaTable, replica: ObservedReplica) -> bool:
    return replica.key in table.wanted and (table.tracked[replica.key].was_healthy or table.is_ready(replica.key))


def describe_sites(
    table: ReplicaTable, servers: Iterable[tuple[DesiredReplica, ObservedReplica | None]]
) -> SiteReplicas:
    """Select the replicas with pages. Each comes with its container or process, or with None if it does not serve."""
    serving, gated = [], []
    starting = [wanted for wanted in table.upcoming() if _has_pages(wanted)]
    for wanted, server in servers:
        if not _has_pages(wanted):
            continue
        tracked = table.tracked[wanted.key]
        if server is not None:
            serving.append(_describe_replica(wanted, server))
        elif tracked.current is None:
            starting.append(wanted)
        elif tracked.gate is not None and tracked.current.id in table.running and not tracked.has_ended:
            gated.append(_describe_replica(wanted, tracked.current))
    return SiteReplicas(
        serving=tuple([replica for replica in serving if replica.pages]),
        gated=tuple([replica for replica in gated if replica.pages]),
        successors=tuple(dict.fromkeys([(wanted.key.cluster, wanted.number) for wanted in starting])),
    )


def _has_pages(wanted: DesiredReplica) -> bool:
    return bool(wanted.front_page or wanted.check_pages)


def _describe_replica(wanted: DesiredReplica, seen: ObservedReplica) -> SiteReplica:
    version = wanted.key.cluster, wanted.number, wanted.version
    return SiteReplica(id=seen.id, version=version, pages=_list_pages(wanted, seen))


def _list_pages(wanted: DesiredReplica, seen: ObservedReplica) -> tuple[ReplicaPage, ...]:
    routed = wanted.check_pages
    # The health check of an image also makes the front page unnecessary.
    if wanted.front_page is not None and seen.healthcheck is None:
        port, route = wanted.front_page
        routed = ((port, route, Page(path=route.path or "/")),)
    return tuple(
        ReplicaPage(
            backend=backend,
            route=route,
            path=page.path,
            is_listed=wanted.front_page is None,
            expected=page.status,
            own_routes=tuple([other for other, behind in wanted.page_routes if behind == port]),
            other_routes=tuple([other for other, behind in wanted.page_routes if behind != port]),
        )
        for port, route, page in routed
        if (backend := _find_backend(wanted, seen, port))
    )


def _find_backend(wanted: DesiredReplica, seen: ObservedReplica, address: HostPort) -> Backend | None:
    """Return where a replica gets the visitors of a published port."""
    own = [(port, address_of(port)) for port in wanted.spec.ports]
    inside = [port.target or port.published for port, published in (*own, *wanted.port_aliases) if published == address]
    outside = dict(seen.ports).get(inside[0], inside[0]) if inside else 0
    return Backend(host=seen.address, port=outside) if seen.address and outside else None
