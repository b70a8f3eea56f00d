"""What a cluster says about itself, on simulated engines and simulated time."""

from typing import Any

import pytest
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard
from yard import Yard

from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CreateClusterRequest,
    DescribeHealth,
    SetConnections,
)

MINUTE_S = 60


def kinds(yard: Any) -> list[str]:
    return [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]]


@pytest.mark.slow
def test_a_service_that_runs_is_well() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.settle()

        health = yard.ask(DescribeHealth())

        assert (health["level"], health["problems"]) == ("ok", [])
        assert health["headline"] == "All is well: all 3 replicas are running."


@pytest.mark.slow
def test_a_service_that_crashes_every_minute_keeps_crashing_until_it_has_run_for_three() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=1)
        yard.until_running(1)
        for crash in range(1, 4):
            assert kinds(yard) == [], crash
            yard.run(MINUTE_S)
            yard.engine.kill(yard.system.now_ns)
            yard.until_running(1)
        (problem,) = yard.ask(DescribeHealth())["problems"]
        assert problem["sentence"] == "web keeps crashing."
        assert "3 times within 2 minutes" in problem["reason"]

        yard.run(2.8 * MINUTE_S)
        assert kinds(yard) == ["crashing"]
        yard.run(0.4 * MINUTE_S)
        assert kinds(yard) == []


@pytest.mark.slow
def test_deploying_a_failed_service_again_does_not_wait_for_its_next_attempt() -> None:
    spec = {"simulate": {"run_s": 0.1, "exit_code": 1}, "restart": {"delay_s": 300}}
    with EngineYard() as yard:
        yard.serve(replicas=1, **spec)
        yard.run(30)
        assert len(yard.engine.starts) == 1

        yard.serve(replicas=1, **spec)
        yard.run(2)

        assert len(yard.engine.starts) == 2


@pytest.mark.slow
def test_a_failed_update_is_reported_although_the_previous_version_runs() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=2, update={"order": "start-first"})
        yard.until_running(2)
        yard.settle()
        yard.serve(replicas=2, update={"order": "start-first"}, simulate={"run_s": 0.1, "exit_code": 1})
        yard.run(10)

        (problem,) = yard.ask(DescribeHealth())["problems"]

        assert problem["sentence"] == "The update of web to version 2 failed."
        assert problem["reason"].endswith("The previous version is still running.")
        assert problem["command"] == "raftyard service rollback web"


def test_replicas_that_wait_for_a_label_name_it() -> None:
    with Yard(nodes=3) as yard:
        yard.run(2)
        constraint = {"constraints": ["node.labels.disk == SSD"]}
        yard.ask(ChangeService(service="db", body={"replicas": 1, "placement": constraint}))
        yard.run(1)

        (problem,) = yard.ask(DescribeHealth())["problems"]

        assert problem["command"] == "raftyard node update NODE --label disk=SSD"


@pytest.mark.slow
def test_problems_of_another_cluster_are_one_sentence() -> None:
    with Yard(nodes=3) as yard:
        yard.run(2)
        yard.system.ask(
            ORCHESTRATOR, CreateClusterRequest(cluster="big", nodes=(AddNodeRequest(),)), timeout_s=10
        )
        yard.run(2)
        yard.ask(ChangeService(service="db", body={"replicas": 2, "reservations": {"gpus": 1}}), to="big")
        yard.run(1)

        (problem,) = yard.ask(DescribeHealth())["problems"]

        assert problem["cluster"] == "big"
        assert problem["sentence"] == "Cluster big: 2 replicas of db cannot be placed: no node is suitable."


@pytest.mark.slow
@pytest.mark.parametrize("host", ["a", "b", "c"])
def test_every_host_gives_the_same_answer(host: str) -> None:
    with ClusterHosts() as hosts:
        hosts.run(5)
        hosts.ask("a", ChangeService(service="db", body={"replicas": 2, "reservations": {"gpus": 1}}))
        hosts.run(1)

        health = hosts.ask(host, DescribeHealth())

        assert health["headline"] == "2 replicas of db cannot be placed: no node is suitable."


def test_without_a_leader_the_answer_says_so() -> None:
    with Yard(nodes=3) as yard:
        yard.run(2)
        yard.ask(SetConnections(matrix={"*": {"*": 0}}))
        yard.run(5)

        health = yard.ask(DescribeHealth())

        assert (health["level"], health["problems"][0]["kind"]) == ("error", "no-leader")
