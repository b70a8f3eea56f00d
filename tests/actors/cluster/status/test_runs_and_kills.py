"""The status tells of cron runs that hang and of repeated kills, and a restart replaces a run or a single replica."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.errors import RaftyardError
from raftyard.actors.requests import DescribeHealth, ListReplicas, RestartService, StopService

pytestmark = pytest.mark.slow

KILL = "out of memory: it used more than its limit"
EACH_MINUTE = {"mode": "cron", "schedule": "* * * * *", "replicas": 1}


def problems(yard: EngineYard) -> dict[str, dict]:
    return {problem["kind"]: problem for problem in yard.ask(DescribeHealth())["problems"]}


def tasks(yard: EngineYard) -> dict[str, int]:
    return {row["name"]: row.get("task") for row in yard.ask(ListReplicas())["results"] if row["state"] == "running"}


def test_a_first_run_that_hangs_is_a_warning_until_a_restart_replaces_it() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(**EACH_MINUTE)
        with pytest.raises(RaftyardError, match="no run to replace"):
            yard.ask(RestartService(service="web"))
        yard.until_running(1, within_s=70)
        yard.run(100)
        assert not problems(yard)
        yard.run(30)
        assert problems(yard)["run-hangs"]["command"] == "raftyard restart web"

        hanging = yard.running_ids()
        yard.ask(RestartService(service="web"))
        yard.run(15)
        assert len(yard.running_ids()) == 1
        assert yard.running_ids() != hanging
        assert not problems(yard)


def test_a_run_is_compared_with_its_predecessors() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(**EACH_MINUTE, simulate={"run_s": 50})
        yard.run(200)
        yard.change("web", **EACH_MINUTE, simulate={"run_s": 10_000})
        yard.run(170)
        assert not problems(yard)
        yard.run(60)
        assert "Earlier runs took at most 5" in problems(yard)["run-hangs"]["reason"]


def test_a_run_with_a_time_limit_may_block_its_schedule() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(**EACH_MINUTE, time_limit_s=3_600)
        yard.run(300)
        assert yard.running_ids()
        assert not problems(yard)


def test_a_second_kill_is_a_warning_until_the_service_stays_calm() -> None:
    with EngineYard(nodes=1) as yard:

        def kill() -> None:
            yard.engine.kill(yard.system.now_ns, why=KILL)
            yard.run(5)
            yard.until_running(1)

        yard.serve(replicas=1)
        yard.until_running(1)
        kill()
        assert [*problems(yard)] == ["out-of-memory"]
        yard.run(115)
        kill()
        [found] = problems(yard).values()
        assert (found["severity"], found["sentence"]) == ("warning", "web keeps running out of memory.")
        assert "2 times within 2 minutes" in found["reason"]
        yard.run(600)
        assert not problems(yard)


def test_crashes_are_counted_as_in_ps_although_only_the_last_ones_are_stored() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=1, simulate={"run_s": 0.5, "exit_code": 1}, restart={"delay_s": 1, "max_delay_s": 1})
        yard.run(40)
        [row] = yard.ask(ListReplicas())["results"]
        count = row["last_end"]["count"]
        assert count > 5
        assert f"It crashed {count} times, the last 5 times within" in problems(yard)["crashing"]["reason"]


def test_one_replica_is_replaced_under_its_name_and_its_siblings_stay() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=3)
        yard.until_running(3)
        yard.run(2)
        before, containers = tasks(yard), set(yard.running_ids())
        assert yard.ask(RestartService(service="web", slot=2))["version"] == 1
        yard.run(15)
        after = tasks(yard)
        assert [name for name in before if after[name] != before[name]] == ["web.2"]
        assert len(set(yard.running_ids()) - containers) == 1
        assert not problems(yard)

        with pytest.raises(RaftyardError, match="web has no replica 4"):
            yard.ask(RestartService(service="web", slot=4))
        yard.ask(StopService(service="web"))
        with pytest.raises(RaftyardError, match="start it first"):
            yard.ask(RestartService(service="web", slot=2))
