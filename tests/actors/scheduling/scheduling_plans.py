"""Makes plans, and lets the control loop do what they predict."""

import random

from control_loop import ControlLoop
from scheduling_storm import Storm

from raftyard.actors.scheduling.preemption import plan_preemption
from raftyard.actors.scheduling.preview.effects import plan_slices
from raftyard.actors.scheduling.preview.forecast import next_moment
from raftyard.actors.state.forks import fork
from raftyard.actors.state.tables.services import list_with_dependencies
from raftyard.actors.state.tables.unreported_events import runs_of
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.task_states import TaskState


def finished(slices):
    while True:
        try:
            next(slices)
        except StopIteration as end:
            return end.value


def plan(loop, plan_request):
    return finished(plan_slices(fork(loop.state), plan_request, loop.term, loop.state.clock_ms()))


def running(nodes=3, capacity=10, **spec):
    loop = ControlLoop(nodes=nodes, capacity=capacity)
    loop.put(**spec)
    loop.settle()
    for node in loop.state.nodes():
        loop.all_run(node.name)
    return loop


class Ranked(Storm):
    """With priorities, and a leader that makes others go for what is higher."""

    def __init__(self, seed):
        super().__init__(seed)
        self.ranks = random.Random(f"ranks/{seed}")
        self.do(c.ChangeSettings(preemption=True))

    def put(self, name="web", version=None, **spec):
        return super().put(name, version, priority=self.ranks.choice((0, 15, 40, 90)), **spec)

    def next_command(self):
        plan = super().next_command() or plan_preemption(self.state)
        return c.PlaceTasks(term=self.term, made_at=self.index, plan=plan) if isinstance(plan, c.Plan) else plan


def awaited_jobs_succeed(storm):
    """Whether any replica has ended."""
    state, outcomes = storm.state, []
    waiting = [one for one in state.services() if state.waits_to_start(one.name) or state.has_waiting_version(one.name)]
    table = state.service_table()
    needed = [other for one in waiting for other in list_with_dependencies(table, table.known(one.name))]
    jobs = {job for one in needed for job, condition in one.spec.depends_on.items() if condition == "completed"}
    for job in state.services():
        if job.name in jobs and (job.spec.is_job or job.spec.restart.condition != "any"):
            for node in state.nodes():
                tasks = state.desired_tasks(job.name).running().on_node(node.number)
                if tasks and node.status == "ready":
                    ended = tasks.as_report(TaskState.COMPLETE)
                    report = c.ReportTasks(node=node.name, incarnation=node.incarnation, updates=ended)
                    outcomes.append(storm.do(report))
    return any(outcome.ok and not outcome.duplicate for outcome in outcomes)


def everything_goes_well(storm):
    """The loop's rounds with agents that do what they are told; (starts, stops) by service and node."""
    counts = {}

    def note(outcome):
        for event in outcome.events:
            if event.kind in ("tasks-placed", "tasks-stopped", "tasks-lost", "tasks-preempted"):
                for number, first, last in runs_of(event):
                    node = storm.state.node_table().records[number].name
                    pair = counts.setdefault((event.data["service"], node), [0, 0])
                    pair[event.kind != "tasks-placed"] += last - first + 1

    for _ in range(500):
        if storm.state.waits_for_time(storm.state.clock_ms()):
            note(storm.pass_time(0.001))
        command = storm.next_command()
        if command is not None:
            note(storm.do(command))
            for node in storm.state.nodes():
                if node.status == "ready":
                    storm.all_run(node.name)
            continue
        if awaited_jobs_succeed(storm):
            continue
        moment = next_moment(storm.state, storm.state.clock_ms())
        if moment is None:
            return counts
        note(storm.pass_time((moment - storm.state.clock_ms()) / 1_000))
    raise AssertionError("it does not come to rest")
