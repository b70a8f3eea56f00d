"""PendingReads: the linearizable reads of a Member that wait for their answers."""

from __future__ import annotations

from collections.abc import Callable

from ..raft.events import ReadFailed, ReadReady

ANSWER_SLICE = 4
"""Handlers must not occupy a thread for long. This many reads are answered in one turn."""


class PendingReads:
    """A read first waits for the core to confirm it, and then until its index has been applied."""

    def __init__(self) -> None:
        self._answers: dict[int, Callable[[str | None], None]] = {}
        self.ready: list[ReadReady] = []
        """Confirmed, but not answered yet."""

    def add(self, ref: int, answer: Callable[[str | None], None]) -> None:
        """Register a read. `answer` receives None, or the reason why the read failed."""
        self._answers[ref] = answer

    def note(self, read: ReadReady | ReadFailed) -> None:
        """The core has confirmed a read, or given it up."""
        if isinstance(read, ReadReady):
            self.ready.append(read)
        elif (answer := self._answers.pop(read.ref, None)) is not None:
            answer(read.reason)

    def answer(self, applied: int) -> bool:
        """Answer some of the reads that need no more than the entries up to `applied`. Returns whether others are left:
        answers may be long, and one round trip confirms many."""
        waiting, self.ready = self.ready, []
        answered = 0
        for read in waiting:
            if read.index > applied or answered >= ANSWER_SLICE:
                self.ready.append(read)
                continue
            answer = self._answers.pop(read.ref, None)
            if answer is not None:
                answered += 1
                answer(None)
        return any(read.index <= applied for read in self.ready)
