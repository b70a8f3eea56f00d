"""Units that are used in several packages. Time is in whole nanoseconds internally, and in seconds in interfaces."""

import re

NS_PER_MS = 1_000_000
NS_PER_S = 1_000_000_000
LONGEST_S = 1e9
_NS_PER = {"ns": 1, "us": 1_000, "µs": 1_000, "ms": NS_PER_MS, "s": NS_PER_S}
_NS_PER |= {"m": 60 * NS_PER_S, "h": 3_600 * NS_PER_S, "d": 86_400 * NS_PER_S, "w": 604_800 * NS_PER_S}
DURATION_UNITS = "|".join(_NS_PER)
"""For the patterns of schemas."""
_PART = re.compile(rf"(\d{{1,18}}(?:\.\d+)?)({DURATION_UNITS})", re.ASCII)


def duration_ns(text: str) -> int | None:
    """Nanoseconds of `500ms` or `1m30s`; None for any other text."""
    parts = _PART.findall(text)
    if not parts or "".join(number + unit for number, unit in parts) != text:
        return None
    return sum(round(float(number) * _NS_PER[unit]) for number, unit in parts)


def ns_from_s(seconds: float) -> int:
    """Whole nanoseconds, rounded once, so that equal inputs give equal times on every machine. Infinity is 30 years."""
    return round(min(LONGEST_S, seconds) * NS_PER_S)


def s_from_ns(nanoseconds: int) -> float:
    """Seconds for display. Never used to calculate deadlines."""
    return nanoseconds / NS_PER_S
