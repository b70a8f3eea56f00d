"""The base class of checkers, which observe a run and raise PromiseBroken if their property is violated."""

from typing import Any, ClassVar

from ...node import Node
from ...raft.core import Raft
from ...raft.events import Ready
from ...system import Event
from ..histories import History
from ..inside import Inside


class PromiseBroken(AssertionError):
    """A property was violated. `promise` is its name, and `reason` what was observed."""

    def __init__(self, promise: str, reason: str) -> None:
        super().__init__(f"{promise}: {reason}")
        self.promise = promise
        self.reason = reason


class Checker:
    """A property of a cluster. Subclasses override the methods for what they need to observe.

    On the live clock, only `stepped` (for one member at a time), `happened` and `ended` are called, and only for
    checkers that are `for_live_too`.
    """

    name: ClassVar[str]
    promise: ClassVar[str]
    """A description in one sentence."""
    for_live_too: ClassVar[bool] = False
    from_outside_too: ClassVar[bool] = False
    """Whether the checker only needs events and histories."""
    of_all_clusters: ClassVar[bool] = False
    """Whether one checker observes all clusters. Otherwise, there is one for each."""

    def __init__(self, inside: Inside, history: History) -> None:
        self.inside = inside
        self.history = history
        self._applied = 0

    def stepped(self, core: Raft, event: Any, ready: Ready) -> None:
        """A member's core has processed an event. The result has not been carried out yet."""

    def looked(self, node: Node) -> None:
        """A node has applied entries, and nothing else has happened since."""

    def passed(self, t_ns: int) -> None:
        """Time has passed. Called a few times per second."""

    def happened(self, event: Event) -> None:
        """An event was added to the event log."""

    def ended(self) -> None:
        """The scenario has ended, or a nested cluster has ended before it."""

    def why_impossible(self) -> str | None:
        """Say why this cluster could not have violated the property whatever happened, and what to do. Such a scenario
        fails."""
        return None

    def why_unexercised(self) -> str | None:
        """Say why the steps gave the property no occasion to be violated. This is reported with the result."""
        return None

    def is_new(self, node: Node) -> bool:
        """Check whether this node has applied more entries than any node before. Raft guarantees that the other nodes
        reach the same state, so they need no check."""
        before, self._applied = self._applied, max(self._applied, node.applied)
        return node.applied > before

    def broken(self, reason: str) -> PromiseBroken:
        """The exception to raise."""
        return PromiseBroken(self.name, reason)

    def demand(self, holds: bool, reason: str) -> None:
        """Raises PromiseBroken unless the condition is true."""
        if not holds:
            raise self.broken(reason)


class ReplicaChecker(Checker):
    """The base class for properties of replicas. Such a property is only exercised if a replica was placed."""

    _has_seen_replicas = False

    def happened(self, event: Event) -> None:
        self._has_seen_replicas |= event.kind == "tasks-placed"

    def why_unexercised(self) -> str | None:
        return None if self._has_seen_replicas else "no replica was placed"
