"""Simulates the waits of the standard library in the threads that belong to a virtual system with Pykka actors.

Events, queues, semaphores, barriers and futures all wait in `Condition.wait`, and compute their deadlines with one of
two clocks. These and `time.sleep` are replaced while such a system is open. Other threads get the originals.
"""

from __future__ import annotations

import queue
import sys
import threading
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Any

from .forked import tell_if_forked
from .promise import Promise
from .stack import current_stack
from .waits import Awaited, Waits

_real_wait, _real_sleep, _real_clock = threading.Condition.wait, time.sleep, time.monotonic


class _OpenSystems:
    """The systems that simulate waits, each with the threads that have started Pykka actors in it."""

    def __init__(self) -> None:
        self.forked()
        tell_if_forked(self)

    def forked(self) -> None:
        """A forked process has none of their stacks."""
        self.lock = threading.Lock()
        # Replaced instead of changed, so that readers need no lock: a signal handler may wait, too.
        self.threads: dict[Waits, frozenset[threading.Thread]] = {}


_open = _OpenSystems()


def simulate_waits(waits: Waits) -> None:
    """From now on, the waits of this thread and of the system's stacks run the system."""
    with _open.lock:
        threads = _open.threads.get(waits, frozenset())
        _open.threads = _open.threads | {waits: threads if current_stack() else threads | {threading.current_thread()}}
        for owner, name, real, simulated in _REPLACEMENTS:
            if getattr(owner, name, None) is real:  # Otherwise, it is ours already, or the mock of a test.
                setattr(owner, name, simulated)


def stop_simulating(waits: Waits) -> None:
    """Forget a system, and restore the standard library after the last one."""
    with _open.lock:
        _open.threads = {other: threads for other, threads in _open.threads.items() if other is not waits}
        for owner, name, real, simulated in _REPLACEMENTS:
            if not _open.threads and getattr(owner, name, None) is simulated:
                setattr(owner, name, real)


def list_own_systems() -> list[Waits]:
    """Return the open systems to which this thread belongs, oldest first."""
    return [w for w, threads in _open.threads.items() if w.is_on_stack or threading.current_thread() in threads]


def find_simulation() -> Waits | None:
    """Return the system in which this thread can wait. Our own actors and observers cannot."""
    systems = list_own_systems()
    if not systems or any(waits.is_inside and not waits.is_on_stack for waits in systems):
        return None
    return systems[-1]


def wait_for_notification(condition: Any, timeout_s: float | None, waits: Waits, awaited: Awaited) -> bool:
    """Do what `Condition.wait` does, in virtual time."""
    if not condition._is_owned():
        raise RuntimeError("cannot wait on un-acquired lock")
    waiter = _Waiter()
    condition._waiters.append(waiter)
    state = condition._release_save()
    try:
        for other in list_own_systems()[:-1]:
            other.system.run_until(lambda: waiter.kept, 0.0)
        return waits.wait(waiter, timeout_s, awaited)
    finally:
        condition._acquire_restore(state)
        with suppress(ValueError):  # `notify` has removed it
            condition._waiters.remove(waiter)


class _Waiter(Promise[None]):
    """Takes the place of the lock that `Condition.notify` releases."""

    def release(self) -> None:
        self.keep()


def _wait(self: threading.Condition, timeout: float | None = None) -> bool:
    waits = find_simulation()
    if waits is None or _is_starting_thread():
        return _real_wait(self, timeout)
    return wait_for_notification(self, timeout, waits, Awaited.CONDITION)


def _is_starting_thread() -> bool:
    """`Thread.start` waits for an event. If others ran meanwhile, real time would decide their order."""
    caller = sys._getframe(2).f_back
    return caller is not None and caller.f_code.co_name == "start" and caller.f_globals is vars(threading)


def _read_clock() -> float:
    waits = find_simulation()
    return _real_clock() if waits is None else waits.system.now_ns / 1e9


class _Sleep:
    """Not a function, which would become a method where a class keeps `time.sleep` as an attribute."""

    def __call__(self, seconds: float, /) -> None:
        waits = find_simulation()
        if waits is None or not seconds >= 0:
            _real_sleep(seconds)
            return
        end_s = _real_clock() + seconds
        waits.wait(Promise(), seconds, Awaited.SLEEP)
        if not waits.is_on_stack:  # A test may be waiting for another process.
            _real_sleep(max(0.0, end_s - _real_clock()))


_REPLACEMENTS: tuple[tuple[object, str, Callable[..., Any], Callable[..., Any]], ...] = (
    (threading.Condition, "wait", _real_wait, _wait),
    (threading, "_time", _real_clock, _read_clock),
    (queue, "time", _real_clock, _read_clock),
    (time, "sleep", _real_sleep, _Sleep()),
)
