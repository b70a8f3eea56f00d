"""The messages about replicas on engines, between Agent, Host, Engine and its workers."""

from typing import Any, Literal, cast

import msgspec

from ..messages import EngineOutage, ImageStatus, Message, ServiceUsage, VolumeJob, VolumeJobStatus
from ..runtimes.interface import DesiredReplica, Kind, PullProgress
from ..standbys.driver import MemberOrder
from ..state.specs.service import HostPort, ServiceSpec
from ..state.values.commands import Ended, Listener, Notice
from ..state.values.like_compose import KeptSlot, RestingSlot
from ..state.values.records import ImageLookup
from ..state.values.registry_logins import RegistryLogin


def engine_actor(kind: Kind) -> str:
    """Return the name of the actor that runs replicas of this kind. There is one in each process, or an
    EngineSwitch."""
    return f"engine/{kind}"


class ImageAnswer(msgspec.Struct, frozen=True, kw_only=True):
    """The answer to the ImageLookup with this index for a service: the pinned name of the image, or why that could not
    be found out."""

    service: str
    index: int
    image: str = ""
    problem: str = ""


class RunReplicas(Message, frozen=True, kw_only=True, gc=False):
    """From an agent to the engine: everything that its node should run there, according to this version of its
    assignments.

    This is repeated, because no other actor remembers it. has_run: tasks that have run according to the log. If one
    of their replicas no longer exists, it was removed and must not be created again.
    """

    agent: str
    cluster: str
    node: str
    version: int
    wanted: tuple[DesiredReplica, ...]
    has_run: tuple[int, ...] = ()
    next: tuple[DesiredReplica, ...] = ()
    """One replica of each version that will run here soon, so that its image can be pulled in advance."""
    lookups: tuple[ImageLookup, ...] = ()
    kept_images: tuple[str, ...] = ()
    """Images that a rollback would need."""
    jobs: tuple[VolumeJob, ...] = ()
    kept_slots: tuple[KeptSlot, ...] = ()
    restarted_templates: tuple[tuple[str, tuple[int, ...]], ...] = ()
    ranks: tuple[tuple[str, str], ...] = ()
    open_ports: tuple[tuple[str, HostPort], ...] = ()
    withheld_ports: tuple[tuple[str, HostPort], ...] = ()
    resting_slots: tuple[RestingSlot, ...] = ()


class ReplicaStates(Message, frozen=True, kw_only=True, gc=False):
    """From the engine to an agent: the state of its node's replicas."""

    kind: Kind
    version: int
    states: tuple[tuple[int, int], ...]
    """The task and the state of every replica of the node, whether or not it should run. No other replicas exist."""
    ended: tuple[Ended, ...] = ()
    """Why assigned replicas have ended."""
    pins: tuple[tuple[str, int, str], ...] = ()
    """The service, the version and the image of each version whose image was not known."""
    newest: tuple[ImageAnswer, ...] = ()
    notices: tuple[Notice, ...] = ()
    """The notices about assigned replicas that have not ended."""
    hostnames: tuple[tuple[int, str], ...] = ()
    listeners: tuple[Listener, ...] = ()
    """For `hostnames` and `listeners`, see `Observe`."""
    images: tuple[ImageStatus, ...] = ()
    """The images of the versions that will run here soon."""
    lost: str = ""
    """Why the node's own engine does not respond, after so long that its replicas should be replaced."""
    outage: EngineOutage | None = None
    with_volumes: tuple[tuple[tuple[str, int], tuple[str, ...]], ...] = ()
    """The service and the version of each known image, with the paths of the volumes that it declares."""
    volumes: tuple[str, ...] | None = None
    """The names of all named volumes. None if they are not known yet."""
    jobs: tuple[VolumeJobStatus, ...] = ()
    visits: tuple[tuple[str, int], ...] = ()
    """See `AgentReport`."""


class MeasureReplicas(Message, frozen=True, kw_only=True, gc=False):
    """From an agent to the engine: measure the running replicas of its node. The answer is `ReplicasUse`."""

    agent: str
    cluster: str
    node: str
    round: int


class OrderReplicas(Message, frozen=True, kw_only=True, gc=False):
    """From an agent to the engine: the orders of `OrderMembers`."""

    cluster: str
    node: str
    orders: tuple[tuple[int, MemberOrder | None], ...]


class ReplicasUse(Message, frozen=True, kw_only=True, gc=False):
    """From the engine to an agent: the usage of its node's replicas, by service."""

    kind: Kind
    round: int
    services: tuple[ServiceUsage, ...]


class CheckAccess(Message, frozen=True, kw_only=True, gc=False):
    """From a front door to the `engine` of its own host: which services it will refuse. The answer is a `NodeAnswer`
    with `Runtime.refusals`."""

    ref: int
    reply_to: str
    engine: str
    services: tuple[tuple[str, ServiceSpec], ...]
    cluster: str = "0"
    stack: str = ""


class DescribeAccess(Message, frozen=True, kw_only=True, gc=False):
    """From a front door to the `engine` of its own host. The answer is a `NodeAnswer` with `Runtime.host_access`, or
    with the reason why that has failed."""

    ref: int
    reply_to: str
    engine: str


class CheckLogin(Message, frozen=True, kw_only=True, gc=False):
    """From a front door to the engine of its own host: does the registry accept this login? The answer is a
    `NodeAnswer` with the problem, which is usually empty."""

    ref: int
    reply_to: str
    login: RegistryLogin


class KnownLogins(Message, frozen=True, kw_only=True, gc=False):
    """From the front door to the engines of its own host: pull images with these logins."""

    logins: tuple[RegistryLogin, ...]


class NodesHere(Message, frozen=True, kw_only=True, gc=False):
    """From the host to the engine: all nodes of a cluster in this process. Replicas of its other nodes are stopped."""

    cluster: str
    nodes: tuple[str, ...]


Problem = Literal["", "away", "refused", "gone", "conflict"]


class CallRuntime(Message, frozen=True, kw_only=True, gc=False):
    """Call this method of the runtime: `start`, or `volumes.remove`."""

    ref: int
    method: str
    arguments: tuple[Any, ...] = ()


class CallResult[Value](Message, frozen=True, kw_only=True, gc=False):
    """The result or the error of a call. It also signals that `worker` is idle again."""

    ref: int
    worker: str
    value: Value = cast("Any", None)
    """None if there is a problem."""
    problem: Problem = ""
    reason: str = ""
    copying: str = ""
    """Why an image that cannot be pulled could not be copied from another host either. Empty if none has it."""


class PullControl(msgspec.Struct, eq=False):
    """Shared by an Engine and the worker of a pull, which cannot receive messages while it waits."""

    is_cancelled: bool = False


class PullReport(Message, frozen=True, kw_only=True, gc=False):
    """The progress of the pull with this `ref`."""

    ref: int
    progress: PullProgress
