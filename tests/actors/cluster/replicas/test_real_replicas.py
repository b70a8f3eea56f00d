"""Services of a whole cluster whose replicas are containers, on a simulated engine."""

from itertools import combinations
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.errors import UnknownService
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.leader.nodes.liveness import DOWN_AFTER_MS
from raftyard.actors.messages import AgentReport, agent_actor
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.engine.ports import KNOWN_S
from raftyard.actors.replicas.images import keeper as image_keeper
from raftyard.actors.requests import DescribeLogs, DescribeService, DescribeTasks, RemoveService
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow


def test_a_service_runs_as_containers_of_one_image() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.settle()
        assert {one.digest for one in yard.engine.seen()} == {yard.engine.seen()[0].digest}
        assert list(yard.engine.images.present) == ["web", "web@sha256:0003"]
        assert yard.ask(DescribeService(service="web"))["placed"] == 3


def test_a_killed_replica_is_replaced_at_once() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.settle()
        yard.engine.kill(yard.system.now_ns)
        assert len(yard.there()) == 2
        yard.until_running(3, within_s=1.0)
        yard.settle()


def test_an_update_replaces_the_containers_and_removes_the_old_ones() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.settle()
        before = {one.id for one in yard.engine.seen()}
        yard.serve(replicas=3, env={"A": "1"}, update={"parallelism": 0, "monitor_s": 0})

        def are_new() -> bool:
            there = yard.engine.seen()
            return len(there) == 3 and not before & {one.id for one in there}

        yard.until(are_new)
        yard.settle()
        assert yard.engine.broken == []


def test_a_removed_service_leaves_nothing_behind() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=5)
        yard.until_running(5)
        yard.ask(RemoveService(service="web"))
        yard.until(lambda: not yard.engine.seen())
        yard.settle()


def test_a_finished_job_stays_finished_when_agents_and_the_engine_actor_start_again() -> None:
    with EngineYard() as yard:
        yard.serve("job", mode="replicated-job", replicas=4, simulate={"run_s": 1})
        yard.until(lambda: yard.ask(DescribeService(service="job"))["completed"] == 4)
        for node in yard.names():
            yard.crash(agent_actor("0", node))
        yard.crash("engine/container")
        yard.run(20)
        assert sum(yard.engine.starts.values()) == 4
        assert [replica.state for replica in yard.engine.seen()] == ["ended"] * 4


@pytest.mark.parametrize("seed", range(5))
def test_a_crashed_agent_finds_its_containers_again(seed: int) -> None:
    with EngineYard(seed) as yard:
        yard.serve(replicas=5)
        yard.until_running(5)
        yard.settle()
        before = yard.engine.seen()
        for node in yard.names():
            yard.crash(agent_actor("0", node))
        yard.run(5)
        yard.settle()
        assert yard.engine.seen() == before


def test_an_image_that_does_not_exist_is_the_reason_that_nothing_runs() -> None:
    with EngineYard() as yard:
        yard.serve(image="missing", replicas=1, restart={"delay_s": 5})
        yard.until(lambda: yard.events("tasks-ended"))
        assert yard.engine.seen() == ()
        assert yard.events("tasks-ended")[0].data["states"] == {"REJECTED": 1}


def test_images_that_no_replica_has_needed_for_a_while_are_removed(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cleanup, "PRUNE_S", 20.0)
    monkeypatch.setattr(image_keeper, "UNUSED_S", 100.0)
    with EngineYard() as yard:
        yard.serve(image="web:1", replicas=1)
        yard.until_running(1)
        yard.serve(image="web:2", replicas=1)
        yard.run(20)
        yard.serve(image="web:3", replicas=1)
        yard.run(60)
        assert {"web:1@sha256:0005", "web:2@sha256:0005", "web:3@sha256:0005"} <= set(yard.engine.images.present)
        yard.run(200)
        assert list(yard.engine.images.present) == ["web:2@sha256:0005", "web:3@sha256:0005"], "2 is for a rollback"


def test_the_image_of_an_update_is_pulled_while_the_old_replica_stops() -> None:
    with EngineYard(faults=EngineFaults(ignored_signals=1.0)) as yard:
        yard.serve(image="web:1", replicas=1, stop_grace_period_s=10)
        yard.until_running(1)
        (before,) = yard.running_ids()
        yard.serve(image="web:2", replicas=1)
        yard.run(3)
        assert yard.running_ids() == [before]
        assert "web:2@sha256:0005" in yard.engine.images.present
        yard.settle()
        yard.until_running(1)
        assert before not in yard.running_ids()


