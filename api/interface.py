"""What HTTP needs from the actors: a Protocol to implement, and its arguments. Its errors are in errors.py.

The api package does not import any actor. `raftyard.server` connects the two: it implements `Clusters` with the actors
and passes it to `create_app`. Every method may be called from several threads at once, and blocks until it has the
answer. An answer is a plain dict that can be written as JSON, as declared in schemas.py; an error is a `Problem`.
Arguments have already been validated: bodies have the right type, a port is an int, and an address is canonical
(`localhost:8002`, see formats/addresses.py).

Programs implement `Clusters`, too, so its methods stay as they are. A new operation needs none: it goes through `ask`.
"""

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, Literal, NamedTuple, Protocol

from raftyard.actors.requests import DescribeLogs

from .errors import Problem
from .schemas import ClockView, NewCluster

ANSWER_S = 10.0

Answer = dict[str, Any]
"""A JSON object, which consists of str, int, float, bool, None, lists and dicts."""

View = Literal["stats", "state"]
"""How much of a cluster to return. `state` adds the last service call and the distribution of its replicas."""


class Page(NamedTuple):
    """A part of a long list: `limit` items, starting with the item number `offset`, counted from 0."""

    offset: int = 0
    limit: int = 100


class LogLines(NamedTuple):
    """A page of log output.

    `lines` are schemas.LogLine objects, ordered by time. `replicas` is the number of replicas that were queried.
    `after` maps each task to the time of its last line, from which another query can continue. `is_complete` is true if
    nothing was left out. The other fields are as in schemas.LogMetadata.
    """

    lines: list[Answer]
    replicas: int
    after: Mapping[int, int]
    is_complete: bool = True
    omitted: tuple[str, ...] = ()
    has_earlier: bool = False
    has_more: bool = False
    reading: str = ""
    """The name under which the next page is requested."""


class NodePort(NamedTuple):
    """The port that received a request: the tag with which `Server.open` opens a node's port."""

    cluster: str
    node: str
    """The node's canonical address, `localhost:8001`."""


class HostMetrics(NamedTuple):
    """What a host knows without asking others."""

    clusters: list[Answer]
    """The metrics of each cluster, as responses.ClusterMetrics."""
    disk: tuple[int, int] | None
    """The size of the data directory and the free space on its disk, in bytes. None if nothing is stored."""


class Event(Protocol):
    """An event. `line` is the whole event as one line of JSON, without a line break."""

    @property
    def seq(self) -> int:
        """Counted from 1, without gaps."""

    @property
    def kind(self) -> str:
        """`leader-elected`"""

    @property
    def cluster(self) -> str | None:
        """The ID of its cluster."""

    def line(self) -> bytes:
        """`{"cause":…,"cluster":…,"data":…,"kind":…,"node":…,"seq":…,"t_ns":…,"term":…}`"""


class EventLog(Protocol):
    """The events since the program started, except for the oldest ones. Can be used by any thread."""

    @property
    def last_seq(self) -> int:
        """The `seq` of the newest event, or 0 if there is none yet."""

    def since(self, seq: int = 0) -> Sequence[Event]:
        """The stored events after `seq`, oldest first."""

    def subscribe(self, callback: Callable[[Any], None]) -> Callable[[], None]:
        """Call `callback` on any thread for every new event. The returned function ends the subscription."""


class Clock(Protocol):
    """Simulated time that can be controlled. Can be used by any thread."""

    def show(self) -> ClockView:
        """The current time and its speed."""

    def set_speed(self, speed: float) -> None:
        """Set the number of simulated seconds per real second; 0 pauses."""

    def step(self) -> None:
        """Continue to the next event, or for a second if there is none, and pause."""

    def rewind(self, to_ns: int) -> None:
        """Return to an earlier time and pause. Later changes are undone."""


class Clusters(Protocol):
    """The requests that HTTP passes on.

    `cluster` is the ID of a cluster, and `node` is a node's address (`localhost:8001`) or ID (`node_0`). Unknown ones
    raise `NotFound`. Requests that need a leader raise `Unavailable` with `retry_after_s` if there is none.
    """

    def ask(self, cluster: str, message: Any, within_s: float = ANSWER_S) -> Any:
        """The cluster's answer to a message of operations.py, or a service call."""

    def clusters(self) -> list[Answer]:
        """All clusters, in the form that `cluster` returns with `stats`, ordered by ID."""

    def cluster(self, cluster: str, view: View, page: Page) -> Answer:
        """`{"id", "nodes", "connections", "services"}`, see ClusterView. `page` limits the list of nodes."""

    def create_cluster(self, request: NewCluster) -> Answer:
        """Create a cluster and return it like `cluster`. Raises `Conflict` if the ID is in use, and `PortInUse`."""

    def replace_cluster(self, cluster: str, request: NewCluster) -> Answer:
        """Remove the cluster with its services, and create a new one with the same ID from `request`."""

    def delete_cluster(self, cluster: str) -> Answer:
        """Stop the nodes, close their ports, and remove the cluster. Returns `{"status": "ok", "id": cluster}`."""

    def logs(self, cluster: str, query: DescribeLogs) -> LogLines:
        """The output of replicas. Raises `NotFound` if the service does not exist."""

    def logs_later(self, cluster: str, query: DescribeLogs, done: Callable[[LogLines | Problem], None]) -> None:
        """Request the output of replicas without waiting. `done` is called with it, on any thread, perhaps before this
        returns."""

    def metrics(self) -> HostMetrics:
        """What this host knows of all clusters, for monitoring."""

    def is_ready(self) -> bool:
        """Whether cluster 0 has a leader. Responds quickly and never raises."""

    def event_log(self, cluster: str | None) -> EventLog:
        """Return the event log, which all clusters share. `cluster` does not filter it, but `NotFound` is raised if
        that cluster does not exist."""

    def times(self) -> Answer:
        """`{"started_at", "now_ns"}`: the time from which the times of events are counted, and the current time."""

    def event_kinds(self) -> Collection[str]:
        """All kinds of events."""
