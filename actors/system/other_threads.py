"""Keeps virtual time from running away from real threads, which may be about to end a wait."""

import threading
from collections.abc import Sequence
from time import sleep

from ..real_time import monotonic_ns
from .stack import Stack

POLL_NS = 1_000_000
MAX_PATIENCE_NS = 2_000_000_000
"""How long a system waits without result for threads that were started before it. Most such threads are unrelated to
the program."""


def sleep_briefly() -> None:
    """Let other threads run, in real time."""
    sleep(POLL_NS / 1e9)


class OtherThreads:
    """The threads beside the one that runs a system."""

    def __init__(self, older: Sequence[threading.Thread], *, one_clock: bool) -> None:
        self._older = older
        self._one_clock = one_clock
        self.simulated: set[threading.Thread] = set()
        """The program's threads that take turns with the actors."""
        self._patience_ns = MAX_PATIENCE_NS
        self._now_ns = self._waited_ns = 0

    def list_new(self) -> list[threading.Thread]:
        """List the real threads that were started after the system."""
        return [thread for thread in self._list_real() if thread not in self._older]

    def _list_real(self) -> list[threading.Thread]:
        return [thread for thread in _list_others() if thread not in self.simulated]

    def note_activity(self) -> None:
        """A thread has ended a wait, so waiting for it was not in vain."""
        self._patience_ns = MAX_PATIENCE_NS

    def hold_clock(self, now_ns: int, due_ns: int | None, *, with_older: bool) -> bool:
        """Wait for a moment, unless the time until `due_ns` has really passed, or there is no thread to wait for.
        Returns whether it has waited."""
        if now_ns != self._now_ns:
            self._now_ns, self._waited_ns = now_ns, 0
        if due_ns is not None and now_ns + self._waited_ns >= due_ns:
            return False
        # On one clock, an idle server must not make an hour take an hour.
        is_awaited = not (self._one_clock and due_ns is not None) and bool(self.list_new())
        if not (is_awaited or (with_older and self._patience_ns > 0 and self._list_real())):
            return False
        began_ns = monotonic_ns()
        sleep_briefly()
        slept_ns = monotonic_ns() - began_ns
        self._waited_ns += slept_ns
        if not is_awaited:
            self._patience_ns -= slept_ns
        return True


def _list_others() -> list[threading.Thread]:
    """List the other threads. Threads that Python has not started, such as pytest-xdist's, are left out, because they
    seem to live forever."""
    this = threading.current_thread()
    return [t for t in threading.enumerate() if t is not this and not isinstance(t, Stack | threading._DummyThread)]
