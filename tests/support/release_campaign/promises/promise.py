"""What all checkers have in common. They know what the operator did and was told, and what the hosts really have. They
import none of Raftyard's rules, and read none of its state."""

from ..changes import OperatorChange
from ..world import ShopWorld


class BrokenPromise(AssertionError):
    """`promise` is the name of the checker."""

    def __init__(self, promise: str, reason: str) -> None:
        super().__init__(f"{promise}: {reason}")
        self.promise = promise


class PromiseChecker:
    """Each method may raise BrokenPromise."""

    name = ""

    def __init__(self, world: ShopWorld) -> None:
        self.world = world

    def require(self, holds: object, reason: str) -> None:
        if not holds:
            raise BrokenPromise(self.name, reason)

    def note_change(self, change: OperatorChange) -> None:
        """A change has been accepted, and has had no effect yet."""

    def note_verdict(self, change: OperatorChange) -> None:
        """A change has its final verdict, or the operator has given up waiting for it."""

    def watch(self) -> None:
        """Check what must always hold."""

    def find_debt(self) -> str:
        """Say what has yet to happen, now that all changes and faults have ended. It gets a limited time."""
        return ""

    def note_rest(self) -> None:
        """No checker waits for anything."""


class OpenPlans:
    """The changes that may still have effects, because nothing has succeeded in their place."""

    def __init__(self) -> None:
        self.changes: list[OperatorChange] = []

    def close(self) -> None:
        """Forget what a successful release of the whole stack has superseded, and what has succeeded itself."""
        whole = [
            change for change in self.changes if change.has_succeeded and change.is_release and not change.subjects
        ]
        if whole:
            del self.changes[: self.changes.index(whole[-1])]
        # While one change is unfinished, it may hold up the effects of those after it.
        if all(change.has_succeeded for change in self.changes):
            self.changes.clear()
