"""Schedules health checks and evaluates their results, with the terms and rules of Compose.

A replica is starting until its first check passes, and unhealthy after `retries` failures in a row. Failures within
`start_period_s` and before the end of the first `interval_s` do not count. Until then, checks are frequent, so that
replicas are used soon after they are ready.

A check whose program is missing says nothing about the replica, which is therefore used as if it had no check, and is
never restarted for it. But it has not passed either, so what depends on its health waits (`state/admission/needs.py`).
"""

from collections.abc import Iterable
from heapq import heappop, heappush
from zlib import crc32

import msgspec

from ...runtimes.reasons import is_broken
from ...state.specs.containers import Healthcheck
from ...units import NS_PER_S

_FIRST_S = 0.2
"""The delay of the first early check, which doubles after each failure."""


class _Checked(msgspec.Struct, kw_only=True):
    check: Healthcheck
    started_ns: int
    due_ns: int | None
    """None while the check is in progress."""
    pause_s: float = _FIRST_S
    is_healthy: bool | None = None
    """None if no check has passed yet."""
    failures: int = 0
    problem: str = ""
    has_passed: bool = False
    defect: str = ""
    """Why the check itself has not worked. Only a passed check clears it."""
    broken_runs: int = 0
    """How many attempts with a defect count as retries."""


class HealthChecks:
    """The health checks of all replicas in an engine, by the engine's ID of each replica. Times are in nanoseconds of
    the caller's clock."""

    def __init__(self) -> None:
        self._checked: dict[str, _Checked] = {}
        self._queue: list[tuple[int, str]] = []
        """When each check is due, the next one first. Entries of removed replicas are dropped when they are due."""

    def watch(self, running: Iterable[tuple[str, Healthcheck | None]], now_ns: int) -> None:
        """Set the running replicas with their checks. Without a check, or with a disabled one, a replica is healthy
        as soon as it runs."""
        before, self._checked = self._checked, {}
        for id, check in running:
            if check is None or check.disable or check.test[:1] == ("NONE",):
                continue
            known = before.get(id)
            due_ns = now_ns + round(_FIRST_S * NS_PER_S)
            self._checked[id] = known or _Checked(check=check, started_ns=now_ns, due_ns=due_ns)
            if known is None:
                heappush(self._queue, (due_ns, id))

    def due(self, now_ns: int, room: int) -> list[tuple[str, Healthcheck]]:
        """Take up to `room` checks that are due, the most overdue first. Each is in progress until its result
        arrives."""
        due: list[tuple[str, Healthcheck]] = []
        while len(due) < room and (next_ns := self.next_ns()) is not None and next_ns <= now_ns:
            id = heappop(self._queue)[1]
            self._checked[id].due_ns = None
            due.append((id, self._checked[id].check))
        return due

    def next_ns(self) -> int | None:
        while self._queue:
            due_ns, id = self._queue[0]
            if id in self._checked and self._checked[id].due_ns == due_ns:
                return due_ns
            heappop(self._queue)
        return None

    def answered(self, id: str, problem: str | None, now_ns: int) -> bool:
        """Record the result of a check. `problem` is empty if it passed, and None if it could not run. Returns
        whether that changes what is reported about the replica."""
        checked = self._checked.get(id)
        if checked is None:
            return False
        before, check = checked.is_healthy, checked.check
        reported = before, checked.defect, self.retry_s(id)
        is_starting = not checked.has_passed and before is not False
        is_early = is_starting and now_ns - checked.started_ns < NS_PER_S * max(check.start_period_s, check.interval_s)
        if problem == "":
            checked.is_healthy, checked.failures, checked.problem, checked.has_passed = True, 0, "", True
            checked.defect, checked.broken_runs = "", 0
        elif problem is not None and is_broken(problem):
            checked.is_healthy, checked.failures = True, 0
            checked.problem = checked.defect = problem
            checked.broken_runs += not is_early
        elif problem is not None:
            checked.problem = problem
            checked.failures += not is_early
            if checked.failures >= max(check.retries, 1):
                checked.is_healthy = False
        checked.due_ns = now_ns + round(self._pause_s(id, checked, is_early=is_early, was=before) * NS_PER_S)
        heappush(self._queue, (checked.due_ns, id))
        return (checked.is_healthy, checked.defect, self.retry_s(id)) != reported

    @staticmethod
    def _pause_s(id: str, checked: _Checked, *, is_early: bool, was: bool | None) -> float:
        check = checked.check
        if checked.is_healthy and was is None:
            # Distribute the checks of replicas that started at the same time.
            return check.interval_s * (crc32(id.encode()) % 1000 + 1) / 1000
        if is_early and not checked.is_healthy:
            checked.pause_s = min(checked.pause_s * 2, check.start_interval_s, check.interval_s)
            return checked.pause_s
        return check.interval_s

    def is_healthy(self, id: str) -> bool | None:
        """Say whether a replica is healthy, or None if no check has passed yet. A replica without a check is
        healthy."""
        checked = self._checked.get(id)
        return True if checked is None else checked.is_healthy

    def has_working_check(self, id: str) -> bool:
        """Return whether a check says anything about the replica."""
        return id in self._checked and not self.is_broken(id)

    def is_broken(self, id: str) -> bool:
        """Return whether the check itself does not work."""
        return is_broken(self.problem(id))

    def defect(self, id: str) -> str:
        """Return why the check has not worked, unless it has passed since. Otherwise, the result is empty."""
        checked = self._checked.get(id)
        return "" if checked is None else checked.defect

    def retry_s(self, id: str) -> float:
        """Return the interval of a check with a defect, or 0 once it has used up its retries. Until then, the replica
        may still be installing what the check needs."""
        checked = self._checked[id]
        has_retries = bool(checked.defect) and checked.broken_runs < max(checked.check.retries, 1)
        return checked.check.interval_s if has_retries else 0.0

    def started_for_s(self, id: str, now_ns: int) -> float | None:
        """Return for how long the replica has been starting. None if a check has passed."""
        checked = self._checked[id]
        return None if checked.has_passed else (now_ns - checked.started_ns) / NS_PER_S

    def problem(self, id: str) -> str:
        """Return the problem that the last failed check reported."""
        checked = self._checked.get(id)
        return "" if checked is None else checked.problem
