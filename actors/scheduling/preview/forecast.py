"""Predicts the future: the control loop on a copy of the state, with agents that carry out assignments immediately.

The planner and the state machine are the real ones, so the first step is exactly what a leader would do next. The
later ones assume that replicas keep running, that jobs for which others wait succeed, that no node fails, and that
there are no other requests.
"""

import math
from collections import Counter
from collections.abc import Generator

import msgspec

from ...state.forks import run_everything
from ...state.machine import ClusterState
from ...state.services.updates import monitored_ms
from ...state.tables import restarts
from ...state.tables.services import list_jobs, list_with_dependencies
from ...state.tables.unreported_events import runs_of
from ...state.values.commands import (
    Command,
    ExecuteCall,
    GoOnRebalance,
    PassTime,
    PlaceTasks,
    Plan,
    ReportTasks,
    ServicePlan,
)
from ...state.values.number_runs import PLAN, REPORT
from ...state.values.records import Outcome, StateEvent
from ...state.values.task_states import TaskState
from ..due_replacements import has_undecided, plan_replacements
from ..placement.measured_usage import Measured
from ..placement.service_placer import Scores
from ..preemption import plan_preemption
from ..reconcile import CALL_SLICE, call_slices, repair_slices

MOST_STEPS = 1_000
"""A long update, one replica at a time, is only followed up to this number of steps."""
MOST_S = 86_400
"""An update is followed for at most this many seconds, which is one day."""
RUNS_A_PIECE = 1_000


class ForecastStep(msgspec.Struct, frozen=True, kw_only=True):
    """What one log entry starts and stops. at_ms: the time since the plan was made. services: their names."""

    at_ms: int
    starts: int
    stops: int
    services: tuple[str, ...]


class Tally:
    """What all steps together start and stop for one service, by node number. preempted: how many of the stopped
    replicas make room for which service. is_interrupted: whether a step stops the last replica that runs."""

    def __init__(self) -> None:
        self.starts: Counter[int] = Counter()
        self.stops: Counter[int] = Counter()
        self.preempted: Counter[str] = Counter()
        self.is_interrupted = False


