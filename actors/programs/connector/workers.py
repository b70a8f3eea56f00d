"""Threads that are started when they are needed. `concurrent.futures` would take a megabyte more."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from queue import SimpleQueue
from threading import Semaphore, Thread


class Workers:
    """A pool with a limited number of threads."""

    def __init__(self, most: int) -> None:
        self._unstarted = Semaphore(most)
        self._idle = Semaphore(0)
        self._jobs: SimpleQueue[Callable[[], object]] = SimpleQueue()

    @property
    def waiting_jobs(self) -> int:
        return self._jobs.qsize()

    def run(self, job: Callable[[], object]) -> None:
        """Have a thread run a job, and return at once. The job waits if all threads are busy."""
        self._jobs.put(job)
        if not self._idle.acquire(blocking=False) and self._unstarted.acquire(blocking=False):
            Thread(target=self._work, daemon=True).start()

    def _work(self) -> None:
        while True:
            # A failed job must not end its thread. It is not logged, because the log is reserved for reports.
            with suppress(Exception):
                self._jobs.get()()
            self._idle.release()
