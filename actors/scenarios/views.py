"""What conditions see of a cluster, on either clock: nodes, services, links, the leader, and events.

The protocols define the vocabulary. `inside.py` implements them by reading the actors (virtual clock), and
`picture.py` from the answers of the front door (live clock).
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Protocol


class NodeView(Protocol):
    """A node as it sees itself. A node that is down has the role `down`, term 0 and no leader."""

    name: str
    role: str
    """leader, follower, candidate, learner, worker or down."""
    term: int
    leader: str | None
    """The name of the leader that it follows."""
    commit: int
    applied: int
    last: int
    load: int
    capacity: int


class ServiceView(Protocol):
    """A service according to the leader or, without one, to the most up-to-date node."""

    name: str
    replicas: int
    """The desired number of replicas."""
    placed: int
    """The number of replicas that are assigned to available nodes."""
    running: int
    """The number of placed replicas that have started, and whose node or container has not crashed since."""
    pending: int
    completed: int
    """The number of replicas that have finished successfully, such as the successful runs of a job."""
    given_up: int
    """The number of replicas that have ended and will not restart, according to the restart policy."""
    mode: str
    """replicated, global, replicated-job, global-job or cron. Empty if the service does not exist."""
    version: int
    update: str
    """The state of its last update: updating, paused, completed, rollback_started, ... Empty without one."""
    on: dict[str, int]
    """The number of replicas by node."""
    usage: dict[str, float]
    """The mean usage of a replica by metric, as last reported to the leader."""


@dataclass(eq=False)
class LinkView:
    """One direction between two nodes."""

    source: str
    target: str
    cut: bool


class StatusView(Protocol):
    """What `raftyard status` says."""

    level: str
    """ok, changing, warning or error."""
    headline: str
    problems: tuple[str, ...]
    """The kinds of all problems, the worst first."""


class View(Protocol):
    """The current state of the whole cluster."""

    @property
    def now(self) -> float:
        """Seconds since the scenario started."""

    @property
    def leader(self) -> str | None:
        """The name of the leader, according to the front door."""

    @property
    def nodes(self) -> Sequence[NodeView]: ...
    @property
    def services(self) -> Sequence[ServiceView]: ...
    @property
    def links(self) -> Sequence[LinkView]: ...
    def node(self, name: str) -> NodeView: ...
    def service(self, name: str) -> ServiceView:
        """Return the service with this name. A service that does not exist is shown with no replicas."""

    def happened(self, kind: str) -> int:
        """The number of events of this kind so far."""

    def is_cut(self, source: str, target: str) -> bool: ...


def make_repr(protocol: type) -> Callable[..., str]:
    """Make a `__repr__` that shows the fields of NodeView or ServiceView."""

    def show_fields(view: object) -> str:
        fields = [f"{name}={getattr(view, name)!r}" for name in protocol.__annotations__]
        return f"{protocol.__name__}({', '.join(fields)})"

    return show_fields


def summarize_view(view: View) -> str:
    """Describe a cluster in one line, with the roles of its nodes and the running replicas of its services."""
    roles = {node.name: node.role for node in view.nodes}
    replicas = {service.name: f"{service.running}/{service.replicas}" for service in view.services}
    return f"View(now={view.now:.3f}, leader={view.leader!r}, nodes={roles}, services={replicas})"
