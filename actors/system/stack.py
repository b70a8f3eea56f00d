"""A stack on which the handlers of one actor can wait in virtual time.

It is a thread, so thread-local data and reentrant locks work as in Pykka. It never runs beside the thread that has
called it: each blocks until the other hands control back.
"""

import linecache
import re
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Lock, Thread, local
from time import process_time
from types import FrameType

from ..real_time import monotonic
from .errors import Interrupted

MAX_IDLE_S = 3.0
"""The real time after which a handler is examined if it has neither returned nor used the CPU."""
MAX_BLOCKED_S = 60.0
"""The real time after which a blocked handler is assumed never to return."""
CHECK_S = 0.1
_LOCK = re.compile(r"^with\b|\.(?:acquire|get)\(")
_SOCKET = re.compile(r"\.(?:recv|recvfrom|recv_into|_?accept)\(|\bselect\.select\(|_selector\.")
real_start, real_join = Thread.start, Thread.join
_LIBRARIES = ("pykka.", "threading.", "queue.", "concurrent.futures.", f"{__package__}.")


class _ThisThread(local):
    stack: Stack | None = None


_thread = _ThisThread()


def current_stack() -> Stack | None:
    """Return the stack on which the caller runs, if any."""
    return _thread.stack


@contextmanager
def interruptible() -> Iterator[None]:
    """Wrap a block of the program's code. If one of its waits is interrupted, the interruption is raised again at the
    end of the block, even if the code has caught it."""
    try:
        yield
    finally:
        stack = _thread.stack
        if stack is not None and stack.interruption is not None:
            interruption, stack.interruption = stack.interruption, None
            raise interruption


def is_at_lock(frame: FrameType | None) -> bool:
    """Check whether a blocked thread seems to wait for a lock or a SimpleQueue. The only evidence is its current line
    of source code."""
    return _LOCK.search(_read_line(frame)) is not None


def is_at_socket(frame: FrameType | None) -> bool:
    """Check whether a blocked thread seems to wait for a socket."""
    return _SOCKET.search(_read_line(frame)) is not None


def _read_line(frame: FrameType | None) -> str:
    return "" if frame is None else linecache.getline(frame.f_code.co_filename, frame.f_lineno or 0).strip()


class Blockage:
    """Measures in real time how long a thread keeps all others from running."""

    def __init__(self) -> None:
        self.restart()

    def restart(self) -> None:
        self._began_s = self._checked_s = monotonic()
        self._used_s = process_time()

    def is_idle(self) -> bool:
        """Check, once every MAX_IDLE_S, whether the process has hardly computed."""
        if monotonic() - self._checked_s < MAX_IDLE_S:
            return False
        before_s, self._used_s, self._checked_s = self._used_s, process_time(), monotonic()
        return self._used_s - before_s < MAX_IDLE_S / 50

    def is_too_long(self) -> bool:
        return monotonic() - self._began_s > MAX_BLOCKED_S


class Stack(Thread):
    """Runs one function at a time, which can suspend itself."""

    def __init__(self, name: str) -> None:
        super().__init__(name=f"raftyard-{name}", daemon=True)
        self.interruption: Interrupted | None = None
        """The exception that every wait raises until control has left the program's code."""
        self._work: Callable[[], object] | None = None
        self._error: BaseException | None = None
        self._is_over = False
        self._may_run, self._has_yielded = Lock(), Lock()
        self._may_run.acquire()
        self._has_yielded.acquire()

    # -- for the thread that runs the system

    def call(self, work: Callable[[], object] | None, may_leave: Callable[[Blockage], bool]) -> BaseException | None:
        """Begin `work`, or continue the suspended work with None, until it ends or is suspended. Returns what it has
        raised. While that takes long in real time, `may_leave` decides whether to stop waiting."""
        if self.ident is None:
            self.start()
        self._work = work
        self._may_run.release()
        blockage = None
        while not self._has_yielded.acquire(timeout=CHECK_S):
            blockage = blockage or Blockage()
            if may_leave(blockage):
                break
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

    def describe_place(self) -> str:
        """Return the function, file and line that the program has reached."""
        frame = self.find_frame()
        while frame is not None and f"{frame.f_globals.get('__name__')}.".startswith(_LIBRARIES):
            frame = frame.f_back
        if frame is None:
            return "in a handler"
        return f"in {frame.f_code.co_name} at {Path(frame.f_code.co_filename).name}:{frame.f_lineno}"

    def find_frame(self) -> FrameType | None:
        """Return the frame that the thread is executing."""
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


class ThreadStack(Stack):
    """Lets a thread of the program take turns. It uses that thread instead of its own, so the program finds the
    `current_thread` and `is_alive` that it expects. `prepare_end` is called before the system interrupts it."""

    def __init__(self, thread: Thread, prepare_end: Callable[[], None]) -> None:
        super().__init__(thread.name)
        self.thread, self.prepare_end = thread, prepare_end

    @property
    def ident(self) -> int | None:
        return self.thread.ident

    def serve(self, run: Callable[[], None]) -> None:
        """In the thread: wait for the first turn, and call its function."""
        _thread.stack = self
        self._may_run.acquire()
        try:
            with suppress(Interrupted):
                if self.interruption is None:
                    run()
        finally:
            _thread.stack = None
            self._has_yielded.release()

    def end(self) -> None:
        real_join(self.thread)
