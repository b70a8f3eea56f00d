"""Cron: determines which services are due by the leader's wall clock, and proposes commands to start them.

The log contains the times that have been handled, so a leader with a different clock repeats no run. At most, it is
late.
"""

from typing import Any

import msgspec

from ...responses import NextRun
from ...state.values.commands import Command, RunDue
from ...state.values.records import CronService, ServiceRecord
from ...units import NS_PER_MS
from ..controller import Controller
from ..term import Term
from .cron_schedules import WrongSchedule, due_after, due_before, how_often, shown

MAX_COUNTED = 100
"""The maximum number of missed runs that are counted. A schedule in seconds could miss millions."""
MAX_AT_ONCE = 30
"""The maximum number of schedules evaluated per tick, so that midnight does not delay everything else."""
MAX_AHEAD_MS = 60_000
"""How far the clocks of leaders may differ. If a time was handled further ahead, that clock was wrong."""


class _Next(msgspec.Struct, frozen=True, kw_only=True):
    """When a service is due next, given its version and the last handled time. `due_ms` is None if it is never due, or
    if there is a `problem`."""

    version: int
    decided_ms: int | None
    due_ms: int | None
    problem: str = ""


class Cron(Controller):
    """Evaluates schedules for a leader in one term."""

    def __init__(self, term: Term) -> None:
        super().__init__(term)
        self._next: dict[str, _Next] = {}
        self._has_ticked = False
        self._looks = 0
        self._due_ms: list[int] = []
        """The times of day at which services are due next, according to the last evaluation."""

    def tick(self) -> None:
        """Make the next round read the clock again."""
        self._has_ticked = self.term.is_caught_up and self.leader.state.is_watched()

    def next_deadline_ns(self) -> int | None:
        if not (self._has_ticked and self._due_ms):
            return None
        return self.leader.context.now_ns() + (min(self._due_ms) - self.term.wall_ms()) * NS_PER_MS

    def due_commands(self) -> list[Command]:
        """Start the services that are due. Schedules are evaluated once per tick."""
        if not self._has_ticked:
            return []
        self._has_ticked, self._due_ms = False, []
        crons = self.leader.state.crons()
        if len(self._next) > len(crons):
            self._next = {}
        if not crons or self.leader.state.is_trial():
            return []
        wall_ms = self.term.wall_ms()
        due: list[Command] = []
        self._looks = MAX_AT_ONCE
        for service in crons:
            command = self._due_run(service, wall_ms)
            if command is not None:
                due.append(command)
            if self._looks <= 0:
                self._due_ms.append(wall_ms)
                break
        return due

    def _due_run(self, service: CronService, wall_ms: int) -> RunDue | None:
        spec = service.spec
        if not spec.replicas:
            return None  # The schedule is suspended until the number of replicas is set again.
        if service.decided_ms is None:
            self._looks -= 1
            return self._command(service, up_to_ms=wall_ms)
        if service.decided_ms > wall_ms + MAX_AHEAD_MS:
            self._looks -= 1
            return self._command(service, up_to_ms=wall_ms, is_reset=True)
        due = self._next_run(service)
        if due.due_ms is None:
            return None
        if due.due_ms > wall_ms:
            self._due_ms.append(due.due_ms)
            return None
        self._looks -= 1
        last_ms = due_before(spec, wall_ms)
        last_ms = due.due_ms if last_ms is None else max(last_ms, due.due_ms)
        times = how_often(spec, service.decided_ms, last_ms, MAX_COUNTED)
        if wall_ms - last_ms > spec.window_s * 1_000:
            return self._command(service, up_to_ms=last_ms, missed=times)
        return self._command(service, up_to_ms=last_ms, run_ms=last_ms, missed=times - 1)

    def _command(self, service: CronService, **rest: Any) -> RunDue:
        return RunDue(name=service.name, version=service.version, term=self.term.number, **rest)

    def _next_run(self, service: CronService) -> _Next:
        known = self._next.get(service.name)
        if known is None or (known.version, known.decided_ms) != (service.version, service.decided_ms):
            known = self._find_next_run(service)
            self._next[service.name] = known
        return known

    def _find_next_run(self, service: CronService) -> _Next:
        due_ms, problem, decided_ms = None, "", service.decided_ms or 0
        self._looks -= 1
        try:
            due_ms = due_after(service.spec, decided_ms)
        except WrongSchedule as error:
            # The leader that accepted the service could read the schedule, but this machine has no or different time
            # zone data.
            problem = str(error)
            self.leader.context.log.warning("cannot tell when a service is due service=%s: %s", service.name, problem)
        return _Next(version=service.version, decided_ms=decided_ms, due_ms=due_ms, problem=problem)

    def view(self, record: ServiceRecord) -> NextRun:
        """Describe when the service is due next, or why not, ready for JSON."""
        decided_ms = None if record.cron is None else record.cron.decided_ms
        value: NextRun = {"next_run": None}
        if self.leader.state.is_trial():
            return value | {"problem": "schedules are suspended in a trial"}
        if decided_ms is None or not record.spec.replicas:
            return value
        due = self._next_run(CronService(record.name, record.version, record.spec, decided_ms))
        if due.due_ms is not None:
            value["next_run"] = shown(due.due_ms, record.spec.time_zone)
        if due.problem:
            value["problem"] = due.problem
        return value
