"""Nodes, their links and their drains."""

from typing import Any, Literal, NotRequired, TypedDict

from .common import Metadata
from .hosts import HostHealth

Connections = dict[str, dict[str, int]]
"""`{from: {to: 0 or 1}}`"""


LinkRow = dict[str, int]
"""`{to: 0 or 1}`"""


class TransferView(TypedDict):
    """The new leader."""

    status: str
    leader: str


class PlatformFacts(TypedDict):
    """The platform of a node. Empty if it is unknown."""

    os: str
    arch: str


class GpuFacts(TypedDict):
    """The GPUs of a node: their model, and the allocated thousandths of each device."""

    model: str
    taken_milli: list[int]


class DrainedMember(TypedDict):
    """The replica of a database with standbys on a drained node. It stays there with its data."""

    service: str
    role: Literal["primary", "standby"]
    waiting: str
    """What has to happen before its machine can be rebooted. Empty if nothing does."""


class DrainFacts(TypedDict):
    """The settings and the progress of a drain."""

    max_parallel: int
    deadline_in_s: float | None
    replicas_left: int
    """The number of replicas that have not moved yet."""
    stays: list[str]
    """The services that stay until their data has been moved."""
    moves_volumes: bool
    """Whether their data is moved automatically."""
    databases: NotRequired[list[DrainedMember]]
    """The services among `stays` that have standbys."""
    taken_over: NotRequired[dict[str, str]]
    """The services among `stays` that need the networks or ports that Docker has there, each with the reason."""


class DrainReason(TypedDict):
    """Something that a drain waits for, that remains on its machine, or that matters for a reboot."""

    kind: str
    """New versions can add more."""
    names: list[str]
    """The services, nodes, zones or domains that it is about."""
    sentence: str
    reason: NotRequired[str]
    """Why no copy can take over, if a service with copies stays with its `data`."""


class NodeDrain(TypedDict):
    """The result of a drain for one node."""

    id: str
    hostname: NotRequired[str]
    state: Literal["in-progress", "succeeded", "failed"]
    progress: str
    """What it waits for, or why it has failed."""
    cause: NotRequired[str]
    """Why it has failed: `down`, `move-failed`, `cancelled` or `removed`. New versions can add more."""
    waiting: list[DrainReason]
    """Of the kinds `database`, `copies`, `replicas`, `successors`, `dns-records`, `dns-ttl` and `load-balancers`."""
    remaining: list[DrainReason]
    """After a success, of the kinds `data`, `primary`, `standby`, `neighbours` and `visitors`."""
    can_reboot: bool
    """Whether the drain has succeeded, and no service needs a replica that remains on the machine."""


class DrainView(TypedDict):
    """Whether the drain of nodes is in progress, has succeeded, or has failed."""

    state: Literal["in-progress", "succeeded", "failed"]
    is_final: bool
    message: str
    """Why it has failed, or what it is waiting for."""
    nodes: list[NodeDrain]
    warnings: list[DrainReason]
    """After a success, about rebooting all of these machines: `standbys` and `majority`."""


class NodeFacts(HostHealth):
    """The settings and resources of a node. Without a leader, only its ID is known."""

    id: str
    verdict: NotRequired[DrainView]
    """The result of the drain, only with `?wait` and if the node is being drained."""
    availability: NotRequired[str]
    """active, pause (no new replicas) or drain (its replicas move)."""
    status: NotRequired[str]
    labels: NotRequired[dict[str, str]]
    resources: NotRequired[dict[str, int]]
    taken: NotRequired[dict[str, int]]
    platform: NotRequired[PlatformFacts]
    runtimes: NotRequired[list[str]]
    """The runtimes that it supports besides simulated replicas."""
    gpus: NotRequired[GpuFacts]
    drain: NotRequired[DrainFacts]
    """Only while it drains."""
    usage: NotRequired[dict[str, float]]
    """The total usage of its replicas by metric, if they are measured."""
    log_index: NotRequired[int]


class LogEntry(TypedDict):
    """An entry of a node's log. Further fields depend on its type."""

    index: int
    term: int
    committed: NotRequired[bool]
    type: NotRequired[str]


class NodeMachine(TypedDict):
    """Where a node runs, in a cluster that other hosts can join."""

    host_id: NotRequired[str]
    hostname: NotRequired[str]
    """The name of its machine. Only known if it runs real replicas."""


class NodeDetail(NodeFacts, NodeMachine):
    """A node's own view, and what was agreed on for it."""

    host: str
    port: int | None
    state: str
    """LEADER, FOLLOWER, CANDIDATE, LEARNER or WORKER. UNREACHABLE or FAILED if the node does not answer: then only
    what was agreed on is known, and its term and indexes are 0."""
    capacity: int | None
    load: int
    data_age_s: int | None
    """For how many seconds the node may have missed decisions, which also affects its load. Null if it has not heard
    from any leader."""
    cluster: str
    term: int
    leader: str | None
    commit_index: int
    applied_index: int
    last_index: int
    majority: NotRequired[int]
    """The number of votes that elect a leader."""
    node_count: NotRequired[int]
    """The number of nodes in its cluster."""
    reason: NotRequired[str]
    """Why the node does not take part, or why it is down although it responds."""
    parent_node: NotRequired[str]
    """For nested clusters: the parent's node on which this one runs."""
    networks: NotRequired[list[str]]
    """The networks that span hosts, and exist on this node's host."""
    log: NotRequired[list[LogEntry]]
    loads: NotRequired[dict[str, dict[str, int]]]
    """The number of replicas by service call and node."""


class VoterList(TypedDict):
    """The voters of a cluster with their logs."""

    metadata: Metadata
    results: list[NodeDetail]


class NodeLoad(TypedDict):
    """A short description of a node, for clusters of thousands."""

    id: str
    address: str
    status: str
    votes: bool
    availability: str
    capacity: int
    load: int


class LoadList(TypedDict):
    """The nodes of a cluster, as agreed on."""

    metadata: Metadata
    results: list[NodeLoad]


class NodeView(NodeMachine):
    """A node from the perspective of its cluster."""

    id: NotRequired[str]
    address: str
    accessible: bool
    """Whether the node's actor responds to its cluster, even if its links are cut."""
    stats: dict[str, Any]
    """The node's own view, as in NodeDetail but without its log. Empty if it does not respond."""
    status: NotRequired[str | None]
    """ready or down, as agreed on. Null if this is unknown."""
    health: NotRequired[str]
    """degraded or broken, as agreed on. Missing while it is healthy."""
    votes: NotRequired[bool | None]
    """Whether it counts for the majority."""


class NodeList(TypedDict):
    """The nodes of a cluster."""

    metadata: Metadata
    results: list[NodeView]
