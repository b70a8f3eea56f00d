"""Whole clusters, with their settings and backups."""

from typing import Any, NotRequired, TypedDict

from .common import Metadata
from .nodes import Connections, NodeView
from .services import CallView, MetricUsage, NestedView
from .standbys import StandbysView


class SettingsView(TypedDict):
    """Cluster-wide settings."""

    preemption: bool
    """Whether waiting services can displace others whose priority is lower by ten or more."""
    replace_after_s: NotRequired[float]
    """How long the cluster waits for a silent node before it replaces that node's replicas. Omitted unless it was
    set."""
    log_index: NotRequired[int]


class StateCopy(TypedDict):
    """A part of a copy of the state, which contains all secrets in plain text."""

    version: int
    """The last log entry that it contains."""
    term: int
    size: int
    """The total size of the copy in bytes."""
    data: bytes


class ClusterBackupView(TypedDict):
    """The scheduled backups of the state and settings of all clusters."""

    to: str
    """The restic repository."""
    schedule: str
    """In UTC."""
    variables: list[str]
    """The names of the credentials that the repository needs besides its password."""
    local_images: list[str]
    """The pinned images that may be in no registry. No backup contains images."""
    id: str
    """The latest backup."""
    time: str
    problem: str
    """Why the last attempt has failed."""


class ParentView(TypedDict):
    """The service whose replicas are the nodes of a nested cluster."""

    cluster: str
    service: str


class UpdateState(TypedDict):
    """The state of a rolling update."""

    state: str


class ServiceLoad(TypedDict):
    """A service, where it runs, and the last service call that changed it, if there was one."""

    name: str
    replicas: int
    placed: int
    running: int
    pending: int
    load_distribution: dict[str, int]
    description: NotRequired[str]
    """This field and the following ones do not exist while the service's first call waits."""
    mode: NotRequired[str]
    runtime: NotRequired[str]
    """What its next replicas are: `simulated`, `container` or `process`."""
    version: NotRequired[int]
    slots_per_replica: NotRequired[int]
    completed: NotRequired[int]
    given_up: NotRequired[int]
    reason: NotRequired[str]
    """Why replicas wait, or are not running yet."""
    restarts: NotRequired[int]
    """How often its replicas were restarted, as counted by the restart policy."""
    update: NotRequired[UpdateState]
    usage: NotRequired[dict[str, MetricUsage]]
    """By metric, if the replicas are measured."""
    standbys: NotRequired[StandbysView]
    stack: NotRequired[str]
    cluster: NotRequired[NestedView]
    service_id: NotRequired[str]
    """This field and the following ones come from the service call, as in CallView."""
    status: NotRequired[str]
    log_index: NotRequired[int | None]


class LeaderClaim(TypedDict):
    """A node that was elected leader. `since` is in seconds since the cluster started, and several can be `current` if
    links are cut."""

    address: str | None
    term: int
    since: float
    current: bool


class Leftover(TypedDict):
    """The replicas that one engine has of a service whose cluster no longer exists."""

    cluster: str
    service: str
    replicas: int


class RemovedLeftovers(TypedDict):
    """The replicas that were removed because their clusters no longer exist."""

    removed: list[Leftover]


class ClusterView(TypedDict):
    """A cluster, its nodes, its links and its services."""

    id: str
    nodes: list[NodeView]
    connections: Connections
    services: list[ServiceLoad]
    leader: str | None
    """The address of the leader."""
    leader_claims: list[LeaderClaim]
    node_count: int
    """The number of all nodes. `nodes` contains a page of them."""
    is_simulated: NotRequired[bool]
    """Whether replicas are simulated because no node has a runtime."""
    data_age_s: NotRequired[int | None]
    """For how many seconds the node that `services` come from may have missed decisions."""
    parent: NotRequired[ParentView]
    """Only for nested clusters."""
    removed_services: NotRequired[list[str] | None]
    """Only in the answer to PUT: the services of the cluster that was replaced. Null if it could not be asked."""
    state: NotRequired[str]
    """FAILED if its files prevent it from starting. It then has no nodes, and only DELETE and PUT are supported.
    STARTING in the list of clusters while the cluster starts."""
    reason: NotRequired[str]
    hint: NotRequired[str]
    """How to fix it."""
    started_at: NotRequired[str]
    """When the program started, in UTC: 2027-01-31T12:00:00.123456Z. Events count their `t_ns` from then."""
    now_ns: NotRequired[int]
    """The current time on the same clock."""
    last_seq: NotRequired[int]
    """The response includes the effect of all events up to this one. Continue with ?since= from here."""


class PendingView(TypedDict):
    """A service with waiting replicas."""

    service: str
    replicas: int
    reason: str


class ClusterDetail(ClusterView):
    """A cluster with its last service call, the waiting calls, the load of each node, and totals."""

    last_call: CallView | None
    calls_waiting: list[CallView]
    load_distribution: dict[str, int]
    pending: list[PendingView]
    statistics: dict[str, Any]


class ClusterList(TypedDict):
    """All clusters."""

    metadata: Metadata
    results: list[ClusterView]
