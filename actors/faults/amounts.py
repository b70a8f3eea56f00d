"""Reads the times and fractions that fault verbs accept: 250ms, 5%."""

import math
import re

from ..units import duration_ns

_SHARE = re.compile(r"(\d+(?:\.\d+)?)%")


def ns_of(time: str | float) -> int:
    """Convert a time such as `5s` or `250ms` to nanoseconds. Numbers without a unit are seconds, for Python callers.
    Raises ValueError."""
    if isinstance(time, int | float):
        if not 0 <= time < math.inf:
            raise ValueError(f"{time!r} s is not a valid duration; use 0 or more")
        return round(time * 1e9)
    found = duration_ns(time.strip())
    if found is None:
        raise ValueError(f"{time!r} is not a time; write it with its unit, such as 250ms, 5s or 2m")
    return found


def share_of(share: str | float) -> float:
    """Convert a share such as `5%` to a fraction from 0 to 1. Numbers are unchanged, for Python callers. Raises
    ValueError."""
    value = share
    if isinstance(value, str):
        found = _SHARE.fullmatch(value.strip())
        if found is None:
            raise ValueError(f"{share!r} is not a share; write it as 5%")
        value = float(found[1]) / 100
    if not 0 <= value <= 1:
        raise ValueError(f"{share!r} is not between 0% and 100%")
    return float(value)
