"""The numbers of replicas and nodes, for monitoring."""

from typing import NamedTuple, TypedDict

from ..values.task_states import TaskState
lazy from ..tables.cluster_tables import ClusterTables

_PLACED = tuple([state for state in TaskState if TaskState.ASSIGNED <= state <= TaskState.RUNNING])


class ServiceCounts(NamedTuple):
    """How many replicas of a service should run, and how many do. Completed replicas of a job do not count."""

    name: str
    wanted: int
    running: int


class ClusterCounts(TypedDict):
    """The figures of a cluster.

    `nodes` and `replicas` are by state. Replicas without a node that responds are `pending`."""

    nodes: dict[str, int]
    replicas: dict[str, int]
    services: list[ServiceCounts]


def cluster_counts(tables: ClusterTables) -> ClusterCounts:
    nodes, services = tables.nodes, tuple(tables.services)
    placed = tables.tasks.desired_by_state(nodes.ready)
    by_availability = {"ready": nodes.open, "paused": nodes.paused, "draining": nodes.ready & nodes.draining}
    return {
        "nodes": {state: nodes.count(which) for state, which in by_availability.items()}
        | {"down": nodes.count(nodes.is_present & ~nodes.ready)},
        "replicas": {"pending": sum([service.pending for service in services])}
        | {state.name.lower(): placed[state] for state in _PLACED},
        "services": [
            ServiceCounts(service.name, service.replicas - service.completed, tables.running.get(service.number, 0))
            for service in services
        ],
    }
