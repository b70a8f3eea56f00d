"""Agent: runs a node's replicas and reports their states.

The leader's assignments are always complete: the agent starts what is new, stops what is no longer listed, and
answers with the state of every task of the version that it has reached. A lost answer is replaced by asking again. An
agent that has restarted runs nothing, and reports this until it receives assignments.
"""

from typing import Any

import msgspec
import numpy as np
import numpy.typing as npt

from ..messages import (
    ORCHESTRATOR,
    AgentReport,
    MeasureMemory,
    MeasureUsage,
    MembersReport,
    MemoryReport,
    Message,
    NestedNodesRun,
    OrderMembers,
    ReportAcknowledged,
    RunNestedNodes,
    RunTasks,
    ServiceUsage,
    VolumeJob,
)
from ..messages.host import EngineStarted
from ..messages.pools import PoolsReport
from ..state.simulation.usage import usage_of_one
from ..state.specs.service import Simulated
from ..state.values.number_runs import REPORT, are_among, collect, expand, pack
from ..state.values.records import AssignedTasks, Assignments
from ..state.values.task_states import TaskState
from ..system import Actor
from . import NestedRuntime
from .desired_replicas import RuntimeOffer
from .engine_messages import MeasureReplicas, OrderReplicas, ReplicaStates, ReplicasUse, engine_actor
from .engine_replicas import NOTHING_YET, EngineReplicas
from .usage import UsageCollector

REPEAT_S = 0.3
MAX_ASK_S = 5.0
"""An agent that gets no answer backs off until it asks only at this interval. Otherwise, thousands of nodes would
overload a busy leader."""
HOST_AGAIN_S = 0.5
RUN_AGAIN_S = 10.0
SIMULATED_JOB_S = 1.0
"""How long a node without an engine pretends to copy a volume."""
INCARNATIONS_PER_START = 1 << 20
"""How many incarnation numbers an agent has during one start of the program. The next start uses the following
range."""

RUNS_AT_ONCE = Simulated()
"""The default behaviour of a simulated replica: it runs as soon as it is started, until it is stopped."""

Ids = npt.NDArray[np.int64]


class _RepeatReport(Message, frozen=True, kw_only=True, gc=False):
    """A timer: ask again if no assignments have arrived."""

    waited_s: float = REPEAT_S


class _Advance(Message, frozen=True, kw_only=True, gc=False):
    """A timer: these simulated tasks have reached their next state. `then` describes how they continue."""

    tasks: tuple[int, ...]
    state: int
    then: Simulated | None


class _RepeatChange(Message, frozen=True, kw_only=True, gc=False):
    """A timer: repeat the report if nobody has acknowledged the latest changes."""


class _RunAgain(Message, frozen=True, kw_only=True, gc=False):
    """A timer: tell the engines again what should run."""


class _EndJobs(Message, frozen=True, kw_only=True, gc=False):
    """A timer: these simulated jobs have ended."""

    jobs: tuple[VolumeJob, ...]


class _HostAgain(Message, frozen=True, kw_only=True, gc=False):
    """A timer: report again which nodes of nested clusters are placed here."""


