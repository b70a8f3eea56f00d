"""What a cluster says about itself, on simulated engines and simulated time."""

from typing import Any

import pytest
from checked_yard import CheckedYard
from cluster_hosts import ClusterHosts
from engine_yard import EngineYard
from failing_hosts import FailingHosts
from msgspec.structs import replace

from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CreateClusterRequest,
    DescribeHealth,
    DescribeTasks,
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
        assert kinds(yard) == ["restart-delayed"]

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
    with CheckedYard(nodes=3) as yard:
        yard.run(2)
        constraint = {"constraints": ["node.labels.disk == SSD"]}
        yard.ask(ChangeService(service="db", body={"replicas": 1, "placement": constraint}))
        yard.run(1)

        (problem,) = yard.ask(DescribeHealth())["problems"]

        assert problem["command"] == "raftyard node update NODE --label disk=SSD"


@pytest.mark.slow
def test_problems_of_another_cluster_are_one_sentence() -> None:
    with CheckedYard(nodes=3) as yard:
        yard.run(2)
        yard.system.ask(ORCHESTRATOR, CreateClusterRequest(cluster="big", nodes=(AddNodeRequest(),)), timeout_s=10)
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


@pytest.mark.slow
def test_without_a_leader_the_answer_says_so() -> None:
    with CheckedYard(nodes=3) as yard:
        yard.run(2)
        yard.ask(SetConnections(matrix={"*": {"*": 0}}))
        yard.run(5)

        health = yard.ask(DescribeHealth())

        assert (health["level"], health["problems"][0]["kind"]) == ("error", "no-leader")


@pytest.mark.slow
def test_a_service_without_replicas_no_longer_fails_to_start() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=1, simulate={"fails_to_start": True})
        yard.until(lambda: kinds(yard) == ["cannot-start"], 10)

        yard.serve(replicas=0, simulate={"fails_to_start": True})
        yard.run(2)

        assert kinds(yard) == []


@pytest.mark.slow
def test_all_hosts_name_a_full_disk_until_there_is_room() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        disk = hosts.hosts["c"].homes["0"].storage("node_2")
        disk.faults = replace(disk.faults, is_full=True)
        hosts.ask("a", ChangeService(service="web", body={"replicas": 1}))
        hosts.run(2)
        for name in "abc":
            problems = hosts.ask(name, DescribeHealth())["problems"]
            assert [one["sentence"] for one in problems] == ["The disk of node_2 on c is full."]

        disk.faults = replace(disk.faults, is_full=False)
        hosts.run(22)

        assert [hosts.ask(name, DescribeHealth())["level"] for name in "abc"] == 3 * ["ok"]


@pytest.mark.slow
def test_replicas_on_a_silent_host_are_not_known_to_run() -> None:
    with FailingHosts() as hosts:
        hosts.ask("a", ChangeService(service="web", body={"image": "web", "replicas": 3}))
        hosts.run(1)
        with hosts.dead_host("c"):
            hosts.run(3)
            tasks = hosts.ask("a", DescribeTasks())["results"]
            assert [task["node"] for task in tasks if task.get("is_unknown")] == ["localhost:8201"]
