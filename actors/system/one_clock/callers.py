"""Decides whether a call comes from the program under test, or from pytest, the standard library or Raftyard."""

import sys
from functools import cache
from types import FrameType

_TOOLS = ("raftyard", "pykka", "_pytest", "pytest", "pluggy", "xdist", "execnet", "hypothesis", "coverage", "debugpy")
_GO_BETWEENS = (
    "concurrent.futures.thread",
    "concurrent.futures._base",
    "sched",
    "email.utils",
    "genericpath",
    "http.cookiejar",
    "http.cookies",
)
"""Modules that start threads and read clocks on behalf of their callers."""


@cache
def is_program(module: str) -> bool:
    """Check whether a module belongs to the program, its tests or its libraries."""
    package = module.partition(".")[0]
    return not (package in sys.stdlib_module_names or package in _TOOLS or package.startswith(("pytest_", "_pydev")))


def module_of(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__"))


def find_caller(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the program for which this frame makes a call, or None if it is somebody else's call."""
    while frame is not None and module_of(frame) in _GO_BETWEENS:
        frame = frame.f_back
    if frame is None:
        return None
    is_target_of_thread = module_of(frame) == "threading" and frame.f_code.co_name == "run"
    return frame if is_target_of_thread or is_program(module_of(frame)) else None


def find_innermost(frame: FrameType | None) -> FrameType | None:
    """Return the newest frame of the program in a stack."""
    while frame is not None and not is_program(module_of(frame)):
        frame = frame.f_back
    return frame


def is_debugged(frame: FrameType | None) -> bool:
    """Check whether a debugger has stopped in a stack."""
    while frame is not None and not module_of(frame).startswith(("bdb", "pdb", "pydevd", "_pydevd")):
        frame = frame.f_back
    return frame is not None
