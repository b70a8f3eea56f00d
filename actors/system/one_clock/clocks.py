"""The clocks and the random numbers that a program reads."""

from __future__ import annotations

import random
import sys
import time
from collections.abc import Callable
from functools import update_wrapper
from inspect import isfunction
from typing import Any

from ..standard_waits import Replacement, find_program, simulated_sleep
from ..waits import Waits
from .callers import is_program, module_of
from .unsimulated import warn_of_package

UPTIME_NS = 100_000 * 10**9
"""Where monotonic clocks begin, because programs use 0 for "long ago"."""


class _Simulated:
    """Replaces a function for the program. Not a function itself, which would become a method in a class."""

    def __init__(self, real: Callable[..., Any]) -> None:
        update_wrapper(self, real)
        self._real = real
        self._name = real.__name__

    def __call__(self, *arguments: Any, **options: Any) -> Any:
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

    def _describe(self) -> str:
        return f"time.{self._name}"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        raise NotImplementedError


class _Clock(_Simulated):
    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> float:
        start_ns = waits.system._epoch_ns if self._name in ("time", "time_ns") else UPTIME_NS
        shown_ns = start_ns + waits.read_clock_ns()
        return shown_ns if self._name.endswith("_ns") else shown_ns / 10**9


class _SleepByName(_Simulated):
    def _describe(self) -> str:
        return "a sleep that is imported by name"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> None:
        simulated_sleep.sleep(*arguments, takes_real_time=False)


class _Random(_Simulated):
    def _describe(self) -> str:
        return "random"

    def _simulate(self, waits: Waits, *arguments: Any, **options: Any) -> Any:
        return getattr(waits.random, self._name)(*arguments, **options)


def _replace(module: object, name: str, kind: type[_Simulated]) -> Replacement:
    real = getattr(module, name)
    return Replacement(module, name, real, kind(real))


CLOCKS = [_replace(time, name + unit, _Clock) for name in ("time", "monotonic", "perf_counter") for unit in ("", "_ns")]
RANDOM = [_replace(random, name, _Random) for name in random.__all__ if name.islower()]
SLEEP_BY_NAME = _replace(time, "sleep", _SleepByName)


def _find_date_reader(code: object) -> str | None:
    """Name a function, or a method of a class, that seems to call `datetime.now`. That is written in C, so it can be
    neither replaced nor observed."""
    if isinstance(code, type):
        members = [member for base in code.__mro__ if is_program(base.__module__) for member in vars(base).values()]
        return next(filter(None, map(_find_date_reader, filter(isfunction, members))), None)
    if not isfunction(code):
        return None
    names = code.__code__.co_names
    return code.__qualname__ if "datetime" in names and ("now" in names or "utcnow" in names) else None


def warn_of_dates(waits: Waits, code: object) -> None:
    """Warn if the class of an actor, or the function of a thread, reads the real date."""
    if waits.system.one_clock is not False and (reader := _find_date_reader(code)):
        advice = "use datetime.fromtimestamp(time.time()) with one_clock=True"
        waits.notices.warn(f"datetime.now in {reader} does not follow virtual time; {advice}", sys._getframe())
