"""A service call that was accepted is executed once and in order, whatever happens to the server that accepted it."""

import pytest
from checked_yard import CheckedYard, History

from raftyard.actors.errors import InvalidRequest, QueueFull, TimedOut, Unavailable, UnknownCall
from raftyard.actors.messages import HOST, ORCHESTRATOR
from raftyard.actors.orchestrator import start_orchestrator
from raftyard.actors.requests import SubmitServiceCall
from raftyard.actors.state.tables import call_queue
from raftyard.actors.state.values import commands
from raftyard.actors.storage.simulated import DiskFaults

pytestmark = pytest.mark.slow


class StoringYard(CheckedYard):
    """Three nodes on simulated disks."""

    def __init__(self, **settings) -> None:
        super().__init__(nodes=3, disks=DiskFaults(), **settings)

    def __enter__(self) -> StoringYard:
        super().__enter__()
        self.home = self.front()._data
        self.waiting = self.home.waiting
        self.run(2)
        return self

    def lose_leader(self) -> None:
        self.cut(*[(a, b) for a in self.names() for b in self.names() if a != b])
        self.until(lambda: self.front().leader is None)

    def restart(self) -> None:
        for name in (ORCHESTRATOR, HOST):
            self.system.stop(name)
        self.run(0.0)
        self.home.starts += 1
        start_orchestrator(self.system, self.settings, {"0": self.home})
        self.run(0.0)

    def scale(self, replicas: int, **request) -> str:
        return self.ask(scaling(replicas, **request))["service_id"]

    def recover(self) -> None:
        self.heal()
        self.run(3)
        self.settle()

    def list_submitted(self) -> list[str]:
        """List the calls in the order in which they have entered the queue of the log."""
        events = {event.data["call"]: None for event in self.events("call-submitted")}
        return list(events)

    def count_executions(self) -> dict[str, int]:
        return History(self.promises.raft()).executed


def scaling(replicas: int, **request) -> SubmitServiceCall:
    return SubmitServiceCall(body={"container": {"name": "web", "replicas": replicas}}, **request)


@pytest.fixture
def yard():
    with StoringYard() as yard:
        yield yard


def test_calls_without_a_leader_keep_their_order_across_restarts(yard):
    yard.lose_leader()
    calls = []
    for replicas in (1, 3, 5):
        calls += [yard.scale(replicas), yard.scale(replicas + 1)]
        yard.restart()
    assert yard.call(calls[0])["status"] == "spreading pending"
    yard.heal()
    yard.until(lambda: yard.front().leader, step_s=0.001)

    calls.append(yard.scale(7))

    yard.recover()
    assert yard.list_submitted() == calls and yard.count_executions() == dict.fromkeys(calls, 1)
    assert yard.state().service("web").replicas == 7 and not yard.waiting.commands


@pytest.mark.parametrize("wait_s", [None, 0.0, 0.5, 3.0])
@pytest.mark.parametrize("has_leader", [False, True])
def test_a_call_is_on_the_disk_before_any_answer(yard, has_leader, wait_s):
    if has_leader:
        yard.cut(*[(a, b) for a in yard.names() for b in yard.names() if a != b])
    else:
        yard.lose_leader()
    answer = yard.later(scaling(2, wait_s=wait_s))
    stored = []
    answer.on_settled(lambda _: stored.extend(yard.waiting.commands))
    assert yard.system.run_until(lambda: answer.kept, 10) and stored

    yard.restart()

    yard.recover()
    assert yard.count_executions() == {answer.result()["service_id"]: 1}


def test_a_call_that_a_leader_commits_in_time_needs_no_file(yard):
    yard.scale(2)
    yard.run(5)
    assert "cluster/0/calls" not in yard.system.names()


@pytest.mark.parametrize("steps", range(0, 120, 8))
def test_calls_are_executed_once_wherever_the_server_crashes_on_their_way(yard, steps):
    yard.lose_leader()
    calls = [yard.scale(replicas) for replicas in (1, 2, 3)]
    yard.heal()
    assert yard.system.run_until(lambda: yard.front().leader, 10)
    for _ in range(steps):
        yard.system.step()

    yard.restart()

    yard.recover()
    assert yard.count_executions() == dict.fromkeys(calls, 1) and yard.state().service("web").replicas == 3


