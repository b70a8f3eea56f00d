"""PendingReads: the linearizable reads of a Member that wait for their answers."""

from collections import deque
from collections.abc import Callable

from ..raft.events import ReadFailed, ReadReady

ANSWER_SLICE = 4
"""The maximum number of reads that are answered in one turn, because handlers must not occupy a thread for long."""


class PendingReads:
    """The reads that are not answered yet. A read first waits for the core to confirm it, and then until its index has
    been applied."""

    def __init__(self) -> None:
        self.answers: dict[int, Callable[[str | None], None]] = {}
        self.ready: deque[ReadReady] = deque()
        """Confirmed, but not answered yet."""

    def add(self, ref: int, answer: Callable[[str | None], None]) -> None:
        """Register a read. `answer` receives None, or the reason why the read failed."""
        self.answers[ref] = answer

    def note(self, read: ReadReady | ReadFailed) -> None:
        """Record that the core has confirmed a read, or answer the read with the reason why it failed."""
        if isinstance(read, ReadReady):
            self.ready.append(read)
        elif (answer := self.answers.pop(read.ref, None)) is not None:
            answer(read.reason)

    def answer(self, applied: int) -> bool:
        """Answer some of the reads that only need the entries up to `applied`, and return whether more such reads are
        left. The number is limited because answers may be long, and one round trip confirms many reads."""
        ready = self.ready
        for _ in range(ANSWER_SLICE):
            if not ready or ready[0].index > applied:
                return False
            if (answer := self.answers.pop(ready.popleft().ref, None)) is not None:
                answer(None)
        return bool(ready) and ready[0].index <= applied