def test_no_replica_is_replaced_while_the_engine_is_unavailable() -> None:
    with EngineYard(faults=EngineFaults(lost_events=0.5)) as yard:
        yard.serve(replicas=5)
        yard.until_running(5)
        yard.settle()
        before = yard.engine.seen()
        yard.engine.restart(yard.system.now_ns, 60)
        yard.run(70)
        assert yard.engine.seen() == before
        yard.settle()


def test_an_engine_that_loses_its_containers_gets_new_ones() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=5)
        yard.until_running(5)
        yard.settle()
        yard.engine.restart(yard.system.now_ns, 3, loses_replicas=True)
        assert yard.there() == []
        yard.until_running(5)
        yard.settle()
        assert len(yard.engine.seen()) == 5


def test_a_program_that_was_killed_finds_everything_again() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=5)
        yard.serve("job", mode="replicated-job", replicas=3, simulate={"run_s": 1})
        yard.until(lambda: yard.ask(DescribeService(service="job"))["completed"] == 3)
        yard.settle()
        before = yard.running_ids()
        yard.kill_program()
        yard.run(5)
        yard.start_program()
        yard.run(5)
        yard.settle()
        assert yard.running_ids() == before
        assert yard.engine.broken == []


def test_every_report_says_what_the_node_runs_so_that_its_containers_are_not_given_up() -> None:
    observed = []
    with EngineYard() as yard:
        yard.system.observers.append(
            lambda name, message: observed.append(message.observed) if isinstance(message, AgentReport) else None
        )
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.run(2)
    assert observed
    assert {one and one.runtimes for one in observed} == {("container",)}


class NotingProxy(SimulatedProxy):
    def __init__(self) -> None:
        super().__init__()
        self.told = []
        self.serving = []

    def serve(self, ports, is_complete, notes):
        self.told.append((len(ports), is_complete))
        self.serving += [len(port.backends) for port in ports]
        return super().serve(ports, is_complete, notes)


def test_ports_stay_open_while_the_program_starts_again() -> None:
    proxy = NotingProxy()
    with EngineYard(proxy=proxy) as yard:
        yard.serve(replicas=3, ports=[{"published": 8080}])
        yard.until_running(3)
        yard.run(1)
        yard.kill_program()
        proxy.told.clear()
        yard.start_program()
        yard.run(5)
    assert (1, True) in proxy.told
    assert (0, True) not in proxy.told


def test_ports_stay_open_while_a_restarted_program_has_no_leader() -> None:
    proxy = NotingProxy()
    with EngineYard(proxy=proxy) as yard:
        yard.serve(replicas=3, ports=[{"published": 8080}])
        yard.until_running(3)
        yard.cut(*combinations([f"node_{number}" for number in range(5)], 2))
        yard.kill_program()
        proxy.told.clear()
        yard.start_program()
        yard.run(50)
        assert set(proxy.told) == {(1, False)}
        yard.heal()
        yard.until(lambda: proxy.told[-1] == (1, True))
    assert (0, True) not in proxy.told


def test_the_ports_of_a_restarted_program_do_not_wait_long_for_a_node_that_is_cut_off() -> None:
    proxy = NotingProxy()
    with EngineYard(proxy=proxy) as yard:
        yard.serve(replicas=3, ports=[{"published": 8080}])
        yard.until_running(3)
        yard.cut(*yard.around("node_4"))
        yard.kill_program()
        proxy.told.clear()
        yard.start_program()
        yard.run(KNOWN_S + 5)
    assert proxy.told[0] == (1, False)
    assert proxy.told[-1] == (1, True)


def test_healthy_replicas_serve_before_a_restarted_program_has_checked_them() -> None:
    """Otherwise, the port would have no replicas for as long as the engine does not answer from then on."""
    proxy = NotingProxy()
    with EngineYard(proxy=proxy) as yard:
        yard.serve(replicas=3, ports=[{"published": 8080}], healthcheck={"tcp": 80})
        yard.until_running(3)
        assert not any(proxy.serving)
        yard.until(lambda: proxy.serving[-1] == 3)
        yard.run(1)
        yard.kill_program()
        proxy.serving.clear()
        yard.start_program()
        yard.run(5)
    assert set(proxy.serving) == {3}


