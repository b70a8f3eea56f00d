"""Runs work that may hang in a thread of its own, so that the list of containers only waits for a moment."""

from collections.abc import Callable
from queue import Empty, SimpleQueue
from threading import Lock, Thread


class DetachedCall:
    """Runs at most one call at a time in the background. Use it only for calls that are repeated anyway, because late
    errors are dropped."""

    def __init__(self, name: str, patience_s: float) -> None:
        self._name = f"raftyard-{name}"
        self._patience_s = patience_s
        self._running = Lock()
        self.is_behind = False
        """Whether the last call was late, or was left out because its predecessor had not ended."""

    def run(self, call: Callable[[], object]) -> None:
        """Make the call unless an earlier one is still in progress. Raises its error if it ends in time."""
        self.is_behind = True
        if not self._running.acquire(blocking=False):
            return
        errors: SimpleQueue[Exception | None] = SimpleQueue()
        try:
            Thread(target=self._call, args=(call, errors), name=self._name, daemon=True).start()
        except RuntimeError:  # The host has no threads left.
            self._call(call, errors)
        try:
            error = errors.get(timeout=self._patience_s)
        except Empty:
            return
        self.is_behind = False
        if error is not None:
            raise error

    def _call(self, call: Callable[[], object], errors: SimpleQueue[Exception | None]) -> None:
        failure = None
        try:
            call()
        except Exception as error:
            failure = error
        self._running.release()
        errors.put(failure)
