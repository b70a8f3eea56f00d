"""The functions of `time`, and the random numbers that a program reads."""

import random
import sys
import time
import uuid
from collections.abc import Callable
from functools import update_wrapper
from typing import Any

from ...real_time import find_real
from ..standard_waits import Replacement, find_program, simulated_sleep
from ..waits import Waits
from .callers import module_of
from .unsimulated import warn_of_package, warn_of_real

UPTIME_NS = 100_000 * 10**9
"""Where monotonic clocks begin, because programs use 0 for "long ago"."""
_real_localtime = find_real(time, "localtime")


def read_wall_ns(waits: Waits) -> int:
    """Return the nanoseconds since 1970 on the caller's virtual clock."""
    return waits.system._epoch_ns + waits.read_clock_ns()


class Simulated:
    """A replacement for a function that the program calls. It is a callable object, because a function would become a
    method when stored in a class."""

    def __init__(self, real: Callable[..., Any]) -> None:
        update_wrapper(self, real)
        self._real = real
        self._name = real.__name__

    def __call__(self, *arguments: Any, **options: Any) -> Any:
        if arguments and self._only_converts(arguments):
            return self._real(*arguments, **options)
        frame = sys._getframe(1)
        if (waits := find_program(frame)) is not None:
            if waits.system.one_clock:
                return self._simulate(waits, *arguments, **options)
            waits.notices.suggest_one_clock(self._describe(), frame)
        elif module_of(frame) == "asyncio.base_events":  # Its loops read the clock in every round.
            warn_of_package("asyncio", frame)
        return self._real(*arguments, **options)

    def __reduce__(self) -> str | tuple[Any, ...]:
        return self._real.__reduce__()

    def _only_converts(self, arguments: tuple[Any, ...]) -> bool:
        """Check whether the caller has passed a time, so that no clock is read."""
        return False

    def _describe(self) -> str:
        return f"time.{self._name}"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        raise NotImplementedError


class _Clock(Simulated):
    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> float:
        return self._read(waits, is_wall_clock=self._name in ("time", "time_ns"))

    def _read(self, waits: Waits, *, is_wall_clock: bool) -> float:
        shown_ns = read_wall_ns(waits) if is_wall_clock else UPTIME_NS + waits.read_clock_ns()
        return shown_ns if self._name.endswith("_ns") else shown_ns / 10**9


class _ClockById(_Clock):
    """`clock_gettime`, whose argument selects a clock."""

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> float:
        real_time: float = self._real(*arguments, **options)  # This raises the errors for invalid arguments.
        names = [name for name, value in vars(time).items() if name.startswith("CLOCK_") and value == arguments[0]]
        name = names[0] if names else ""
        if name in ("CLOCK_REALTIME", "CLOCK_TAI"):
            return self._read(waits, is_wall_clock=True)
        if name.startswith(("CLOCK_MONOTONIC", "CLOCK_BOOTTIME", "CLOCK_UPTIME")):
            return self._read(waits, is_wall_clock=False)
        warn_of_real(waits, f"time.{self._name}({name or arguments[0]})", sys._getframe())
        return real_time


class _ProcessorClock(Simulated):
    """The clocks for CPU time, which stay real and cause a warning. Work takes no virtual time, so there is nothing
    that they could follow."""

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        warn_of_real(waits, self._describe(), sys._getframe())
        return self._real(*arguments, **options)


class _FromSeconds(Simulated):
    """`localtime`, `gmtime` and `ctime`, which convert the current time unless they are given another."""

    def _only_converts(self, arguments: tuple[Any, ...]) -> bool:
        return arguments[0] is not None

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        return self._real(read_wall_ns(waits) // 10**9, *arguments[1:], **options)


class _FromLocalTime(Simulated):
    """`asctime` and `strftime`, whose optional last argument is a result of `localtime`."""

    def _only_converts(self, arguments: tuple[Any, ...]) -> bool:
        return not isinstance(arguments[-1], str)

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        return self._real(*arguments, _real_localtime(read_wall_ns(waits) // 10**9), **options)


class _SleepByName(Simulated):
    def _describe(self) -> str:
        return "a sleep that is imported by name"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> None:
        simulated_sleep.sleep(*arguments, takes_real_time=False)


class _Random(Simulated):
    def _describe(self) -> str:
        return "random"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        return getattr(waits.random, self._name)(*arguments, **options)


class _RandomUuid(Simulated):
    """A seeded `uuid4`. Schedulers order simultaneous jobs by their IDs, so a replay needs the same IDs."""

    def _describe(self) -> str:
        return "uuid4"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> uuid.UUID:
        return uuid.UUID(int=waits.uuid_random.getrandbits(128), version=4)


def _replace(module: object, name: str, kind: type[Simulated]) -> Replacement:
    real = find_real(module, name)
    return Replacement(module, name, real, kind(real))


def _replace_in_time(kind: type[Simulated], *names: str) -> list[Replacement]:
    """Replace these functions and their variants for nanoseconds, as far as this platform has them."""
    variants = [name + unit for name in names for unit in ("", "_ns")]
    return [_replace(time, name, kind) for name in variants if hasattr(time, name)]


CLOCKS: list[Replacement] = [
    *_replace_in_time(_Clock, "time", "monotonic", "perf_counter"),
    *_replace_in_time(_ClockById, "clock_gettime"),
    *_replace_in_time(_FromSeconds, "localtime", "gmtime", "ctime"),
    *_replace_in_time(_FromLocalTime, "asctime", "strftime"),
]
PROCESSOR_CLOCKS: list[Replacement] = _replace_in_time(_ProcessorClock, "process_time", "thread_time")
RANDOM: list[Replacement] = [_replace(random, name, _Random) for name in random.__all__ if name.islower()]
UUID4: Replacement = _replace(uuid, "uuid4", _RandomUuid)
SLEEP_BY_NAME: Replacement = _replace(time, "sleep", _SleepByName)
