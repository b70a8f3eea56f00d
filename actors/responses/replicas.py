"""Replicas, their tasks, and the commands that run in them."""

from typing import Literal, NotRequired, TypedDict

from .common import Metadata
from .services import PublishedPortView


class HeldGpus(TypedDict):
    """The devices of a task, numbered from 0 on its node, and the allocated thousandths of each."""

    devices: list[int]
    milli: int


class LastExit(TypedDict):
    """How a replica ended: the ID of the task, the exit code if it has run, and the reason with the last lines of its
    output."""

    id: int
    exit_code: int | None
    reason: str


class TaskView(TypedDict):
    """One attempt to run the replica of a slot."""

    id: int
    name: NotRequired[str]
    """The name of its replica: shop_web.1."""
    service: str
    slot: int
    node: str
    state: str
    """ASSIGNED, RUNNING, …: the fourteen states of SwarmKit. A task never returns to an earlier one."""
    desired: str
    version: int
    """The version of the service from which the task was created."""
    slots: int
    age_s: float
    """The time since the last change of the state."""
    is_unknown: NotRequired[bool]
    """Present if its node does not respond, so that `state` is only the last known one."""
    role: NotRequired[Literal["primary", "standby"]]
    """Only in a database with standbys."""
    gpus: NotRequired[HeldGpus]
    restarts: NotRequired[int]
    """How often the replicas of this slot have ended, as counted by the service's restart policy."""
    last_exit: NotRequired[LastExit]
    """How the previous replica of this slot ended, if there was one."""
    is_simulated: NotRequired[bool]
    runtime: NotRequired[Literal["container", "process"]]
    """This field and the following ones only exist if the replica is not simulated."""
    image: NotRequired[str | None]
    replica: NotRequired[str | None]
    """The engine's ID of the container or process."""
    address: NotRequired[str | None]
    """The address of the replica on its machine."""
    ports: NotRequired[list[dict[str, int]] | None]
    published_ports: NotRequired[list[PublishedPortView]]
    """The ports that Docker has bound for this container."""
    health: NotRequired[Literal["starting", "healthy", "unhealthy"] | None]
    """Only if the service has a health check."""
    health_problem: NotRequired[str | None]
    """The message of the last failed check."""
    paused_for: NotRequired[str]
    """The volume for whose backup it is paused."""
    engine_problem: NotRequired[str]
    """Present if its engine does not answer, so that these fields are only the last known ones."""
    uptime_s: NotRequired[float]
    """How long it has been running, according to its host."""
    start_s: NotRequired[float | None]
    """How long it needed to pass its health check and open its ports, if it has either, and its server saw it start."""
    usage: NotRequired[dict[str, float] | None]
    """The last measured `cpu_milli`, and `memory_mib` if the host can measure it."""
    exit_code: NotRequired[int | None]


class TaskList(TypedDict):
    """The tasks of a cluster or of a service."""

    metadata: Metadata
    results: list[TaskView]


ReplicaState = Literal[
    "waiting", "starting", "running", "unhealthy", "crashing", "restarting", "out-of-memory", "cannot-start",
    "stopping", "stopped", "exited", "completed", "scheduled", "suspended", "unknown",
]  # fmt: skip


class ReplicaEnd(TypedDict):
    """How a replica last ended by itself, with its present version."""

    state: ReplicaState
    count: int
    """How often it has ended, as counted by the restart policy."""
    age_s: float
    exit_code: int | None
    reason: str
    """What has happened, followed by the last lines of output."""


class ReplicaView(TypedDict):
    """A replica that should run, or has finished or was stopped."""

    name: str
    """As in logs: shop_web.1. During an update, the old and the new replica can have the same."""
    service: str
    slot: int
    version: int
    release: int | None
    """The release of its stack that last changed it. Without a stack, its version."""
    state: ReplicaState
    """A replica that will start again is `crashing` after an error, and `restarting` after exit code 0. One that will
    not is `exited` or `completed`."""
    age_s: float | None
    status: str
    """The state and its age in words: up 3 min (healthy)."""
    reason: NotRequired[str]
    last_end: NotRequired[ReplicaEnd]
    published_ports: NotRequired[list[PublishedPortView]]
    ports: NotRequired[list[str]]
    """The published ports as text: 0.0.0.0:8080->80/tcp (proxy)."""
    task: NotRequired[int]
    """Its current task, if it has one. The remaining fields are as in a task."""
    node: NotRequired[str]
    role: NotRequired[Literal["primary", "standby"]]
    is_simulated: NotRequired[bool]
    runtime: NotRequired[Literal["container", "process"]]
    address: NotRequired[str | None]
    health: NotRequired[Literal["starting", "healthy", "unhealthy"] | None]
    usage: NotRequired[dict[str, float] | None]


class ReplicaList(TypedDict):
    """The replicas of a cluster, a stack or a service."""

    metadata: Metadata
    results: list[ReplicaView]


class ChannelOpened(TypedDict):
    """A channel to a replica."""

    id: str


class ChannelPart(TypedDict):
    """Output of a command, or what a port has sent."""

    data: bytes
    is_error: bool
    """Whether it was written to standard error."""


class ChannelView(TypedDict):
    """What has happened in a channel."""

    output: list[ChannelPart]
    after: int | None
    """The position after this output, with which the next request continues. None if it was not asked for."""
    taken: int
    """How many bytes of input were taken in total. The next input begins there."""
    exit_code: int | None
    """The command's exit code, once it has ended and no more output follows."""
    problem: str
    """Why there is no exit code of the command, or where it is from."""
