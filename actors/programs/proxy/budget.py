"""Limits the number of simultaneous clients. Further ones wait, without keeping the event loop busy.

A client needs two file descriptors, one for its own connection and one for the connection to its replica.
"""

import resource
from collections.abc import Callable

from .loop import Loop

_SPARE_FILES = 128
"""File descriptors for everything except clients: listeners, pipes, the log."""
_UNLIMITED = 1 << 20
_RETRY_S = 0.1


class Budget:
    """Counts the clients of all ports."""

    def __init__(self, loop: Loop, limit: int | None = None) -> None:
        self.clients = 0
        self.limit = limit or max(16, (_raised_file_limit() - _SPARE_FILES) // 2)
        self._loop = loop
        self._paused: list[Callable[[], None]] = []

    def has_room(self) -> bool:
        return self.clients < self.limit

    def pause(self, resume: Callable[[], None], reason: str = "the limit is reached") -> None:
        """Call `resume` when there may be room again. Until then, clients wait in the system's queue."""
        self._loop.say(f"new connections wait connections={self.clients} limit={self.limit}: {reason}")
        if not self._paused:
            self._loop.after(_RETRY_S, self._try_again)
        self._paused.append(resume)

    def _try_again(self) -> None:
        if not self.has_room():
            self._loop.after(_RETRY_S, self._try_again)
            return
        paused = self._paused
        self._paused = []
        for resume in paused:
            resume()


def _raised_file_limit() -> int:
    """Raise the limit of open files as far as the system allows, and return it."""
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    try:
        resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
        soft = hard
    except OSError, ValueError:
        pass  # The limit stays unchanged.
    return _UNLIMITED if soft == resource.RLIM_INFINITY else min(soft, _UNLIMITED)
