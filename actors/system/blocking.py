"""Detects actors whose handlers block the shared threads of a `Live` system, and keeps the others running.

Ten times per second, a probe is queued like an idle actor. If no thread has taken it by the next check, and every
thread is still in the same handler, all threads are blocked. An additional thread is then started for some time, early
enough for the heartbeats of a leader, and the log names the class that should have its own thread.
"""

import logging
from collections.abc import Callable
from queue import Empty, SimpleQueue
from threading import Thread
from typing import Any

from ..real_time import monotonic

_logger = logging.getLogger("raftyard")

PROBE_NS = 100_000_000
HELPS_S = 10.0
"""How long an additional thread runs. If handlers still block after that, there will be another one."""
MOST_THREADS = 64


class _Probe:
    """Behaves like an actor without messages."""

    mailbox: tuple[Any, ...] = ()
    name = "probe"

    def __init__(self) -> None:
        self.is_taken = False
        self.gate = self

    def release(self) -> None:
        """Called after the turn."""
        self.is_taken = True


class BlockedThreads:
    """Watches the threads that take cells from `queue`. `work` is their loop."""

    def __init__(
        self, queue: SimpleQueue[Any], threads: list[Thread], work: Callable[[SimpleQueue[Any]], None]
    ) -> None:
        self.cells: dict[int, Any] = {}
        """The cell that each thread is processing, by thread ID. Each thread records its own, so that nobody has to
        read the stack of a running thread."""
        self._queue = queue
        self._threads = threads
        self._work = work
        self._probe: _Probe | None = None
        self._turns: list[tuple[Any, int]] = []
        """The cell of each thread at the last check, and its number of handled messages."""
        self._named: set[type] = set()  # only used for membership tests

    def has_idle_thread(self) -> bool:
        if not self._queue.empty():
            return False
        return any(thread.ident not in self.cells and thread.is_alive() for thread in self._threads)

    def look(self, *, is_stalled: bool = False) -> None:
        """Check for blocked threads, every PROBE_NS. If the whole process `is_stalled`, no handler is to blame."""
        if self.has_idle_thread():
            return  # A probe would only wake it.
        if self._probe is None or self._probe.is_taken:
            self._probe, self._turns = _Probe(), self._present_turns()
            self._queue.put(self._probe)
            return
        self._threads[:] = [thread for thread in self._threads if thread.is_alive()]
        before, self._turns = self._turns, self._present_turns()
        if self._turns != before or not all(cell for cell, _ in before):
            return  # The threads are busy, which is no reason to start another one.
        if not is_stalled:
            self._name_blocking([cell for cell, _ in before])
        if len(self._threads) < MOST_THREADS:
            name = f"raftyard-worker-{len(self._threads)}"
            helper = Thread(target=self._help, name=name, daemon=True)
            self._threads.append(helper)
            helper.start()

    def _help(self) -> None:
        """Process cells for some time, through a separate queue that ends with that time."""
        until_s = monotonic() + HELPS_S
        while (left_s := until_s - monotonic()) > 0:
            try:
                cell = self._queue.get(timeout=left_s)
            except Empty:
                return
            own: SimpleQueue[Any] = SimpleQueue()
            own.put(cell)
            own.put(None)
            self._work(own)
            if cell is None:
                return

    def _present_turns(self) -> list[tuple[Any, int]]:
        cells = [self.cells.get(thread.ident or 0) for thread in self._threads]
        return [(None, 0) if cell is None or type(cell) is _Probe else (cell, cell.handled) for cell in cells]

    def _name_blocking(self, cells: list[Any]) -> None:
        for cell in cells:
            if cell.cls not in self._named and not cell.cls.may_block:
                self._named.add(cell.cls)
                _logger.warning(
                    "a handler blocks a shared thread, and other actors wait; set dedicated_thread = True in its class "
                    "class=%s name=%s",
                    cell.cls.__name__,
                    cell.name,
                )
