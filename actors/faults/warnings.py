"""Warns the author of a test of steps that may not do what they say."""

import sys
import warnings
from collections.abc import Collection, Mapping
from types import FrameType

MAX_NAMED = 3
FaultsByKind = Mapping[str, Collection[str]]
"""The nodes that have each kind of fault. The kinds are `crash`, `pause`, `cut`, `link fault` and others."""
_ENDED_BY = {"crash": "restart", "pause": "resume", "cut": "restore", "link fault": "heal"}


def find_caller() -> tuple[FrameType, int]:
    """Return the innermost frame of the user's program, and how many frames it is above the calling function."""
    frame, depth = sys._getframe(1), 0
    while frame.f_back is not None and frame.f_globals.get("__name__", "").startswith("raftyard."):
        frame, depth = frame.f_back, depth + 1
    return frame, depth


def warn_caller(text: str) -> None:
    """Issue a warning that points to the line in the user's program."""
    _, depth = find_caller()
    warnings.warn(text, stacklevel=depth + 1)


def describe_faults(faults: FaultsByKind) -> list[str]:
    """Say where each kind of fault is still in effect, and what ends it."""
    descriptions = []
    for kind, nodes in faults.items():
        if not nodes:
            continue
        place = ", ".join(list(nodes)[:MAX_NAMED])
        if len(nodes) > MAX_NAMED:
            place += f" and {len(nodes) - MAX_NAMED} more"
        descriptions.append(f"`{_ENDED_BY.get(kind, 'for')}` ends the {kind} of {place}")
    return descriptions