def test_a_replica_that_is_removed_is_not_checked_any_more() -> None:
    with EngineYard() as yard:
        check = {"tcp": 80, "interval_s": 0.1}
        yard.serve(replicas=5, healthcheck=check)
        yard.until_running(5)
        yard.run(1.0)
        for replicas in (1, 5, 0):
            yard.serve(replicas=replicas, healthcheck=check)
            yard.until_running(replicas)
            yard.run(0.5)


def test_a_replica_that_took_the_place_of_a_lost_one_stays_when_that_node_returns() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=1)
        yard.until_running(1)
        yard.settle()
        lost = yard.engine.seen()[0]
        yard.cut(*yard.around(lost.node))
        yard.until_running(2)
        (successor,) = [id for id in yard.running_ids() if id != lost.id]
        yard.run(3)
        yard.heal()
        yard.until_running(1)
        yard.settle()
        assert yard.running_ids() == [successor]


def test_many_replicas_are_listed_as_rarely_as_few_in_proportion() -> None:
    with EngineYard(checked=False, capacity=1_000) as yard:
        yard.begin()
        listed: list[int] = []
        steps = yard.engine.steps

        def watched(method: str, arguments: tuple[Any, ...]) -> Any:
            result = yield from steps(method, arguments)
            if method == "observe":
                listed.append(len(result.replicas))
            return result

        yard.engine.steps = watched
        yard.serve(replicas=1_000)
        yard.until_running(1_000, within_s=60)
        assert sum(listed) < 30 * 1_000


def output(yard: EngineYard, service: str) -> list[tuple[int, str]]:
    """(task, line), by time."""
    return [(line["task"], line["text"]) for line in yard.ask(DescribeLogs(service=service))["lines"]]


def test_the_last_output_of_a_crashed_replica_can_be_read_after_it_was_replaced() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=1)
        yard.until_running(1)
        (crashed,) = yard.engine.kill(yard.system.now_ns)
        yard.until_running(1)
        yard.until(lambda: len(output(yard, "web")) == 3)
        (successor,) = [one.key.task for one in yard.engine.seen()]
        assert output(yard, "web") == [
            (crashed.task, "started"),
            (crashed.task, "out of memory"),
            (successor, "started"),
        ]


def test_the_output_of_a_finished_job_can_be_read_as_long_as_the_job_exists() -> None:
    with EngineYard() as yard:
        yard.serve("job", mode="replicated-job", replicas=1, simulate={"run_s": 1})
        yard.until(lambda: yard.ask(DescribeService(service="job"))["completed"] == 1)
        yard.run(3)
        assert [text for _, text in output(yard, "job")] == ["started", "it ended with exit code 0"]
        yard.engine._replicas.clear()  # docker container prune
        yard.run(10)
        assert [text for _, text in output(yard, "job")] == ["started", "it ended with exit code 0"]
        yard.ask(RemoveService(service="job"))
        with pytest.raises(UnknownService):
            output(yard, "job")


def test_tasks_show_what_their_replicas_used_last() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=1, simulate={"usage": {"cpu_milli": 120, "memory_mib": 64}})
        yard.until_running(1)
        yard.run(20)
        (task,) = yard.ask(DescribeTasks())["results"]
        assert task["usage"] == {"cpu_milli": 120.0, "memory_mib": 64.0}


def test_a_service_says_that_its_engine_does_not_answer() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=1)
        yard.until_running(1)
        assert "reason" not in yard.ask(DescribeService(service="web"))
        yard.engine.restart(yard.system.now_ns, 30)
        yard.run(5)
        assert yard.ask(DescribeService(service="web"))["reason"].startswith("the simulated engine is away")
        yard.run(30)
        assert "reason" not in yard.ask(DescribeService(service="web"))


def test_a_replica_that_has_started_stays_if_the_one_before_it_returns_before_anybody_knows() -> None:
    with EngineYard(seed=2) as yard:
        yard.serve(replicas=1)
        yard.until_running(1)
        yard.settle()
        lost = yard.engine.seen()[0]
        successor = "node_1"
        assert lost.node != successor != yard.leader()
        yard.cut(*yard.around(lost.node))
        yard.run(DOWN_AFTER_MS / 1000 - 0.2)
        # It still receives its assignments, but the log does not contain what became of them.
        yard.cut(*yard.outgoing(successor))
        yard.until_running(2)
        yard.restore(*yard.around(lost.node))
        yard.until(lambda: yard.state().node(lost.node).status == "ready")
        yard.heal()
        yard.settle()
        assert yard.there() == [f"web on {successor}"]
        assert not yard.events("tasks-ended")