class Agent(Actor):
    """Runs the replicas of one node. Containers and processes run on the engines in `offer`, which outlive this actor,
    and `nested_nodes.py` handles the nodes of nested clusters. All other replicas are simulated, with the behaviour in
    their service's spec.

    `node` is the node's actor, and `cluster` its cluster. `starts` counts the starts of the program with the same
    data. Agents of earlier starts no longer run anything.
    """

    def __init__(
        self,
        node: str,
        starts: int = 0,
        cluster: str = "0",
        offer: RuntimeOffer = RuntimeOffer(),  # noqa: B008
    ) -> None:
        super().__init__()
        self._starts = starts
        self._node = node
        self._version = NOTHING_YET
        self._running: Ids = np.zeros(0, dtype=np.int64)
        """All assigned tasks, in any state."""
        self._states: dict[int, int] = {}
        """The states of the tasks whose behaviour differs from the default."""
        self._loaded: tuple[AssignedTasks, ...] = ()
        """Assigned tasks that use resources."""
        # Tasks that were stopped on the way to each version. They are reported until the leader has them in its log.
        self._stopped_ids: dict[int, Ids] = {}
        self._started = 0
        self._stopped = 0
        self._change = 0
        self._acknowledged = 0
        self._is_overdue = False
        """Whether the agent has had to ignore assignments with real replicas, as after a reboot. The first time, it
        sends a report at once."""
        self._nested = NestedRuntime(cluster)
        self._is_hosting = False
        self._offer = offer
        self._on_engines = EngineReplicas("", offer)
        self._measuring: UsageCollector | None = None

    @property
    def has_assignments(self) -> bool:
        """Whether a leader has told it what to run since it started."""
        return self._version != NOTHING_YET

    def on_start(self) -> None:
        """Request the first assignments. The leader may believe that replicas of an earlier incarnation still run."""
        self.context.after(REPEAT_S, _RepeatReport())
        if self._offer.kinds:
            self._on_engines = EngineReplicas(self.context.name, self._offer)
            self._change = 1  # The leader does not know yet what this node can run.
            self._report(self._node)
            self.context.after_aligned(RUN_AGAIN_S, _RunAgain())

    def on_receive(self, message: Any) -> None:
        """Handle assignments from the leader, reports from the engines, and timers."""
        match message:
            case RunTasks():
                self._run_tasks(message)
            case ReplicaStates() if self._on_engines.answered(message):
                self._states.update(self._on_engines.states())
                self._report_change()
                self._tell_engines()  # The states decide which replicas have run, and which engine gets a job.
            case EngineStarted():
                self._tell_engines()
            case _RunAgain():
                self._tell_engines()
                self.context.after_aligned(RUN_AGAIN_S, _RunAgain())
            case _Advance():
                self._advance(message)
            case MeasureUsage():
                self._measure(message)
            case OrderMembers() if "container" in self._offer.kinds:
                orders = OrderReplicas(cluster=self._offer.cluster, node=self._on_engines.node, orders=message.orders)
                self.context.send(engine_actor("container"), orders)
            case MeasureMemory():
                question = msgspec.structs.replace(message, cluster=self._offer.cluster, node=self._on_engines.node)
                self.context.send(engine_actor("container"), question)
            case MembersReport() | PoolsReport() | MemoryReport():
                self.context.send(self._node, message)
            case ReplicasUse() if self._measuring is not None and self._measuring.add(message):
                self.context.send(self._node, self._measuring.report())
            case ReportAcknowledged() if message.incarnation == self._incarnation():
                self._acknowledged = max(self._acknowledged, message.change)
            case _RepeatReport(waited_s=waited_s) if self._version == NOTHING_YET:
                self._report(self._node)
                wait_s = min(2 * waited_s, MAX_ASK_S)
                self.context.after(wait_s, _RepeatReport(waited_s=wait_s))
            case _RepeatChange() if self._change > self._acknowledged:
                self._report(self._node)
                self.context.after(REPEAT_S, _RepeatChange())
            case NestedNodesRun() if self._nested.answered(message):
                self._states.update(self._nested.states())
                self._report_change()
            case _EndJobs():
                self._on_engines.end_jobs(message.jobs)
                self._report_change()
            case _HostAgain():
                self._is_hosting = bool(self._nested)
                if self._nested:
                    self._request_nested_nodes(self._nested.again())
                    self.context.after(HOST_AGAIN_S, _HostAgain())

    def _run_tasks(self, message: RunTasks) -> None:
        """Follow the assignments, and answer with a report. Older assignments are answered with the current version."""
        if self._on_engines and not self._acknowledged:
            # The leader does not know yet what this node can run, and would have everything simulated.
            if message.assignments.templates and not self._is_overdue:
                self._is_overdue = True
                self._report(self._node)
            return
        if message.assignments.version >= self._version:
            if new := self._on_engines.take_jobs(message.jobs):
                self.context.after(SIMULATED_JOB_S, _EndJobs(jobs=new))
            self._follow_assignments(message.assignments, message.has_run)
        for version in [version for version in self._stopped_ids if version <= message.settled]:
            del self._stopped_ids[version]
        self._report(message.reply_to)

    def _report(self, to: str) -> None:
        """Send the state of every task, and what else the leader needs to know about this node."""
        version = self._version
        observed = None
        if self._on_engines:
            # A version is not confirmed while an engine has not received it, or cannot report on it.
            version = min(version, self._on_engines.version())
            # Included every time. An agent that omitted this after a restart would appear to have lost its engine.
            is_news = self._change > self._acknowledged
            observed = self._on_engines.observed() if is_news else self._on_engines.offers()
        self.context.send(
            to,
            AgentReport(
                version=version,
                incarnation=self._incarnation(),
                updates=self._pack_states(),
                change=self._change,
                observed=observed,
                lost_engine=self._on_engines.lost_engine(),
                images=self._on_engines.images(),
                jobs=self._on_engines.job_statuses(),
                outage=self._on_engines.outage(),
                visits=self._on_engines.visits(),
            ),
        )

    def _incarnation(self) -> int:
        return self._starts * INCARNATIONS_PER_START + self.context.incarnation

    def _follow_assignments(self, assignments: Assignments, has_run: tuple[int, ...]) -> None:
        """Pass real replicas on to their engines, and start and stop the simulated ones."""
        assignments = _with_started(assignments, self._running)
        wanted = _task_ids(assignments)
        stopped = self._running[~are_among(self._running, wanted)]
        if self._on_engines:
            # Replicas on an engine have not ended until the engine says so.
            is_on_engine = [task in self._on_engines for task in stopped.tolist()]
            ends_later = stopped[np.array(is_on_engine, dtype=bool)]
            self._on_engines.assign(assignments, has_run)
            self._tell_engines()
        for run in assignments.runs:
            if run.simulate != RUNS_AT_ONCE and run.first_task not in self._on_engines:
                self._simulate_start(run)
        self._started += wanted.size - (self._running.size - stopped.size)
        self._stopped += stopped.size
        if stopped.size:
            ended = stopped[~are_among(stopped, ends_later)] if self._on_engines else stopped
            self._stopped_ids[assignments.version] = ended
            if self._states:
                for task in stopped.tolist():
                    self._states.pop(task, None)
        self._loaded = tuple(
            [run for run in assignments.runs if run.simulate.has_load and run.first_task not in self._on_engines]
        )
        self._running = wanted
        self._version = assignments.version
        self._request_nested_nodes(self._nested.reach(assignments))
        self._states.update(self._nested.states())
        self._states.update(self._on_engines.states())

    # -- replicas on engines

    def _tell_engines(self) -> None:
        """Send each engine everything that it should run for this node."""
        for kind, message in self._on_engines.run_requests():
            self.context.send(engine_actor(kind), message)

    # -- nodes of nested clusters

    def _request_nested_nodes(self, requests: tuple[RunNestedNodes, ...]) -> None:
        """Ask the Orchestrator to run the nodes of nested clusters. The requests are repeated periodically, because no
        other actor remembers them."""
        for request in requests:
            self.context.send(ORCHESTRATOR, request)
        if requests and not self._is_hosting:
            self._is_hosting = True
            self.context.after(HOST_AGAIN_S, _HostAgain())

    # -- resource usage

    def _measure(self, message: MeasureUsage) -> None:
        """Report the usage of running replicas once the engines have answered. Replicas in other states count as using
        nothing."""
        self._measuring = UsageCollector(message, self._used_in_simulation(message), self._offer.kinds)
        for kind in self._offer.kinds:
            self.context.send(
                engine_actor(kind),
                MeasureReplicas(
                    agent=self.context.name,
                    cluster=self._offer.cluster,
                    node=self._on_engines.node,
                    round=message.round,
                ),
            )
        if self._measuring.is_complete:
            self.context.send(self._node, self._measuring.report())

    def _used_in_simulation(self, message: MeasureUsage) -> list[ServiceUsage]:
        running: dict[str, int] = {}
        behaviours = {run.service: run.simulate for run in self._loaded}
        for run in self._loaded:
            running[run.service] = running.get(run.service, 0) + self._count_running(run)
        services = []
        for service, sharing, since_ms in message.loads:
            count = running.get(service, 0)
            if count:
                per_replica = usage_of_one(behaviours[service], sharing, since_ms)
                totals = tuple([(metric, used * count) for metric, used in per_replica.items()])
                services.append(ServiceUsage(service=service, replicas=count, totals=totals))
        return services

    def _count_running(self, run: AssignedTasks) -> int:
        if not self._states:
            return run.count
        ids = range(run.first_task, run.first_task + run.count)
        return sum(self._states.get(id, TaskState.RUNNING) == TaskState.RUNNING for id in ids)

    # -- simulated behaviour

    def _simulate_start(self, run: AssignedTasks) -> None:
        """Start the new simulated replicas of a run."""
        ids = np.arange(run.first_task, run.first_task + run.count)
        new = tuple(np.setdiff1d(ids, self._running, assume_unique=True).tolist())
        if not new:
            return
        behaviour = run.simulate
        if behaviour.fails_to_start:
            self._states.update(dict.fromkeys(new, int(TaskState.STARTING)))
            self.context.after(behaviour.start_s, _Advance(tasks=new, state=TaskState.FAILED, then=None))
        elif behaviour.start_s:
            self._states.update(dict.fromkeys(new, int(TaskState.STARTING)))
            self.context.after(behaviour.start_s, _Advance(tasks=new, state=TaskState.RUNNING, then=behaviour))
        else:
            self._run_for(new, behaviour)

    def _run_for(self, tasks: tuple[int, ...], behaviour: Simulated) -> None:
        """Mark simulated replicas as running, and schedule their end if they have one."""
        self._states.update(dict.fromkeys(tasks, int(TaskState.RUNNING)))
        if behaviour.run_s is not None:
            end = TaskState.FAILED if behaviour.exit_code else TaskState.COMPLETE
            self.context.after(behaviour.run_s, _Advance(tasks=tasks, state=end, then=None))

    def _advance(self, message: _Advance) -> None:
        """Continue the tasks that were not stopped in the meantime, and report them."""
        tasks = tuple([task for task in message.tasks if task in self._states])
        if not tasks:
            return
        if message.then is not None:
            self._run_for(tasks, message.then)
        else:
            self._states.update(dict.fromkeys(tasks, int(message.state)))
        self._report_change()

    def _report_change(self) -> None:
        """Report a change, and repeat that until the leader has acknowledged it."""
        is_silent = self._change <= self._acknowledged
        self._change += 1
        self._report(self._node)
        if is_silent:
            self.context.after(REPEAT_S, _RepeatChange())

    def _pack_states(self) -> bytes:
        """Encode the states of the assigned tasks, and of the tasks that were stopped recently."""
        ids = np.concatenate((self._running, *self._stopped_ids.values()))
        states = np.full(ids.size, int(TaskState.RUNNING), dtype=np.int64)
        states[self._running.size :] = int(TaskState.SHUTDOWN)
        if self._states:
            known_states = [self._states.get(task, int(TaskState.RUNNING)) for task in self._running.tolist()]
            states[: self._running.size] = known_states
        if leaving := self._on_engines.leaving():
            ids = np.append(ids, np.array(list(leaving), dtype=np.int64))
            states = np.append(states, np.array(list(leaving.values()), dtype=np.int64))
        return pack(collect(ids, states), REPORT)

    def statistics(self) -> dict[str, int | float | str]:
        return super().statistics() | {
            "running": int(self._running.size),
            "started": self._started,
            "stopped": self._stopped,
        }


def _with_started(assignments: Assignments, running: Ids) -> Assignments:
    """Keep tasks that have already started among the assigned ones, even if they should wait now."""
    started = [
        msgspec.structs.replace(run, first_slot=run.first_slot + offset, first_task=task, count=1)
        for run in assignments.waiting
        for offset, task in enumerate(range(run.first_task, run.first_task + run.count))
        if task in running
    ]
    if not started:
        return assignments
    return msgspec.structs.replace(assignments, runs=(*assignments.runs, *started))


def _task_ids(assignments: Assignments) -> Ids:
    first = np.array([run.first_task for run in assignments.runs], dtype=np.int64)
    count = np.array([run.count for run in assignments.runs], dtype=np.int64)
    return np.sort(expand(first, count)) if first.size else first
