"""Finds the paths of a port that used to succeed, and now only get server errors.

The counts in `traffic.py` only have a few dozen paths, and only for a minute. `BrokenPaths` remembers thousands of
them, and outlasts both the replicas and a restart of the server.
"""

from typing import NamedTuple

from .agreed import OVERDUE_S
from .versions import Versions

MAX_KNOWN_PATHS = 2_048
"""A success is remembered until at least this many other paths have succeeded. The same applies to errors."""
MIN_ERRORS, LASTS_S = 5, 30.0
"""Fewer errors, or a shorter burst of them, may come from a scanner or a restart of the database."""
MIN_SILENCE_S, MAX_SILENCE_S = 60.0, 3_600.0
"""Nobody knows whether a path without visitors is still broken. It counts for five of the usual intervals between its
errors, within these bounds."""
_INTERVALS = 5
_SUCCESSES = b"23"
_SERVER_ERROR = ord("5")


class BrokenPath(NamedTuple):
    """A row of the answer to `count`. The templates gave the last good answer and the first error; 0 is unknown."""

    errors: int
    working_template: int
    failing_template: int


_Success = tuple[Versions, float]
"""Who gave the last good answer for a path, and when."""


class _Errors:
    """The server errors that a path has had in a row."""

    __slots__ = ("count", "first_at", "first_versions", "last_at", "last_versions", "worked_at", "working_versions")

    def __init__(self, success: _Success, versions: Versions, now: float) -> None:
        self.working_versions, self.worked_at = success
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
    """What the clients of one port have got, by `hash_path`.

    When an outage ends, the paths that began to fail during it have probably recovered, too, although they may have no
    visitors. Their errors are forgotten, so a path that is still broken is reported after new ones.
    """

    def __init__(self) -> None:
        self._working: dict[int, _Success] = {}
        """The paths that have succeeded. Once it is full, it replaces `_worked_earlier`."""
        self._worked_earlier: dict[int, _Success] = {}
        self._errors: dict[int, _Errors] = {}
        """The paths that have failed since, which no successes of other paths displace. The latest error comes last."""
        self._worked_at = 0.0
        """When any path last succeeded."""
        self._newly_failing = 0
        """How many paths have begun to fail since then."""

    def record(self, path: int, status: bytes | bytearray, took_s: float, versions: Versions, now: float) -> None:
        """Record an answer. A status such as 404 is no error, but neither does it show that a path has ever worked."""
        kind = status[0] if status else 0
        if kind == _SERVER_ERROR:
            if status == b"500" or took_s < OVERDUE_S:  # Long polls can end with a timeout.
                self._record_error(path, versions, now)
            return
        errors = self._errors.pop(path, None)
        if kind in _SUCCESSES:
            if errors is not None:
                # The parts of a site do not all notice an outage at the same moment.
                self._forget_errors(errors.worked_at - (LASTS_S if errors.count >= MIN_ERRORS else 0))
            elif self._newly_failing > 1 and self._has_lasting_errors(self._worked_at, now):
                self._forget_errors(self._worked_at)  # Several paths have failed, and none has worked meanwhile.
            self._working[path] = versions, now
            self._worked_at = now
            self._newly_failing = 0
        elif errors is not None:
            self._working[path] = errors.working_versions, errors.worked_at
        if len(self._working) >= MAX_KNOWN_PATHS:
            self._worked_earlier = self._working
            self._working = {}

    def _has_lasting_errors(self, since: float, now: float) -> bool:
        return any(errors.first_at >= since and errors.is_lasting(now) for errors in self._errors.values())

    def _forget_errors(self, since: float) -> None:
        """Forget the errors of the paths that have begun to fail since this time."""
        for path, errors in list(self._errors.items()):
            if errors.first_at >= since:
                del self._errors[path]
                self._working[path] = errors.working_versions, errors.worked_at

    def _record_error(self, path: int, versions: Versions, now: float) -> None:
        errors = self._errors.pop(path, None)
        if errors is None:
            working = self._working.get(path, self._worked_earlier.get(path))
            if working is None:
                return
            errors = _Errors(working, versions, now)
            self._newly_failing += 1
        errors.count += 1
        errors.last_at = now
        errors.last_versions = versions
        self._errors[path] = errors
        if len(self._errors) > MAX_KNOWN_PATHS:
            del self._errors[next(iter(self._errors))]

    def list_broken(self, serving: Versions, now: float) -> list[BrokenPath]:
        """List the broken paths. The errors of a version that has stopped say nothing about the serving ones."""
        broken = []
        for errors in self._errors.values():
            has_stopped = errors.last_versions and errors.last_versions.isdisjoint(serving)
            if errors.is_lasting(now) and not has_stopped:
                # If another host had several versions, the old one has probably succeeded, and the new one failed.
                _, working = min(errors.working_versions, default=(0, 0))
                _, failing = max(errors.first_versions, default=(0, 0))
                broken.append(BrokenPath(errors.count, working, failing))
        return broken
