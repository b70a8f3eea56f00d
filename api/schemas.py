"""Types of the JSON in requests and responses. Bodies are validated with them, and responses are described by them.

Types of bodies (`New…`, `Remove…`) reject unknown fields. Responses may contain more fields than their types.
"""

from typing import Annotated, Any, Literal

import msgspec

from raftyard.actors.units import DURATION_UNITS

from .request_line import RequestLine

Id = Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9][A-Za-z0-9_.-]{0,62}\Z")]
Host = Annotated[str, msgspec.Meta(pattern=r"^[A-Za-z0-9.\-]{1,253}\Z")]
Port = Annotated[int, msgspec.Meta(ge=1, le=65535)]
Count = Annotated[int, msgspec.Meta(ge=0)]
Capacity = Annotated[int, msgspec.Meta(ge=1, le=1_000_000_000)]
NodeCount = Annotated[int, msgspec.Meta(ge=1, le=5000)]


class NewNode(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A node to be added: `{"id": "custom0", "host": "localhost", "port": 8099, "capacity": 100, "spawn": true}`.

    The cluster chooses the value of fields that are None. `spawn: true` starts the node here, false is for nodes that
    run elsewhere.
    """

    id: Id | None = None
    host: Host | None = None
    port: Port | None = None
    capacity: Capacity | None = None
    labels: dict[str, str] = {}
    resources: dict[str, Count] = {}
    """Resources besides slots: cpu_milli, memory_mib, gpus, and custom resources by name."""
    gpu_model: Annotated[str, msgspec.Meta(max_length=100)] = ""
    """The model of all its GPUs."""
    spawn: bool = True


class NewPeer(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A new node whose address is in the path: `POST /nodes/localhost:8099` on a node's port. Can be omitted."""

    id: Id | None = None
    capacity: Capacity | None = None
    spawn: bool = True


class NewCluster(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A cluster to be created: `{"nodes": 3}`, or `{"nodes": [{"port": 8201}, …]}` to specify each node."""

    nodes: NodeCount | Annotated[tuple[NewNode, ...], msgspec.Meta(min_length=1, max_length=5000)]
    id: Id | None = None
    capacity: Capacity | None = None
    """The slots of each node that does not specify its own."""


class RemoveNode(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The node to remove: `{"host": "localhost", "port": 8001}`, or `{"id": "custom0"}`."""

    host: Host = "localhost"
    port: Port | None = None
    id: Id | None = None


class ClockOrder(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """Changes to simulated time. `now_ns` goes back to an earlier time, and `step` continues to the next event. Both
    pause."""

    speed: Annotated[float, msgspec.Meta(ge=0, le=1000)] | None = None
    """Simulated seconds per real second; 0 pauses."""
    step: bool = False
    now_ns: Annotated[int, msgspec.Meta(ge=0)] | None = None


class ClockView(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """Real (`live`) or simulated (`virtual`) time. The other fields only exist for simulated time."""

    clock: Literal["live", "virtual"]
    now_ns: int | None = None
    """Since the start, like the times of events."""
    speed: float | None = None
    seed: int | None = None


class LogLine(msgspec.Struct, kw_only=True):
    """A line of output of a replica."""

    time: str
    """In UTC: 2027-01-31T12:00:00.123456789Z."""
    name: str = ""
    """The name of the replica, as in `raftyard ps`: shop_web.1."""
    service: str
    slot: int
    task: int
    node: str
    version: int | None = None
    """The version of the service that the replica runs. Null if an older release of Raftyard has recorded the line."""
    stream: Literal["stdout", "stderr"]
    text: str


class LogMetadata(msgspec.Struct, kw_only=True):
    """The number of lines, and of the replicas that they come from. Simulated replicas have no output."""

    count: int
    replicas: int
    is_complete: bool = True
    """Whether nothing is missing, apart from the lines before a `tail` that the request has stated."""
    omitted: list[str] = []
    """If lines are missing: which, and why."""
    has_earlier: bool = False
    """Whether there are lines before the `tail`."""
    has_more: bool = False
    """With `pages=true`: whether another page follows."""


class LogList(msgspec.Struct, kw_only=True):
    """The output of replicas, ordered by time."""

    metadata: LogMetadata
    results: list[LogLine]


class RequestList(msgspec.Struct, kw_only=True):
    """Requests to domains, ordered by time."""

    metadata: LogMetadata
    results: list[RequestLine]


class CountView(msgspec.Struct, kw_only=True):
    """`{"count": 4}`"""

    count: int


class MajorityView(msgspec.Struct, kw_only=True):
    """`{"majority": 3}`"""

    majority: int


class DroppedEvents(msgspec.Struct, kw_only=True):
    """A gap from the first to the last missing `seq`. `to` is null if the server has restarted and counts from 1
    again."""

    first: int = msgspec.field(name="from")
    to: int | None


class EventMetadata(msgspec.Struct, kw_only=True):
    """The number of events here. Continue with `last_seq` as `since`."""

    count: int
    last_seq: int
    dropped: DroppedEvents | None
    started_at: str
    now_ns: int
    """The clock of the events' `t_ns`: the time from which it counts, and the current time."""


class EventView(msgspec.Struct, kw_only=True):
    """An event. `t_ns` is in nanoseconds since the start, and `cause` is the `seq` of the event that led to it."""

    seq: int
    t_ns: int
    kind: str
    data: dict[str, Any]
    cluster: str | None = None
    node: str | None = None
    term: int | None = None
    cause: int | None = None


class EventList(msgspec.Struct, kw_only=True):
    """Events, oldest first."""

    metadata: EventMetadata
    results: list[EventView]


DURATION = rf"^([0-9]{{1,9}}(\.[0-9]{{1,9}})?({DURATION_UNITS}))+\Z"
Duration = Annotated[str, msgspec.Meta(pattern=DURATION, examples=["20ms", "1.5s"])]
Share = Annotated[float, msgspec.Meta(ge=0, le=1)]


class CallerView(msgspec.Struct, kw_only=True):
    """The token of a request. The server's own one is called `admin`; `name` is empty if the server needs none."""

    name: str
    rights: list[str]


class Health(msgspec.Struct, kw_only=True):
    """`{"status": "ok"}`"""

    status: str
