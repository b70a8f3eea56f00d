"""The check at the end of random stories notices clusters that have not converged."""

from typing import Any

import pytest
from checked_yard import CheckedYard
from convergence import node_for_one_more, why_not_converged

from raftyard.actors.leader.services import planner
from raftyard.actors.requests import AddNodeRequest, ChangeService, ChangeSettings
from raftyard.actors.state.values import commands
from raftyard.actors.state.values.number_runs import PLAN, pack


@pytest.fixture
def small() -> Any:
    with CheckedYard(seed=1, capacity=4, nodes=3) as yard:
        yard.settle()
        yield yard


def put(yard: CheckedYard, name: str, **spec: Any) -> None:
    yard.ask(ChangeService(service=name, body=spec))
    yard.settle()


@pytest.mark.slow
def test_the_check_finds_pending_replicas_that_a_node_could_run(small: CheckedYard, monkeypatch: pytest.MonkeyPatch):
    put(small, "web", replicas=14)
    assert why_not_converged(small.state(), small.running()) is None
    monkeypatch.setattr(planner.RepairQueue, "next_plan", lambda *_: (None, False))
    small.ask(AddNodeRequest())
    small.run(1.0)
    assert "web waits, and node_3 would take a replica" in str(why_not_converged(small.state(), small.running()))


@pytest.mark.slow
def test_the_check_finds_pending_replicas_that_could_preempt_others(
    small: CheckedYard, monkeypatch: pytest.MonkeyPatch
):
    put(small, "low", replicas=12, priority=10)
    put(small, "high", replicas=2, priority=90)
    state = small.state()
    assert node_for_one_more(state, state.service("high")) is None
    monkeypatch.setattr(planner, "plan_preemption", lambda *_: None)
    small.ask(ChangeSettings(body={"preemption": True}))
    small.run(1.0)
    assert "high waits, and node_0" in str(why_not_converged(small.state(), small.running()))
    monkeypatch.undo()
    small.run(1.0)
    assert why_not_converged(small.state(), small.running()) is None
    assert small.state().service("high").placed == 2
    assert small.state().why_waiting("low").startswith("preempted by high; no room: 2 of 12")


def test_a_task_that_runs_and_should_not_is_found(small: CheckedYard):
    put(small, "web", replicas=3)
    running = small.running()
    running["node_0"] = [*running["node_0"], 99]
    assert "node_0 runs" in str(why_not_converged(small.state(), running))


# -- a plan that the state refuses


@pytest.mark.slow
def test_a_plan_that_the_state_refuses_again_and_again_is_proposed_once_a_tick(
    small: CheckedYard, monkeypatch: pytest.MonkeyPatch
):
    """Whatever is wrong with a planner: the same again at once fills the log, and virtual time would stand still."""
    put(small, "web", replicas=3)
    beyond = commands.ServicePlan(service="web", starts=pack([(50, 1, 0)], PLAN))
    wrong = commands.Plan(services=(beyond,))
    monkeypatch.setattr(planner.RepairQueue, "next_plan", lambda *_: (wrong, True))
    before = small.node(small.leader()).raft.last_index
    small.run(1.0)
    entries = small.node(small.leader()).raft.last_index - before
    assert 10 <= entries <= 22  # the time and the plan, every tenth of a second
    assert small.state().service("web").placed == 3
