"""Keeps a system running while its test is blocked in real time. The test may be waiting for something that only the
system can provide: a lock that an actor holds, or the answer of a server in a simulated thread."""

import _thread
import sys
from contextlib import suppress
from threading import Lock, get_ident
from types import FrameType

from ...crashes import record_crash
from ..errors import Deadlock
from ..stack import CHECK_S, Blockage, is_at_lock, is_at_socket
from .callers import find_innermost, is_debugged
lazy from ..waits import Waits

TURN_S = 0.01


class Watchdog:
    """Watches the thread that creates it."""

    def __init__(self, waits: Waits) -> None:
        self._waits = waits
        self._test = get_ident()
        self._may_end, self._has_ended = Lock(), Lock()
        self._may_end.acquire()
        self._has_ended.acquire()
        _thread.start_new_thread(self._watch, ())  # Unlike a Thread, this is invisible to tests that count threads.

    def end(self) -> None:
        self._may_end.release()
        self._has_ended.acquire(timeout=1)  # A forked process does not have the thread.

    def _watch(self) -> None:
        blockage, known, is_helping = Blockage(), None, False
        while not self._may_end.acquire(timeout=TURN_S if is_helping else CHECK_S):
            frame = sys._current_frames().get(self._test)
            place = find_innermost(frame), is_at_lock(frame), is_at_socket(frame), self._waits.runs
            if place != known or not self._waits.is_held_up or is_debugged(frame):
                blockage, known, is_helping = Blockage(), place, False
            elif is_helping or self._needs_help(frame, blockage):
                self._run_system(frame)
                known, is_helping = (*place[:3], place[3] + 1), True
        self._has_ended.release()

    def _needs_help(self, frame: FrameType | None, blockage: Blockage) -> bool:
        if find_innermost(frame) is None:
            return False
        may_have_server = self._waits.system.one_clock and is_at_socket(frame)
        return may_have_server or (blockage.is_idle() and is_at_lock(frame)) or blockage.is_too_long()

    def _run_system(self, frame: FrameType | None) -> None:
        if is_at_socket(frame):
            what = "a socket"
        elif is_at_lock(frame):
            what = "a lock or a queue"
        else:
            what = "something"
        message = f"the test waits for {what} that is not simulated; meanwhile, virtual time follows real time"
        self._waits.notices.warn(f"{message}, so the run cannot be replayed", frame)
        try:
            with suppress(Deadlock):  # It has been reported.
                self._waits.system.run(TURN_S)
        except Exception as error:  # With `raise_crashes`, this was meant for the test.
            record_crash("", error)
