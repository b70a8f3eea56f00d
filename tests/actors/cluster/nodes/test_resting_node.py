"""A leader at rest leaves out ticks, and still meets its deadlines."""

from typing import Any

import pytest
from engine_yard import EngineYard
from failing_hosts import FailingHosts
from still_leader import count_ticks

from raftyard.actors import Actor, Virtual
from raftyard.actors.leader.ticks import DOZES_AFTER_S, ControlTick, Ticks
from raftyard.actors.requests import ChangeService, DescribeHealth, DescribeJoining
from raftyard.actors.units import NS_PER_MS
from raftyard.server.assembly import RAFT_BETWEEN_HOSTS


class Sleeper(Actor):
    """Rests whenever it may, and notes the time and the count of each tick."""

    def __init__(self, seen: list[tuple[int, int]]) -> None:
        super().__init__()
        self._seen = seen

    def on_start(self) -> None:
        self._ticks = Ticks(self.context, 1)
        self._ticks.wait_until(0)

    def on_receive(self, message: Any) -> None:
        if isinstance(message, ControlTick):
            self._ticks.count_tick()
            self._seen.append((self.context.now_ns() // NS_PER_MS, self._ticks.count))
            self._ticks.wait_until(None if self._ticks.is_calm else 0)
        else:
            self._ticks.wake()


def test_after_news_the_ticks_continue_as_if_none_had_been_left_out() -> None:
    seen: list[tuple[int, int]] = []
    with Virtual(seed=1) as system:
        system.spawn(Sleeper, "sleeper", seen)
        system.run(4.35)
        system.send("sleeper", "news")
        system.run(4.0)
    counts = [*range(1, 21), 30, 40, *range(44, 65), 70, 80]
    assert seen == [(100 * count, count) for count in counts]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "spec", "max_ticks"),
    [(1, {}, 4), (2, {}, 13), (1, {"mode": "cron", "schedule": "0 0 1 1 *"}, 4)],
    ids=["alone", "with another node", "with a schedule"],
)
def test_the_leader_of_one_host_rests(nodes: int, spec: dict[str, Any], max_ticks: int) -> None:
    with EngineYard(nodes=nodes) as yard:
        yard.serve(**spec)
        yard.run(5)
        assert count_ticks(yard.node(yard.leader()), yard.run, 3) <= max_ticks


@pytest.mark.slow
def test_after_a_long_rest_the_leader_only_wakes_up_every_other_second_until_there_is_news() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve()
        yard.run(20)
        node = yard.node(yard.leader())
        assert count_ticks(node, yard.run, 30) <= 20, "measuring the usage takes some more"
        yard.serve(replicas=1)
        assert count_ticks(node, yard.run, 1) >= 9


@pytest.mark.slow
def test_the_leader_rests_again_after_an_update_with_a_new_image() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=1)
        yard.run(5)
        yard.change("web", replicas=1, image="web:2")
        yard.run(40)
        assert count_ticks(yard.node(yard.leader()), yard.run, 30) <= 20


@pytest.mark.slow
def test_an_engine_at_rest_is_listed_rarely_and_a_crash_still_ends_the_rest(monkeypatch: pytest.MonkeyPatch) -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve()
        yard.run(15)
        calls, steps = [], yard.engine.steps
        monkeypatch.setattr(yard.engine, "steps", lambda method, *rest: calls.append(method) or steps(method, *rest))
        yard.run(12)
        assert 1 <= calls.count("observe") <= 2
        before = yard.running_ids()
        yard.engine.restart(yard.system.now_ns, 0, loses_replicas=True, exit_code=1)
        yard.until(lambda: yard.running_ids() not in ([], before), 2)


class RestingHosts(FailingHosts):
    """Three hosts with the timeouts of real ones, and a replica on each. The first one leads."""

    raft = RAFT_BETWEEN_HOSTS

    def __init__(self) -> None:
        super().__init__()
        self.ask("a", ChangeService(service="web", body={"image": "web", "replicas": 3}))
        self.run(15)
        assert self.leader("a") == "node_0"

    def statuses(self) -> list[str]:
        return [node.status for node in self.node("a", "node_0").state.nodes()]


@pytest.mark.slow
def test_the_leader_of_three_hosts_rests() -> None:
    with RestingHosts() as hosts:
        cell = hosts.node("a", "node_0").context.cell
        before = cell.handled
        hosts.run(10)
        assert cell.handled - before < 120, "Raft's heartbeats and their answers are 60 of them"
        hosts.run(DOZES_AFTER_S)
        assert count_ticks(hosts.node("a", "node_0"), hosts.run, 30) < 25


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("phase_s", [0.0, 0.6, 20.0, 20.7, 21.4])
def test_a_leader_at_rest_notices_a_lost_host_in_time(phase_s: float) -> None:
    with RestingHosts() as hosts:
        hosts.run(phase_s)
        lost_s = hosts.now_s
        with hosts.dead_host("c"):
            hosts.run(2.6)
            assert [one["kind"] for one in hosts.ask("a", DescribeHealth())["problems"]] == ["nodes-silent"]
            hosts.run(lost_s + 9.4 - hosts.now_s)
            assert hosts.statuses() == ["ready", "ready", "ready"]
            hosts.run(0.9)
            assert hosts.statuses() == ["ready", "ready", "down"]


@pytest.mark.slow
def test_a_worker_lets_the_leader_rest_and_its_loss_is_noticed_in_time() -> None:
    with RestingHosts() as hosts:
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.ask("a", DescribeJoining(replace=True, for_workers=True))
        hosts.join("d", secret="for workers")
        hosts.run(6)
        assert len(hosts.voters("a")) == 3
        assert count_ticks(hosts.node("a", "node_0"), hosts.run, 3) <= 8
        with hosts.dead_host("d"):
            hosts.run(9.4)
            assert hosts.statuses() == ["ready"] * 4
            hosts.run(0.9)
            assert hosts.statuses() == ["ready", "ready", "ready", "down"]
