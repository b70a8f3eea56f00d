"""The requests of clients and the answers, which checkers evaluate from an external perspective."""

from threading import Lock
from typing import Any

import msgspec


class Operation(msgspec.Struct, frozen=True, kw_only=True):
    """A request of one client about one key. `end` None: there was no answer, so `result` is meaningless."""

    client: str
    key: str
    kind: str
    argument: Any = None
    result: Any = None
    start: float
    end: float | None = None

    def __str__(self) -> str:
        asked = f"{self.kind} {self.key}" + ("" if self.argument is None else f" {self.argument!r}")
        heard = "?" if self.end is None else repr(self.result)
        until = "" if self.end is None else f"{self.end:g}"
        return f"[{self.start:g} .. {until}] {self.client}: {asked} -> {heard}"


class History:
    """All requests of a run, in the order of their answers."""

    def __init__(self) -> None:
        self.operations: list[Operation] = []
        """Reads and writes. Reads without an answer contain no information and are omitted."""
        self.accepted: dict[str, Any] = {}
        """Accepted service calls with their bodies, by ID."""
        self.executed: dict[str, None] = {}
        """Calls that were reported as executed."""
        self.open_calls = 0
        """Calls without an answer, which may have been executed with unknown IDs."""
        self._changes: list[tuple[str, float]] = []
        self._last = -1.0
        # On the live clock, answers arrive on separate threads.
        self._lock = Lock()

    def note(self, operation: Operation) -> int:
        """Add an operation, and return its position for `settle`."""
        with self._lock:
            self.operations.append(operation)
            return len(self.operations) - 1

    def settle(self, at: int, end: float) -> None:
        """Record the answer for the operation at this position."""
        self.operations[at] = msgspec.structs.replace(self.operations[at], end=end)

    def note_change(self, name: str, now: float) -> None:
        """Record that something other than a write may change a service, a stack, or without a name, any service."""
        self._changes.append((name, self.moment(now)))

    def list_comparable(self) -> list[Operation]:
        """List all writes, and the reads whose results they have to explain."""
        return [operation for operation in self.operations if not self._may_see_change(operation)]

    def _may_see_change(self, read: Operation) -> bool:
        """Check whether an operation is a read that follows another change, with no confirmed write between them."""
        if read.kind != "get" or read.end is None:
            return False
        own = [at for name, at in self._changes if not name or f"{read.key}_".startswith(f"{name}_")]
        changed_at = max([at for at in own if at < read.end], default=None)
        if changed_at is None:
            return False
        writes = (write for write in self.operations if (write.kind, write.key) == ("put", read.key))
        return not any(write.end is not None and changed_at < write.start < write.end < read.start for write in writes)

    def call_made(self) -> None:
        with self._lock:
            self.open_calls += 1

    def call_answered(self, call: str, body: Any, *, executed: bool) -> None:
        """Record that a call was accepted with this ID. The lock ensures that a call always counts as either open or
        accepted."""
        with self._lock:
            self.accepted[call] = body
            if executed:
                self.executed[call] = None
            self.open_calls -= 1

    def moment(self, now: float) -> float:
        """Return a timestamp in seconds that is always later than the previous one. Virtual time may not advance
        between two calls, even though one ended before the other started."""
        with self._lock:
            self._last = max(now, self._last + 1e-9)
            return self._last
