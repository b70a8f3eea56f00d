"""The history, usage, metrics, and the receivers of notifications."""

from typing import Any, TypedDict

from ..state.queries.metrics import ClusterCounts
from .common import Metadata
from .standbys import StandbysView
from .volumes import PoolView


class ServiceHistory(TypedDict):
    """The total usage of a service's replicas, for each sample. Null where nothing was measured."""

    cpu_milli: list[float | None]
    memory_mib: list[float | None]


class UsageHistoryView(TypedDict):
    """The usage over the last minutes or hours, as far as it is known."""

    ages_s: list[float]
    """How old each sample is. The newest one is last."""
    services: dict[str, ServiceHistory]


class TrafficView(TypedDict):
    """The requests to the domains of a service on all hosts, in each interval. The last one has not ended yet."""

    interval_s: int
    ages_s: list[int]
    """How long ago each interval began."""
    requests: list[int]
    errors: list[int]
    """Requests with a status of 500 or more."""
    p95_ms: list[int | None]
    """The time within which 95 % of the requests ended, rounded up."""
    omitted: list[str]
    """What is missing, and why."""


class PastEventView(TypedDict):
    """An event in the history. Texts in `data` are cut to their first line, and `nodes` replaces `runs`."""

    time_ms: int
    """The time of the event, in milliseconds since 1970."""
    kind: str
    node: str | None
    term: int | None
    data: dict[str, Any]


class HistoryMetadata(TypedDict):
    """The number of selected events, and how the selection was understood."""

    count: int
    is_complete: bool
    """False if no leader has answered, so that events may be missing."""
    since_ms: int
    machines: list[str]
    """The names of the selected host."""


class HistoryList(TypedDict):
    """Past events, newest first."""

    metadata: HistoryMetadata
    results: list[PastEventView]


class ReceiverView(TypedDict):
    """Somebody who is notified of problems."""

    name: str
    url: str
    """The URL, without the parts that could be secret."""
    waiting: int
    """The number of notifications that have not arrived yet."""
    problem: str
    """Why none has arrived for some time. Usually empty."""
    is_heartbeat: bool
    """Whether it is requested regularly while all is well, instead of being notified."""


class ReceiverList(TypedDict):
    """All receivers of notifications."""

    metadata: Metadata
    results: list[ReceiverView]


class MemberMetrics(TypedDict):
    """A node on this host, as it sees itself."""

    node: str
    role: str
    """`leader`, `follower`, `candidate`, `learner` or `worker`."""
    term: int
    commit_index: int
    applied_index: int
    has_leader: bool
    """Whether it has heard from a leader in the last seconds."""


class ReplicaMetrics(TypedDict):
    """What a container or process on this host used when it was last measured."""

    service: str
    slot: int
    cpu_milli: float
    memory_mib: float | None


class PortMetrics(TypedDict):
    """What has passed through a published TCP port of this host."""

    service: str
    port: int
    connections: int
    unserved: int
    """Clients that got no replica."""
    received: int
    sent: int
    """Bytes from clients, and to them."""
    answers: dict[str, int]
    """HTTP answers by class: `{"2xx": 7}`"""
    took: dict[str, int]
    """How many answers began within each number of seconds after the request: `{"0.1": 6, …, "+Inf": 7}`"""
    took_s: float
    """The total of these times."""


class ClusterMetrics(TypedDict):
    """What a host knows of a cluster without asking others."""

    id: str
    members: list[MemberMetrics]
    counts: ClusterCounts | None
    """None if no node here knows them: without a leader, or on a host that only runs replicas."""
    databases: dict[str, StandbysView]
    """The databases with standbys, by service. Empty unless the leader is on this host."""
    pools: dict[str, PoolView]
    """The pools of stacks with copies, by stack. Empty unless the leader is on this host."""
    replicas: list[ReplicaMetrics]
    ports: list[PortMetrics]
    exits: dict[str, tuple[int, int]]
    """For each service, how many of its replicas have ended successfully, and how many otherwise, since this host has
    started. Services without any are omitted."""
