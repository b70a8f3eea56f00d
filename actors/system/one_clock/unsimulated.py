"""Warns of event loops, processes and the times of files, which always keep the real clock."""

import os
import sys
from functools import wraps
from multiprocessing.process import BaseProcess
from subprocess import Popen
from types import FrameType
from typing import Any

from ..standard_waits import Replacement, find_program
from ..waits import Waits
from .callers import module_of
from .places import replace_in_class

_PACKAGES = ("asyncio", "concurrent", "multiprocessing", "subprocess")


def warn_of_package(package: str, frame: FrameType) -> None:
    """Warn if the stack shows that the program under test is using this package."""
    while frame.f_back is not None and module_of(frame).partition(".")[0] in _PACKAGES:
        frame = frame.f_back
    waits = find_program(frame)
    if waits is not None and waits.system.one_clock is not False:
        warn_of_real(waits, package, frame)


def warn_of_real(waits: Waits, name: str, frame: FrameType) -> None:
    """Warn of something that no argument can make virtual."""
    waits.notices.warn(f"{name} does not follow virtual time, even with one_clock=True", frame)


def _add_warning(owner: type, method: str) -> Replacement:
    real = getattr(owner, method)

    @wraps(real)
    def warn_and_call(*arguments: Any, **options: Any) -> Any:
        warn_of_package(owner.__module__.partition(".")[0], sys._getframe(1))
        return real(*arguments, **options)

    return Replacement(owner, method, real, warn_and_call)


def _add_warning_to_file_time(name: str) -> Replacement:
    real = vars(os.stat_result)[name]

    def warn_and_read(status: os.stat_result) -> Any:
        frame = sys._getframe(1)
        waits = find_program(frame)
        if waits is not None and waits.system.one_clock:
            warn_of_real(waits, f"the time of a file (os.path.get{name[3:8]}, {name})", frame)
        return real.__get__(status)

    return replace_in_class(os.stat_result, name, property(warn_and_read))


FILE_TIMES = [_add_warning_to_file_time(f"st_{kind}time{unit}") for kind in "acm" for unit in ("", "_ns")]
PROCESSES = [_add_warning(Popen, "__init__"), _add_warning(BaseProcess, "start")]
