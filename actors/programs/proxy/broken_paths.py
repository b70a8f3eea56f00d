"""Finds the paths of a port that used to succeed, and now only get server errors.

The counts in `traffic.py` cannot tell: they only have the paths of some good answers, and only for a minute. Here,
every answer counts, and what is known outlasts both the replicas and a restart of the server.
"""

from __future__ import annotations

from typing import NamedTuple

from .agreed import OVERDUE_S
from .versions import Versions

MAX_PATHS = 2_048
"""How many paths are remembered. The one that was requested longest ago makes room."""
MIN_ERRORS, LASTS_S = 5, 30.0
"""Fewer errors, or a shorter burst of them, may come from a scanner or a restart of the database."""
MIN_SILENCE_S, MAX_SILENCE_S = 60.0, 3_600.0
"""Nobody knows whether a path without visitors is still broken. It counts for five of the usual intervals between its
errors, within these bounds."""
_INTERVALS = 5
_SUCCESSES = (b"2", b"3")


class BrokenPath(NamedTuple):
    """A row of the answer to `count`. The templates gave the last good answer and the first error; 0 is unknown."""

    errors: int
    working_template: int
    failing_template: int


class _Errors:
    """The server errors that a path has had in a row."""

    __slots__ = ("count", "first_at", "first_versions", "last_at", "last_versions")

    def __init__(self, versions: Versions, now: float) -> None:
        self.count = 0
        self.first_at = self.last_at = now
        self.first_versions = self.last_versions = versions

    def is_lasting(self, now: float) -> bool:
        lasted_s = self.last_at - self.first_at
        if self.count < MIN_ERRORS or lasted_s < LASTS_S:
            return False
        silence_s = max(_INTERVALS * lasted_s / (self.count - 1), MIN_SILENCE_S)
        return now - self.last_at < min(silence_s, MAX_SILENCE_S)


class BrokenPaths:
    """What the clients of one port have got, by `hash_path`."""

    def __init__(self) -> None:
        self._working: dict[int, Versions] = {}
        """The paths that have succeeded, with who answered last. The latest request comes last."""
        self._errors: dict[int, _Errors] = {}

    def record(self, path: int, status: bytes | bytearray, took_s: float, versions: Versions, now: float) -> None:
        """Record an answer. A status such as 404 is no error, but neither does it show that a path has ever worked."""
        working = self._working.pop(path, None)
        if status.startswith(_SUCCESSES):
            working = versions
        if working is None:
            return
        self._working[path] = working
        if len(self._working) > MAX_PATHS:
            self._forget_oldest()
        if not status.startswith(b"5"):
            self._errors.pop(path, None)
        elif status == b"500" or took_s < OVERDUE_S:  # Long polls can end with a timeout.
            errors = self._errors.setdefault(path, _Errors(versions, now))
            errors.count += 1
            errors.last_at = now
            errors.last_versions = versions

    def _forget_oldest(self) -> None:
        oldest = next(iter(self._working))
        del self._working[oldest]
        self._errors.pop(oldest, None)

    def list_broken(self, serving: Versions, now: float) -> list[BrokenPath]:
        """List the broken paths. The errors of a version that has stopped say nothing about those that serve now."""
        broken = []
        for path, errors in self._errors.items():
            has_stopped = errors.last_versions and errors.last_versions.isdisjoint(serving)
            if errors.is_lasting(now) and not has_stopped:
                # If another host had several versions, the old one has probably succeeded, and the new one failed.
                _, working = min(self._working[path], default=(0, 0))
                _, failing = max(errors.first_versions, default=(0, 0))
                broken.append(BrokenPath(errors.count, working, failing))
        return broken
