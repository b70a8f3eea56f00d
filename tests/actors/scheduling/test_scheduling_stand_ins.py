"""When a replica that was replaced on a silent host has to stop."""

import pytest
from control_loop import ControlLoop

from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.number_runs import report_updates
from raftyard.actors.state.values.task_states import TaskState


def returned(services=("web",)):
    """The third of three hosts is back, and the successors of its replicas have not started."""
    loop = ControlLoop()
    for name in ("n0", "n1", "n2"):
        loop.do(c.AddNode(name=name, host=name, port=None, capacity=4, host_id=name))
        loop.do(c.Observe(node=name, runtimes=("container",)))
    for service in services:
        loop.put(service, image="web", replicas=3)
    loop.settle()
    for name in ("n0", "n1", "n2"):
        loop.all_run(name)
    loop.status("n2", "down")
    loop.settle()
    loop.status("n2", "ready")
    return loop


def assigned(loop, node="n2"):
    return [run.service for run in loop.state.assignments(node).runs]


@pytest.mark.parametrize("services", [("web",), ("web", "api")])
def test_it_runs_beside_its_successor_until_that_is_ready(services):
    loop = returned(services=services)
    loop.state.restore(loop.state.snapshot())
    assert assigned(loop) == list(services)
    assert len(assigned(loop, "n0") + assigned(loop, "n1")) == 3 * len(services)
    loop.all_run("n1")
    assert "n2" in loop.all_run("n0").assignments
    assert assigned(loop) == []


def test_it_outlasts_a_successor_that_fails():
    loop = returned()
    node, task = loop.tasks()[3]
    loop.do(c.ReportTasks(node=node, incarnation=1, updates=report_updates([(task, TaskState.FAILED)])))
    assert assigned(loop) == ["web"]


@pytest.mark.parametrize(
    "change",
    [
        lambda loop: loop.put(image="web", replicas=2),
        lambda loop: loop.do(c.RemoveService(name="web")),
        lambda loop: loop.node("n2", availability="drain"),
        lambda loop: loop.put("big", replicas=1, reservations={"slots": 4}),
    ],
    ids=["scaled down", "removed", "drained", "room needed"],
)
def test_it_stops_if_it_is_not_needed_or_in_the_way(change):
    loop = returned()
    change(loop)
    loop.settle()
    assert "web" not in assigned(loop)


def test_a_drain_waits_for_the_successor_with_start_first():
    loop = returned()
    loop.put(image="web", replicas=3, update={"order": "start-first"})
    loop.node("n2", availability="drain")
    assert assigned(loop) == ["web"]


def test_entries_of_rules_8_stop_it_at_once():
    loop = ControlLoop().replay(8, "n2 returns before the successor of its replica starts")
    assert assigned(loop) == []
