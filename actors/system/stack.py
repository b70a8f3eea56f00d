"""A stack on which the handlers of one actor can wait in virtual time.

It is a thread, so thread-local data and reentrant locks work as in Pykka. It never runs beside the thread that has
called it: each blocks until the other hands control back.
"""

from __future__ import annotations

import linecache
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Lock, Thread, local
from time import process_time
from types import FrameType

from .errors import Interrupted

MAX_IDLE_S = 3.0
"""The real time after which a handler that neither returns nor computes is examined."""
_LIBRARIES = ("pykka.", "threading.", "queue.", "concurrent.futures.", f"{__package__}.")


class _ThisThread(local):
    stack: Stack | None = None


_thread = _ThisThread()


def current_stack() -> Stack | None:
    """Return the stack on which the caller runs, if any."""
    return _thread.stack


@contextmanager
def interruptible() -> Iterator[None]:
    """Run code of the program. If one of its waits is interrupted, so is this block, whatever the code catches."""
    try:
        yield
    finally:
        stack = _thread.stack
        if stack is not None and stack.interruption is not None:
            interruption, stack.interruption = stack.interruption, None
            raise interruption


class Stack(Thread):
    """Runs one function at a time, which can suspend itself."""

    def __init__(self, name: str) -> None:
        super().__init__(name=f"raftyard-{name}", daemon=True)
        self.interruption: Interrupted | None = None
        """What every wait raises, until the code of the program has been left."""
        self._work: Callable[[], object] | None = None
        self._error: BaseException | None = None
        self._is_over = False
        self._may_run, self._has_yielded = Lock(), Lock()
        self._may_run.acquire()
        self._has_yielded.acquire()

    # -- for the thread that runs the system

    def call(self, work: Callable[[], object] | None, on_idle: Callable[[], None]) -> BaseException | None:
        """Begin `work`, or continue the suspended work with None, until it ends or is suspended. Returns what it has
        raised. `on_idle` is called while it blocks in real time."""
        if self.ident is None:
            self.start()
        self._work = work
        self._may_run.release()
        used_s = process_time()
        while not self._has_yielded.acquire(timeout=MAX_IDLE_S):
            before_s, used_s = used_s, process_time()
            if used_s - before_s < MAX_IDLE_S / 50:
                on_idle()
        error, self._error = self._error, None
        return error

    def end(self) -> None:
        """End the thread, which has no work."""
        self._is_over = True
        if self.ident is not None:
            self._may_run.release()
            self.join()

    def abandon(self) -> None:
        """Let the thread end by itself, if its work ever does."""
        self._is_over, self.interruption = True, Interrupted(None)

    def current_line(self) -> str:
        """Return the line of source code that the thread is executing."""
        frame = self._frame()
        return "" if frame is None else linecache.getline(frame.f_code.co_filename, frame.f_lineno).strip()

    def describe_place(self) -> str:
        """Return the function, file and line that the program has reached."""
        frame = self._frame()
        while frame is not None and f"{frame.f_globals.get('__name__')}.".startswith(_LIBRARIES):
            frame = frame.f_back
        if frame is None:
            return "in a handler"
        return f"in {frame.f_code.co_name} at {Path(frame.f_code.co_filename).name}:{frame.f_lineno}"

    def _frame(self) -> FrameType | None:
        return sys._current_frames().get(self.ident or 0)

    # -- on the stack

    def suspend(self) -> None:
        """Hand control back, until the next `call`."""
        self._has_yielded.release()
        self._may_run.acquire()

    def run(self) -> None:
        _thread.stack = self
        self._may_run.acquire()
        while not self._is_over:
            self._do_work()
            if not self._is_over:
                self.suspend()

    def _do_work(self) -> None:
        work, self._work = self._work, None
        assert work is not None
        try:
            work()
        except BaseException as error:
            self._error = error
        self.interruption = None
