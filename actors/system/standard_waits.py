"""Simulates the waits of the standard library in the threads that belong to a virtual system with Pykka actors.

Events, queues, semaphores, barriers and futures all wait in `Condition.wait`, and compute their deadlines with one of
two clocks. These and `time.sleep` are replaced while such a system is open. Other threads get the originals.
"""

import queue
import sys
import threading
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from types import FrameType, ModuleType
from typing import Any, NamedTuple

from ..real_time import find_real, monotonic
from .forked import tell_if_forked
from .one_clock.callers import find_caller
from .promise import Promise
from .stack import current_stack
from .waits import Awaited, Waits

_real_wait, _real_sleep = threading.Condition.wait, time.sleep
_real_clock: Callable[[], float] = find_real(time, "monotonic")


class Replacement(NamedTuple):
    """An attribute of a module or a class, with its two values."""

    owner: object
    name: str
    real: Any
    simulated: Any


class _OpenSystems:
    """The systems that simulate waits, each with the threads that have started Pykka actors in it."""

    def __init__(self) -> None:
        self.replaced: list[Replacement] = []
        self.forked()
        tell_if_forked(self)

    def forked(self) -> None:
        """Forget all systems, because a forked process has none of their stacks."""
        self.lock = threading.Lock()
        # Replaced instead of changed, so that readers need no lock: a signal handler may wait, too.
        self.threads: dict[Waits, frozenset[threading.Thread]] = {}


_open = _OpenSystems()


def open_simulation(waits: Waits, replacements: Iterable[Replacement]) -> None:
    """Replace the waits of the standard library, and these other parts of it."""
    with _open.lock:
        _open.threads = _open.threads | {waits: _open.threads.get(waits, frozenset())}
        for replacement in (*_WAITS, *replacements):
            owner, name, real, simulated = replacement
            if getattr(owner, name, None) is real:  # Otherwise, it is ours already, or the mock of a test.
                setattr(owner, name, simulated)
                _open.replaced.append(replacement)


def simulate_waits(waits: Waits) -> None:
    """From now on, the waits of this thread run the system."""
    open_simulation(waits, ())
    if current_stack() is None:
        with _open.lock:
            _open.threads = _open.threads | {waits: _open.threads[waits] | {threading.current_thread()}}


def stop_simulating(waits: Waits) -> None:
    """Forget a system, and restore the standard library after the last one."""
    with _open.lock:
        _open.threads = {other: threads for other, threads in _open.threads.items() if other is not waits}
        while _open.replaced and not _open.threads:
            owner, name, real, simulated = _open.replaced.pop()
            if getattr(owner, name, None) is simulated:
                setattr(owner, name, real)


@contextmanager
def real_library() -> Iterator[None]:
    """Undo all replacements within this block."""
    undone = [entry for entry in _open.replaced if getattr(entry.owner, entry.name, None) is entry.simulated]
    for owner, name, real, _ in reversed(undone):
        setattr(owner, name, real)
    try:
        yield
    finally:
        for owner, name, _, simulated in undone:
            setattr(owner, name, simulated)


def replace_aliases(module: ModuleType) -> None:
    """Extend the current replacements in `time` to the globals of a module that was imported within `real_library`."""
    with _open.lock:
        by_id = {id(entry.real): entry for entry in _open.replaced if entry.owner is time}
        for alias, value in vars(module).copy().items():
            if (entry := by_id.get(id(value))) is not None:
                setattr(module, alias, entry.simulated)
                _open.replaced.append(entry._replace(owner=module, name=alias))


def list_own_systems() -> list[Waits]:
    """Return the open systems to which this thread belongs, oldest first."""
    return [w for w, threads in _open.threads.items() if w.is_on_stack or threading.current_thread() in threads]


def find_simulation() -> Waits | None:
    """Return the system in which this thread can wait. Our own actors and observers cannot."""
    systems = list_own_systems()
    if not systems or not all(waits.can_wait for waits in systems):
        return None
    return systems[-1]


def find_program(frame: FrameType) -> Waits | None:
    """Return the system whose program makes a call from this frame, even if it has started no actor yet."""
    if not _open.threads or find_caller(frame) is None:
        return None
    if (waits := _find_handler_on_one_clock()) is not None:
        return waits
    if list_own_systems():
        return find_simulation()
    return next((waits for waits in _open.threads if waits.test == threading.get_ident() and not waits.is_inside), None)


def _find_handler_on_one_clock() -> Waits | None:
    """Return the system with one clock in which the caller runs, but cannot wait, as in a subclass of `Actor`."""
    return next((waits for waits in _open.threads if waits.system.one_clock and not waits.can_wait), None)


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
    """Check whether the caller is `Thread.start`, which waits for an event. That wait must stay real: if others ran
    meanwhile, real time would decide their order."""
    caller = sys._getframe(2).f_back
    return caller is not None and caller.f_code.co_name == "start" and caller.f_globals is vars(threading)


def _read_clock() -> float:
    waits = find_simulation()
    return _real_clock() if waits is None else waits.system.now_ns / 1e9


class _Sleep:
    """The replacement for `time.sleep`. It is a callable object, because a function would become a method in a class
    that stores `time.sleep` as an attribute."""

    def __call__(self, seconds: float, /) -> None:
        waits = find_program(sys._getframe(1))
        self.sleep(seconds, takes_real_time=waits is None or not waits.system.one_clock)

    def sleep(self, seconds: float, /, *, takes_real_time: bool) -> None:
        """Sleep in virtual time. With `takes_real_time`, the test also sleeps in real time, because it may be waiting
        for another process. Actors never do."""
        waits = find_simulation()
        if waits is None or not seconds >= 0:
            _real_sleep(seconds)
            if not takes_real_time and (blocked := _find_handler_on_one_clock()) is not None:
                blocked.note_real_sleep(seconds)
            return
        end_s = monotonic() + seconds
        waits.wait(Promise(), seconds, Awaited.SLEEP)
        if takes_real_time and not waits.is_on_stack:
            _real_sleep(max(0.0, end_s - monotonic()))


simulated_sleep = _Sleep()
_WAITS = (
    Replacement(threading.Condition, "wait", _real_wait, _wait),
    Replacement(threading, "_time", _real_clock, _read_clock),
    Replacement(queue, "time", _real_clock, _read_clock),
    Replacement(time, "sleep", _real_sleep, simulated_sleep),
)
