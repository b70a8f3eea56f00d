"""Nodes with a container engine of their own, on simulated engines."""

import pytest
from engine_yard import EngineYard, TwoEngines

from raftyard.actors.requests import AskNode, DescribeLogs, DescribeMetrics, DescribeTasks, RemoveService
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow


def test_each_engine_runs_the_replicas_of_its_nodes() -> None:
    with TwoEngines() as yard:
        yard.serve(replicas=6)
        yard.until(lambda: len(yard.nodes_of(yard.engine) + yard.nodes_of(yard.own)) == 6)
        yard.settle()
        assert yard.nodes_of(yard.engine) == ["node_0", "node_0", "node_1", "node_1"]
        assert yard.nodes_of(yard.own) == ["node_2", "node_2"]
        tasks = yard.ask(DescribeTasks())["results"]
        assert [task["runtime"] for task in tasks] == ["container"] * 6
        assert yard.ask(DescribeLogs(service="web"))["replicas"] == 6
        yard.ask(RemoveService(service="web"))
        yard.until(lambda: not yard.engine.seen() + yard.own.seen())


def test_metrics_contain_what_the_replicas_of_all_engines_use() -> None:
    with TwoEngines() as yard:
        yard.serve(replicas=3, simulate={"usage": {"cpu_milli": 120, "memory_mib": 64}})
        yard.until(lambda: len(yard.nodes_of(yard.engine) + yard.nodes_of(yard.own)) == 3)
        yard.run(20)

        replicas = sorted(yard.ask(DescribeMetrics())["replicas"], key=lambda one: one["slot"])

        use = {"cpu_milli": 120.0, "memory_mib": 64.0}
        assert replicas == [{"service": "web", "slot": slot} | use for slot in (1, 2, 3)]


def test_replicas_that_end_with_their_engine_are_no_failures_in_metrics() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=2)
        yard.until_running(2)
        yard.engine.restart(yard.system.now_ns, 1, loses_replicas=True)
        yard.until(lambda: yard.events("tasks-ended"))
        yard.until_running(2)
        assert yard.ask(DescribeMetrics())["exits"]["web"] == (0, 0)

        before = len(yard.events("tasks-ended"))
        yard.engine.kill(yard.system.now_ns)
        yard.until(lambda: len(yard.events("tasks-ended")) > before)
        assert yard.ask(DescribeMetrics())["exits"]["web"] == (0, 1)


@pytest.mark.parametrize("seed", range(3))
def test_a_node_without_its_engine_counts_as_down_until_it_returns(seed: int) -> None:
    with TwoEngines(seed) as yard:
        yard.serve(replicas=6)
        yard.serve("job", mode="replicated-job", replicas=3, simulate={"run_s": 40})
        yard.until(lambda: len(yard.nodes_of(yard.engine) + yard.nodes_of(yard.own)) == 9)
        yard.own.restart(yard.system.now_ns, 30)
        yard.run(9)
        assert len(yard.nodes_of(yard.engine)) == 6
        yard.until(lambda: len(yard.nodes_of(yard.engine)) == 9, 5)
        assert yard.state().node("node_2").status == "down"
        assert "engine" in yard.ask(AskNode(node="node_2"))["reason"]
        yard.crash_node(yard.leader())
        yard.run(10)
        assert yard.state().node("node_2").status == "down"
        assert len(yard.events("node-ready")) == 0
        yard.until(lambda: not yard.nodes_of(yard.own), 15)
        yard.settle()
        assert yard.state().node("node_2").status == "ready"
        assert "reason" not in yard.ask(AskNode(node="node_2"))
        assert len(yard.nodes_of(yard.engine)) == 9


def test_an_engine_that_hangs_delays_nobody_else() -> None:
    with TwoEngines() as yard:
        yard.serve(replicas=6)
        yard.until(lambda: len(yard.nodes_of(yard.engine) + yard.nodes_of(yard.own)) == 6)
        yard.settle()
        yard.own.faults = EngineFaults(call_ms=200_000)
        assert yard.ask(DescribeLogs(service="web"))["replicas"] == 4
        yard.until(lambda: len(yard.nodes_of(yard.engine)) == 6, 15)
        assert "has not answered for 10 s" in yard.ask(AskNode(node="node_2"))["reason"]
