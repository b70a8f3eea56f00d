"""Gives replicas more time to start if earlier ones were stopped before their first health check had passed.

With Docker Compose, an application that starts more slowly than its health check allows becomes healthy in the end,
because nothing stops it. Replicas with data are not stopped here either (`start_guard.py`).
"""

import msgspec

from ...runtimes.interface import DesiredReplica
from ...state.specs.containers import Healthcheck

MAX_VERSIONS = 1_000
"""The maximum number of versions to remember. The oldest are removed first."""

_Version = tuple[str, str, int]


class SlowStarts:
    """Remembers how long the next replica of each version may take to start. The times are lost when this program
    restarts, and are then learned again."""

    def __init__(self) -> None:
        self._allowed_s: dict[_Version, float] = {}

    def check_of(self, wanted: DesiredReplica, check: Healthcheck | None) -> Healthcheck | None:
        """Return the health check with a sufficient `start_period_s`."""
        allowed_s = self._allowed_s.get(wanted.service_version, 0.0)
        if check is None or check.start_period_s >= allowed_s:
            return check
        return msgspec.structs.replace(check, start_period_s=allowed_s)

    def allow_more_time(self, wanted: DesiredReplica, after_s: float) -> float:
        """Allow more time after a replica was stopped this long after its start without ever having been healthy.
        Returns the new time."""
        version = wanted.service_version
        self._allowed_s[version] = next_s = 2 * max(after_s, self._allowed_s.pop(version, 0.0))
        while len(self._allowed_s) > MAX_VERSIONS:
            del self._allowed_s[next(iter(self._allowed_s))]
        return next_s