class Forecast:
    """Runs the control loop on a copy of the state.

    `state` is a copy that this object may change. now_ms: the time on the cluster clock. measured: the leader's
    measurements, which are not changed."""

    def __init__(self, state: ClusterState, term: int, now_ms: int, measured: Measured | None = None) -> None:
        self.state = state
        self._scores = Scores(None if measured is None else measured.copy())
        self.steps: list[ForecastStep] = []
        self.tallies: dict[str, Tally] = {}
        """By service, in the order of their first change."""
        self.is_complete = True
        """Whether the plan covers everything until no more changes would follow."""
        self._term = term
        self._began_ms = self.now_ms = now_ms
        """The time when the last step is complete."""
        self._step: dict[str, list[int]] = {}

    def do(self, command: Command) -> Outcome:
        """Apply a command, and count what it starts and stops."""
        outcome = self.state.apply(self.state.applied_index + 1, self._term, command)
        for event in outcome.events:
            self._count(event)
        while has_undecided(self.state):
            if decided := plan_replacements(self.state):
                self.state.apply(self.state.applied_index + 1, self._term, decided)
        return outcome

    def settle(self) -> Generator[None]:
        """Apply step after step until nothing more happens. Yields after a few milliseconds of work."""
        while len(self.steps) < MOST_STEPS:
            plan = yield from self._next()
            if plan is None and self._complete_jobs():
                yield
                continue
            if plan is None:
                moment = next_moment(self.state, self.now_ms)
                if moment is None:
                    return
                if moment > self._began_ms + MOST_S * 1_000:
                    break
                self.now_ms = moment
                self.do(PassTime(term=self._term, clock_ms=moment))
                continue
            self._step = {}
            yield from self._carry_out(plan)
            for name in [name for name, (_, stops) in self._step.items() if stops]:
                self.tallies[name].is_interrupted |= not self.state.running_count(name)
            run_everything(self.state)
            starts, stops = (sum(counts[which] for counts in self._step.values()) for which in (0, 1))
            at_ms = self.now_ms - self._began_ms
            if self._step or not _only_admits(plan):
                self.steps.append(ForecastStep(at_ms=at_ms, starts=starts, stops=stops, services=tuple(self._step)))
            yield
        self.is_complete = False

    def _complete_jobs(self) -> bool:
        """Let the running replicas of jobs succeed if other services wait for that. Returns whether any has."""
        state, has_ended = self.state, False
        table = state.service_table()
        waiting = [
            service
            for service in table.unsettled()
            if state.has_waiting_version(service.name) or state.waits_to_start(service.name)
        ]
        needed = [other for service in waiting for other in list_with_dependencies(table, service)]
        jobs = [job.name for service in needed for job in list_jobs(service, table)]
        for job in dict.fromkeys(jobs):
            record = state.service(job)
            if record is None or (record.spec.restart.condition == "any" and not record.spec.is_job):
                continue
            tasks = state.desired_tasks(job).running().on(state.node_table().ready)
            for number in tasks.node_numbers():
                node = state.node_table().records[number]
                ended = state.desired_tasks(job).running().on_node(number).as_report(TaskState.COMPLETE)
                outcome = self.do(ReportTasks(node=node.name, incarnation=node.incarnation, updates=ended))
                has_ended = has_ended or (outcome.ok and not outcome.duplicate)
        return has_ended

    def _next(self) -> Generator[None, None, Plan | Command | None]:
        """Find the next step, in the order of the control loop: the oldest call, then repairs, then preemption for
        services that still wait, then the next moves of a rebalance."""
        state = self.state
        if self.now_ms <= state.clock_ms() and state.waits_for_time(self.now_ms):
            self.now_ms = state.clock_ms() + 1
        if self.now_ms > state.clock_ms():
            self.do(PassTime(term=self._term, clock_ms=self.now_ms))
        head = state.head()
        if head is not None:
            plan = yield from call_slices(state, head, self._scores)
            return ExecuteCall(call_id=head.id, term=self._term, made_at=state.applied_index, plan=plan)
        repair = yield from repair_slices(state, self.now_ms, self._scores)
        found = repair or plan_preemption(state, self.now_ms)
        if found is None and state.rebalance_is_due():
            return GoOnRebalance(term=self._term)
        return found

    def _carry_out(self, plan: Plan | Command) -> Generator[None]:
        """Apply a plan in parts, yielding in between. All stops come before all starts, as when the plan is applied at
        once."""
        if isinstance(plan, ExecuteCall):
            head = self.state.head()
            services = 0 if head is None else len(head.services)
            for until in (*range(CALL_SLICE, services, CALL_SLICE), 0):
                self.do(msgspec.structs.replace(plan, plan=Plan(), until=until))
                yield
            plan = plan.plan
        if not isinstance(plan, Plan):
            self.do(plan)
            return
        if any(part.preempted_by for part in plan.services):
            # Small, and a single entry, because the stopped replicas make room for the others in it.
            self.do(PlaceTasks(term=self._term, made_at=self.state.applied_index, plan=plan))
            return
        stops = [msgspec.structs.replace(part, starts=b"", devices=b"") for part in plan.services]
        starts = [piece for part in plan.services for piece in _pieces(part)]
        for part in (*stops, *starts):
            if part.starts or part.stops or part.retires or part.admits:
                made_at = self.state.applied_index
                self.do(PlaceTasks(term=self._term, made_at=made_at, plan=Plan(services=(part,))))
                yield

    # counting

    def _count(self, event: StateEvent) -> None:
        if event.kind not in ("tasks-placed", "tasks-stopped", "tasks-lost", "tasks-preempted"):
            return
        tally = self.tallies.setdefault(event.data["service"], Tally())
        counts = tally.starts if event.kind == "tasks-placed" else tally.stops
        for node, first, last in runs_of(event):
            counts[node] += last - first + 1
        if event.kind == "tasks-preempted":
            tally.preempted[event.data["by"]] += event.data["replicas"]
        step = self._step.setdefault(event.data["service"], [0, 0])
        step[event.kind != "tasks-placed"] += event.data["replicas"]


def _only_admits(plan: Plan | Command) -> bool:
    return isinstance(plan, Plan) and not any(part.starts or part.stops or part.retires for part in plan.services)


def _pieces(part: ServicePlan) -> list[ServicePlan]:
    """Split the starts of one service into plans of at most a thousand runs each."""
    run, mask = 3 * PLAN.itemsize, REPORT.itemsize
    return [
        msgspec.structs.replace(
            part,
            stops=b"",
            retires=b"",
            starts=part.starts[first * run : (first + RUNS_A_PIECE) * run],
            devices=part.devices[first * mask : (first + RUNS_A_PIECE) * mask],
        )
        for first in range(0, len(part.starts) // run, RUNS_A_PIECE)
    ]


def next_moment(state: ClusterState, now_ms: int) -> int | None:
    """The next time at which something happens only because time passes. None if there is none."""
    moments = [record.drain_ms for record in state.nodes() if record.drain_ms is not None]
    for record in state.unsettled():
        delay = restarts.delay(state.restarts(record.name), now_ms)
        if delay is not None:
            moments.append(delay.next_ms)
        policy = state.active_update(record.name)
        if policy is not None and record.update is not None:
            tasks = state.desired_tasks(record.name)
            new, delay_ms = tasks.of_version(record.template), round(policy.delay_s * 1_000)
            resting = new - new.unchanged_for(delay_ms, now_ms)
            if resting:
                moments.append(resting.first_change_ms() + delay_ms)
            moments.append(tasks.last_change_ms(record.update.started_ms) + math.ceil(monitored_ms(policy)))
            moments.append(record.update.held_until_ms)
    later = [moment for moment in moments if moment > now_ms]
    return min(later) if later else None
