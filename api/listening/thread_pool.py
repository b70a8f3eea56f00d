"""The threads that process requests."""

import logging
from collections import deque
from threading import Lock, Thread

from raftyard.actors.real_time import monotonic

lazy from .connection import Channel

log = logging.getLogger(__name__)


class Pool:
    """A thread pool with the same interface as waitress's. It wakes the most recently used thread, whose data is still
    in the processor's caches."""

    def __init__(self) -> None:
        self._lock = Lock()
        self._waiting: deque[Channel] = deque()
        self._idle: list[Lock] = []
        """For each idle thread, the lock that it waits for."""
        self._threads: list[Thread] = []
        self._is_ending = False

    def start(self, count: int) -> None:
        self._threads = [Thread(target=self._run, name=f"raftyard-http-{i}", daemon=True) for i in range(count)]
        for thread in self._threads:
            thread.start()

    def add_task(self, task: Channel) -> None:
        """Process a request as soon as a thread is free."""
        with self._lock:
            self._waiting.append(task)
            if self._idle:
                self._idle.pop().release()

    def shutdown(self, timeout: float) -> None:
        """Complete the requests that are being processed, for at most `timeout` seconds, and cancel all others."""
        with self._lock:
            self._is_ending = True
            while self._idle:
                self._idle.pop().release()
        deadline = monotonic() + timeout
        for thread in self._threads:
            thread.join(max(0.0, deadline - monotonic()))
        while self._waiting:
            self._waiting.popleft().cancel()

    def _run(self) -> None:
        wakeup = Lock()
        wakeup.acquire()
        while (task := self._next(wakeup)) is not None:
            try:
                task.service()
            except BaseException:
                log.exception("a request failed")

    def _next(self, wakeup: Lock) -> Channel | None:
        """Wait for the next request and return it. Returns None when the pool shuts down."""
        while True:
            with self._lock:
                if self._is_ending:
                    return None
                if self._waiting:
                    return self._waiting.popleft()
                self._idle.append(wakeup)
            wakeup.acquire()
