"""Locks and simple queues for which a program can wait in virtual time. The originals are written in C."""

import queue
import sys
import threading
from typing import Any

from ..standard_waits import Replacement, find_program
from .callers import module_of


class _Lock:
    """A lock built on a semaphore, whose waits are simulated. It also works in real threads, and after the system has
    closed."""

    def __init__(self) -> None:
        self._free = threading.BoundedSemaphore()

    def acquire(self, blocking: bool = True, timeout: float = -1) -> bool:
        return self._free.acquire(blocking, None if timeout == -1 else timeout)

    def release(self) -> None:
        try:
            self._free.release()
        except ValueError:
            raise RuntimeError("release unlocked lock") from None

    def locked(self) -> bool:
        return not self._free._value

    __enter__ = acquire

    def __exit__(self, *_: object) -> None:
        self.release()


def _make_reentrant_lock() -> Any:
    lock = vars(threading)["_PyRLock"]()
    lock._block = _Lock()
    return lock


class _Factory(type):
    """A class that makes a simulated object for the program, and a real one for others. It is a class because programs
    write `Lock | None` and `SimpleQueue[int]`."""

    real: Any
    simulated: Any

    def __call__(cls) -> Any:
        frame = sys._getframe(1)
        waits = find_program(frame)
        # Thread pools never wait while they hold their locks, and need the real ones' support for forks.
        is_lock_of_pool = module_of(frame).startswith("concurrent.") and cls.real is not REAL_QUEUE
        return cls.simulated() if waits is not None and waits.system.one_clock and not is_lock_of_pool else cls.real()

    def __getitem__(cls, _: object) -> _Factory:
        return cls

    def __instancecheck__(cls, instance: object) -> bool:
        return isinstance(instance, (type(cls.real()), type(cls.simulated())))


def _replace(module: object, name: str, simulated: object) -> Replacement:
    real = getattr(module, name)
    return Replacement(module, name, real, _Factory(name, (), {"real": real, "simulated": simulated}))


REAL_QUEUE = queue.SimpleQueue
LOCKS: list[Replacement] = [
    _replace(threading, "Lock", _Lock),
    _replace(threading, "RLock", _make_reentrant_lock),
    _replace(queue, "SimpleQueue", vars(queue)["_PySimpleQueue"]),
]
