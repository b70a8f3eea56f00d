"""The queue in which actors wait for one of the shared threads of a `Live` system."""

from __future__ import annotations

from _thread import LockType
from queue import Empty, SimpleQueue
from threading import Lock
from typing import Any


class RunQueue(SimpleQueue[Any]):
    """Wakes one thread per item: the one that worked last. Before Python 3.13, a thread that gets an item from a
    SimpleQueue also wakes the next one, which costs an idle server more than most handlers."""

    def __init__(self) -> None:
        self._idle: list[LockType] = []
        """The locks on which threads sleep. Single operations on a list are atomic."""

    def put(self, item: Any, block: bool = True, timeout: float | None = None) -> None:
        self.put_nowait(item)
        if self._idle:
            self._wake_thread()

    def get(self, block: bool = True, timeout: float | None = None) -> Any:
        """Wait for an item. Raises Empty after sleeping for `timeout` seconds without a break."""
        while True:
            try:
                return self.get_nowait()
            except Empty:
                if not block or not self._wait_for_item(timeout):
                    raise

    def _wait_for_item(self, timeout_s: float | None) -> bool:
        """Sleep, and return whether this thread was woken in time. Another one may still take the item first."""
        lock = Lock()
        lock.acquire()
        self._idle.append(lock)
        if not self.empty():  # Whoever added the item may not have seen the lock.
            self._wake_thread()
        if lock.acquire(timeout=-1 if timeout_s is None else timeout_s):
            return True
        try:
            self._idle.remove(lock)
        except ValueError:  # It was woken at the last moment.
            return True
        return False

    def _wake_thread(self) -> None:
        try:
            self._idle.pop().release()
        except IndexError:
            pass  # All threads are awake, and check the queue before they sleep.
