"""Warns of event loops and processes, which always keep the real clock."""

from __future__ import annotations

import sys
from functools import wraps
from multiprocessing.process import BaseProcess
from subprocess import Popen
from types import FrameType
from typing import Any

from ..standard_waits import Replacement, find_program
from .callers import module_of

_PACKAGES = ("asyncio", "concurrent", "multiprocessing", "subprocess")


def warn_of_package(package: str, frame: FrameType) -> None:
    """Warn if it is the program that uses this package in a stack."""
    while frame.f_back is not None and module_of(frame).partition(".")[0] in _PACKAGES:
        frame = frame.f_back
    waits = find_program(frame)
    if waits is not None and waits.system.one_clock is not False:
        waits.notices.warn(f"{package} does not follow virtual time, even with one_clock=True", frame)


def _add_warning(owner: type, method: str) -> Replacement:
    real = getattr(owner, method)

    @wraps(real)
    def warn_and_call(*arguments: Any, **options: Any) -> Any:
        warn_of_package(owner.__module__.partition(".")[0], sys._getframe(1))
        return real(*arguments, **options)

    return Replacement(owner, method, real, warn_and_call)


PROCESSES = [_add_warning(Popen, "__init__"), _add_warning(BaseProcess, "start")]
