"""Reads the arguments that the verbs of `Client` have in common: names and durations."""

from collections.abc import Iterable

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.units import NS_PER_S, duration_ns

Within = str | float | None
"""Seconds, or a duration such as `30s`."""


def listed(names: str | Iterable[str]) -> list[str]:
    return [names] if isinstance(names, str) else list(names)


def path_of(*parts: str) -> str:
    """Join the parts of a path. A question mark in a name does not begin a query."""
    return "/".join(map(str, parts)).replace("?", "%3F")


def seconds(duration: str | float) -> float:
    if not isinstance(duration, str):
        return duration
    time_ns = duration_ns(duration)
    if time_ns is None:
        raise InvalidRequest(f"{duration!r} is not a duration", hint="add a unit, as in 30s")
    return time_ns / NS_PER_S
