"""Detects when problems begin and end, for the history. A problem that passes within seconds is not recorded."""

from collections.abc import Collection

from ..responses import HealthView, ProblemView
from .lasting import is_partial

BEGINS_AFTER_S = 4.0
ENDS_AFTER_S = 9.0
_IGNORED = ("plain-http", "no-leader", "links-cut")
"""The kinds of problems that are not recorded. `plain-http` only concerns the server that was asked, and the others
have events of their own."""


class ProblemPeriods:
    """Compares the problems that exist with the problems that the history has as open, each by its key."""

    def __init__(self) -> None:
        self.differing_since_s: dict[str, float] = {}
        """When each difference was first seen."""
        self._new: list[str] = []

    def compare_problems(
        self, health: HealthView, recorded: Collection[str], now_s: float
    ) -> tuple[dict[str, ProblemView], list[str]]:
        """Return the problems that have begun, and the keys of the problems that have ended."""
        current = {
            _key_of(problem): problem
            for problem in health["problems"]
            if problem["severity"] != "notice" and problem["kind"] not in _IGNORED
        }
        new = [key for key in current if key not in recorded]
        gone = [] if is_partial(health) else [key for key in recorded if key not in current]
        for key in [*self.differing_since_s]:
            # A problem can end right after its beginning was recorded, which is another difference.
            if (key in new) != (key in self._new):
                del self.differing_since_s[key]
        self._new = new
        since_s = self.differing_since_s = {key: self.differing_since_s.get(key, now_s) for key in (*new, *gone)}
        began = {key: current[key] for key in new if now_s - since_s[key] >= BEGINS_AFTER_S}
        return began, [key for key in gone if now_s - since_s[key] >= ENDS_AFTER_S]


def _key_of(problem: ProblemView) -> str:
    """Identify a problem. The symptoms of a service change while it fails, so they count as one problem."""
    if "service" in problem:
        return f"{problem['severity']}/{problem['service']}/{problem.get('about', '')}"
    return f"{problem['kind']}/{','.join(problem.get('nodes', ()))}/{problem.get('about', '')}"
