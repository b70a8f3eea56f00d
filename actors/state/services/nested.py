"""Services whose replicas are the nodes of a cluster.

Only the existence of the tasks is agreed on here. A task that is no longer needed remains in the table until the
agent of its node reports that the cluster has released it, because it may still be needed for a majority.
"""

from collections.abc import Iterable

import msgspec

from ..rules import Rules
from ..specs.service import NestedCluster, ServiceSpec, one_a_node, tidied
from ..tables.cluster_tables import ClusterTables
from ..tables.gpus import DEVICE, GPUS, held
from ..tables.services import Service
from ..values.commands import ServiceRequest
from ..values.needs import Needs
from ..values.records import NestedRecord

ONE_HOST = "a service can only be a cluster while all nodes are on one host; use a further cluster for one of the two"
LIVES = "#"
"""Separates the ID of a nested cluster from its versions, in the list of clusters that cluster 0 records."""


def fault_of_hosts(tables: ClusterTables) -> str:
    """Why no service can be a cluster. Empty if it can."""
    return ONE_HOST if tables.rules < Rules.NESTED_CLUSTERS_SPAN_HOSTS and tables.nodes.spans_hosts else ""


def descendants(clusters: Iterable[str], removed: str) -> list[str]:
    """The records of clusters that are nested in a removed one."""
    name, _, lives = removed.partition(LIVES)
    prefix = f"{lives}." if lives else ""
    return [
        other for other in clusters if other.startswith(f"{name}.") and other.partition(LIVES)[2].startswith(prefix)
    ]


def fault_of_request(service: Service | None, request: ServiceRequest) -> str:
    """Why a service call cannot be applied to this service. Empty if it can."""
    if service is None or not service.version:
        return ""
    is_cluster = service.spec.cluster is not None
    if service.spec.is_global:
        where = "runs on every suitable node, so a service call cannot scale it"
        return f"{request.name} {where}; PATCH its placement to change where, or DELETE it"
    if request.cluster is not None and not is_cluster:
        return f"{request.name} is not a cluster and cannot become one; remove it first, or choose another name"
    if is_cluster and not request.replicas:
        return f"{request.name} is a cluster and needs at least one node; DELETE the service to end it"
    return ""


def as_asked(spec: ServiceSpec, request: ServiceRequest) -> ServiceSpec:
    """The spec that results from a service call. Unspecified fields stay unchanged."""
    cluster = spec.cluster if request.cluster is None else request.cluster
    kept = spec.reservations
    if request.says_slots:
        kept = msgspec.structs.replace(kept, slots=request.slots_per_replica)
    spec = msgspec.structs.replace(
        spec,
        replicas=request.replicas,
        description=request.description or spec.description,
        reservations=kept,
        cluster=cluster,
    )
    return tidied(spec if cluster is None else one_a_node(spec))


def records(tables: ClusterTables) -> tuple[NestedRecord, ...]:
    """All services that are clusters, in the order of their creation, with the tasks that should run."""
    services, nodes = tables.services, tables.nodes
    found = []
    for number in services.nested():
        service = services.all[number]
        if service.is_removed:
            continue
        tasks = tuple(
            (task.id, nodes.records[task.node].name, _offered(service, tables.needs.all[task.needs]))
            for task in tables.replicas_of(service)
        )
        found.append(NestedRecord(service=service.name, generation=number, tasks=tasks))
    return tuple(found)


def _offered(service: Service, needs: Needs) -> Needs:
    """The resources that a nested node offers: what its replica has reserved, or fewer slots if the spec says so.
    Devices are given as a count."""
    cluster = service.spec.cluster or NestedCluster()
    more = {name: units for name, units in needs.more if not name.startswith(DEVICE)}
    gpus = more.get(GPUS, 0) + len(held(needs))
    if gpus:
        more[GPUS] = gpus
    return Needs(min(cluster.capacity or needs.slots, needs.slots), tuple(sorted(more.items())))