@pytest.mark.parametrize("returning", [(1, 2, 3), (1, 3), (2,)], ids=str)
def test_a_call_whose_removal_was_lost_is_not_repeated_even_if_the_log_has_forgotten_it(yard, monkeypatch, returning):
    monkeypatch.setattr(call_queue, "FINISHED_KEPT", 1)
    yard.lose_leader()
    calls = [yard.scale(replicas) for replicas in (1, 2, 3)]
    on_disk = dict(yard.waiting.commands)
    yard.recover()
    calls += [yard.scale(replicas, wait_s=5.0) for replicas in (4, 5)]
    with pytest.raises(UnknownCall):
        yard.call(calls[0])

    yard.waiting.commands = {number: on_disk[number] for number in returning}
    yard.restart()

    yard.recover()
    assert yard.count_executions() == dict.fromkeys(calls, 1) and yard.state().service("web").replicas == 5
    assert not yard.waiting.commands


def test_a_stored_call_waits_its_turn_while_the_queue_of_the_log_is_full(yard, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(commands, "MAX_QUEUED_CALLS", 0)
        with pytest.raises(QueueFull):
            yard.scale(9)
        yard.lose_leader()
        calls = [yard.scale(replicas) for replicas in (1, 2, 3)]
        yard.heal()
        yard.run(3)
        yard.restart()
        yard.run(3)
        assert len(yard.waiting.commands) == 3

    yard.recover()
    assert yard.list_submitted() == calls and yard.state().service("web").replicas == 3


@pytest.mark.parametrize(("fault", "reason"), [("full", "No space left.*free some space"), ("read-only", "Read-only")])
def test_a_call_that_the_disk_cannot_take_is_refused_and_never_executed(yard, fault, reason):
    yard.lose_leader()
    first = yard.scale(1)
    yard.waiting.disk.fault = fault

    with pytest.raises(Unavailable, match=f"the service call was refused.*{reason}"):
        yard.scale(2, idempotency_key="k")

    yard.waiting.disk.fault = ""
    last = yard.scale(3, idempotency_key="k")
    yard.recover()
    assert yard.list_submitted() == [first, last] and yard.state().service("web").replicas == 3


def test_a_call_that_a_leader_may_have_is_not_called_refused_if_the_disk_is_full(yard):
    yard.waiting.disk.fault = "full"
    yard.cut(*[(a, b) for a in yard.names() for b in yard.names() if a != b])

    with pytest.raises(TimedOut, match="may still be executed"):
        yard.scale(2)


def test_a_disk_that_hangs_accepts_nothing_and_blocks_nothing(yard):
    yard.lose_leader()
    yard.waiting.disk.fault = "frozen"

    with pytest.raises(TimedOut, match="may still be executed"):
        yard.scale(2)

    yard.recover()
    assert yard.submit(web=3)["status"] == "executed"
    yard.waiting.disk.fault = ""
    yard.run(3)
    assert not yard.waiting.commands


def test_a_crash_of_the_writer_refuses_its_call_and_no_other(yard):
    yard.lose_leader()
    answer = yard.later(scaling(1))
    yard.run(0.0)

    yard.crash("cluster/0/calls")

    call = yard.scale(2)
    assert isinstance(answer.error, Unavailable)
    yard.recover()
    assert yard.count_executions() == {call: 1}


def test_the_limit_and_the_keys_of_waiting_calls_survive_a_restart():
    with StoringYard(queue_limit=2) as yard:
        yard.lose_leader()
        yard.scale(1, idempotency_key="k")
        yard.scale(2)

        yard.restart()

        with pytest.raises(InvalidRequest, match="different body"):
            yard.scale(5, idempotency_key="k")
        with pytest.raises(QueueFull):
            yard.scale(3)
