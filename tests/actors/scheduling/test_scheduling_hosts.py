"""Containers are spread over hosts when they start, and again after a host has returned."""

import pytest
from control_loop import ControlLoop
from still_leader import term_of

from raftyard.actors.leader.services.spreader import Spreader
from raftyard.actors.scheduling.placement.service_placer import Scores
from raftyard.actors.scheduling.repair_queue import RepairQueue
from raftyard.actors.scheduling.restraint import Restraint
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.units import NS_PER_MS

NODES = ("n0", "n1", "n2")


class Hosts(ControlLoop):
    """Three hosts, of which the last one is by far the emptiest."""

    def __init__(self):
        super().__init__()
        self.begin_term()
        for name in NODES:
            self.do(c.AddNode(name=name, host=name, port=None, capacity=100, rules=c.RULES, host_id=name))
            self.do(c.Observe(node=name, runtimes=("container",), volumes=()))
        self.put("other", replicas=21, placement={"constraints": ["node.name != n2"]})
        self.run(1)

    def begin_term(self):
        term = term_of(self.state, lambda: self.state.clock_ms() * NS_PER_MS, self.term)
        self.spreader = Spreader(term, lambda: self.silent)

    def run(self, seconds, *, ready=NODES, silent=()):
        """The leader's rounds, one every two seconds. Replicas start and stop on the `ready` nodes. Returns the fewest
        replicas of `web` that were running."""
        self.silent = silent
        fewest = self.state.running_count("web")
        for _ in range(0, seconds, 2):
            self.pass_time(2)
            for command in self.spreader.due_commands():
                self.do(command)
            restraint = Restraint(silent=silent, moving=self.spreader.moving)
            plan, _ = RepairQueue().next_plan(self.state, self.state.clock_ms(), Scores(), restraint)
            if plan is not None:
                self.do(c.PlaceTasks(term=self.term, made_at=self.index, plan=plan))
            fewest = min(fewest, self.state.running_count("web"))
            for node in ready:
                self.all_run(node)
        return fewest

    def spread(self):
        return [self.state.load_distribution("web").get(node, 0) for node in NODES]


def after_a_drain(**spec):
    hosts = Hosts()
    hosts.node("n2", availability="drain")
    hosts.put(**{"image": "web", "replicas": 3} | spec)
    hosts.run(40)
    hosts.node("n2", availability="active")
    return hosts


@pytest.mark.parametrize(
    ("spec", "spread"),
    [
        ({"image": "web", "replicas": 3}, [1, 1, 1]),
        ({"image": "web", "replicas": 1}, [0, 0, 1]),
        ({"image": "web", "replicas": 5}, [1, 2, 2]),
        ({"image": "web", "replicas": 3, "placement": {"profile": "spread"}}, [0, 0, 3]),
        ({"image": "web", "replicas": 3, "placement": {"profile": "binpack"}}, [3, 0, 0]),
        ({"image": "web", "replicas": 4, "placement": {"preferences": ["node.labels.zone"]}}, [2, 1, 1]),
        ({"replicas": 3}, [0, 0, 3]),
    ],
)
def test_containers_are_spread_over_hosts_first_and_by_load_second(spec, spread):
    hosts = Hosts()
    hosts.node("n0", labels={"zone": "a"})
    hosts.put(**spec)
    hosts.settle()
    assert hosts.spread() == spread


@pytest.mark.slow
@pytest.mark.parametrize("order", ["start-first", "stop-first"])
def test_updates_and_scaling_keep_them_spread(order):
    hosts = Hosts()
    for image, replicas in (("one", 6), ("two", 6), ("two", 3), ("three", 3)):
        hosts.put(image=image, replicas=replicas, update={"order": order})
        hosts.run(26)
        assert hosts.spread() == [replicas // 3] * 3


@pytest.mark.slow
@pytest.mark.parametrize("replicas", [3, 6])
def test_they_are_spread_again_without_a_gap_and_then_stay(replicas):
    hosts = after_a_drain(replicas=replicas)
    hosts.run(8)
    assert hosts.spread()[2] == 0
    assert hosts.run(30) == replicas
    assert hosts.spread() == [replicas // 3] * 3
    spread = hosts.tasks()
    hosts.run(70)
    assert hosts.tasks() == spread


@pytest.mark.slow
def test_a_move_is_in_progress_until_the_old_replica_has_stopped():
    hosts = after_a_drain()
    hosts.run(30, ready=("n2",))
    assert hosts.spread() == [1, 1, 1]
    assert hosts.spreader.in_progress(hosts.state) == ["web"]
    hosts.run(2)
    assert hosts.spreader.in_progress(hosts.state) == []


@pytest.mark.slow
def test_nothing_moves_to_a_host_that_is_silent_now_and_then():
    hosts = after_a_drain()
    for _ in range(3):
        hosts.run(8)
        hosts.run(2, silent=("n2",))
    assert hosts.spread()[2] == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "spec",
    [
        {"volumes": [{"source": "data", "target": "/data"}]},
        {"volumes": [{"source": "data-{{.Task.Slot}}", "target": "/data"}]},
        {"env": {"ID": "{{.Task.Slot}}"}},
        {"engine_options": {"endpoint_mode": "dnsrr"}},
        {"placement": {"profile": "spread"}},
        {"placement": {"preferences": ["node.labels.zone"]}},
        {"replicas": 2},
    ],
)
def test_replicas_that_are_bound_or_placed_as_requested_stay(spec):
    hosts = after_a_drain(**spec)
    before = hosts.tasks()
    hosts.run(50)
    assert before and hosts.tasks() == before


@pytest.mark.slow
@pytest.mark.parametrize("condition", ["any", "none"])
def test_a_move_that_fails_leaves_no_trace_and_is_repeated_much_later(condition):
    hosts = after_a_drain(restart={"condition": condition})
    before = hosts.tasks()
    hosts.run(16, ready=NODES[:2])
    node, task = hosts.tasks()[4]
    hosts.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, TaskState.FAILED)])))
    hosts.run(60)
    assert (hosts.tasks(), hosts.state.restarts("web")) == (before, b"")
    hosts.pass_time(600)
    hosts.run(14)
    assert hosts.spread() == [1, 1, 1]


@pytest.mark.slow
def test_a_move_that_a_drain_has_ended_is_repeated_when_the_host_is_active_again():
    hosts = after_a_drain()
    hosts.run(16, ready=NODES[:2])
    assert hosts.spreader.moving == ("web",)
    hosts.node("n2", availability="drain")
    hosts.run(10)
    hosts.node("n2", availability="active")
    hosts.run(30)
    assert hosts.spread() == [1, 1, 1]


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["time", "election"])
def test_a_move_that_is_given_up_stops_the_replica_that_is_not_ready(ending):
    hosts = after_a_drain()
    before = hosts.tasks()
    hosts.run(16, ready=NODES[:2])
    assert hosts.spread()[2] == 1
    if ending == "time":
        hosts.pass_time(600)
    else:
        hosts.begin_term()
    hosts.run(4, ready=NODES[:2])
    assert hosts.tasks() == before
