"""Schedules the long work of actors on the shared threads of a `Live` system, one piece at a time across all actors.

Python handlers never run in parallel, so more threads would not finish sooner. Because all threads but one stay free,
short messages such as a leader's heartbeats do not wait behind long work.
"""

from collections import deque
from collections.abc import Callable
from threading import Lock

from ..real_time import monotonic
from .cell import Cell
from .context import Timer

PATIENCE_S = 1.0
"""After this time, the next piece no longer waits for the current one, whose handler may be blocked."""


class LongWork:
    """Pieces of work that wait. `fire` passes one to its actor."""

    def __init__(self, fire: Callable[[Timer], None]) -> None:
        self._fire = fire
        self._waiting: deque[Timer] = deque()
        self._current: Timer | None = None
        self._since_s = 0.0
        self._lock = Lock()

    def add(self, piece: Timer) -> None:
        """Queue a piece of work. Its actor gets it once the earlier pieces are done."""
        with self._lock:
            self._waiting.append(piece)
            if self._current is not None:
                return
            following = self._take_next()
        self._start(following)

    def ended(self, piece: Timer) -> None:
        """Begin the next piece after this one was handled or dropped, unless the next has already begun."""
        with self._lock:
            if piece is not self._current:
                return
            following = self._take_next()
        self._start(following)

    def actor_ended(self, cell: Cell) -> None:
        """Stop waiting for an incarnation whose messages were dropped."""
        current = self._current
        if current is not None and current.cell is cell:
            self.ended(current)

    def look(self) -> None:
        """Begin the next piece if the current handler seems blocked. Must be called from time to time."""
        current = self._current
        if current is not None and monotonic() - self._since_s > PATIENCE_S:
            self.ended(current)

    def _take_next(self) -> Timer | None:
        """Make the next piece the current one, skipping pieces whose actors have ended. The caller must hold the
        lock."""
        waiting = self._waiting
        while waiting and not waiting[0].is_due():
            waiting.popleft()
        self._current = waiting.popleft() if waiting else None
        self._since_s = monotonic()
        return self._current

    def _start(self, piece: Timer | None) -> None:
        if piece is not None:
            self._fire(piece)
