"""What ran keeps running: through engine restarts, updates whose image is slow or missing, and odd health checks."""

from random import Random
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.images import keeper as image_keeper
from raftyard.actors.requests import ChangeStack, DescribeService, RollBackService, UpdateNodeRequest
from raftyard.actors.runtimes.interface import EngineRefused
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine

pytestmark = pytest.mark.release("long-tests")


def shown(yard: EngineYard, service: str = "web") -> dict[str, Any]:
    return dict(yard.ask(DescribeService(service=service)))


def registry_refuses(simulated: SimulatedEngine, reason: str = "toomanyrequests") -> list[str]:
    """The registry rejects all requests from now on. Returns the images that are requested. Local ones are found."""
    asked: list[str] = []

    def pulled(image: str, **_: Any) -> str:
        if image in simulated.images.present:
            return image
        asked.append(image)
        raise EngineRefused(f"{image}: {reason}")

    simulated.images.pull = pulled  # type: ignore[method-assign]
    return asked


# -- the engine or its machine stops


@pytest.mark.parametrize("condition", ["any", "on-failure", "none"])
@pytest.mark.parametrize("exit_code", [0, 137])
def test_replicas_run_again_after_their_engine_has_stopped(condition: str, exit_code: int) -> None:
    with EngineYard() as yard:
        yard.serve(replicas=3, restart={"condition": condition, "max_attempts": 1})
        yard.until_running(3)
        for _ in range(3):
            yard.engine.restart(yard.system.now_ns, 5, loses_replicas=True, exit_code=exit_code)
            yard.run(20)
            assert len(yard.there()) == 3
        assert shown(yard)["completed"] == shown(yard)["given_up"] == 0


def test_replicas_run_again_after_the_whole_machine_has_restarted() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=2, restart={"condition": "none"})
        yard.until_running(2)
        yard.settle()
        yard.kill_program()
        yard.engine.restart(yard.system.now_ns, 60, loses_replicas=True, exit_code=0)
        yard.run(50)
        yard.start_program()
        yard.until_running(2, within_s=60)


def test_a_service_that_ended_by_itself_has_finished_even_if_the_engine_stops_later() -> None:
    with EngineYard() as yard:
        yard.serve("setup", restart={"condition": "on-failure"}, simulate={"run_s": 3})
        yard.run(20)
        yard.engine.restart(yard.system.now_ns, 5, loses_replicas=True, exit_code=0)
        yard.run(60)
        assert shown(yard, "setup")["completed"] == 1
        assert sum(yard.engine.starts.values()) == 1


# -- images


@pytest.mark.parametrize(
    ("parallelism", "pull_s"), [(0, 30), (1, 30), pytest.param(1, 300, marks=pytest.mark.campaign)]
)
def test_an_update_stops_nothing_before_its_image_is_there(parallelism: int, pull_s: int) -> None:
    with EngineYard() as yard:
        yard.serve(image="web:1", replicas=3)
        yard.until_running(3)
        before = set(yard.running_ids())
        yard.engine.faults = EngineFaults(pull_ms=pull_s * 1_000)
        yard.serve(image="web:two", replicas=3, update={"parallelism": parallelism})
        yard.run(pull_s - 10)
        assert set(yard.running_ids()) == before
        yard.until(lambda: shown(yard)["update"]["state"] == "completed", 60)
        assert not before & set(yard.running_ids())


@pytest.mark.parametrize("order", ["stop-first", "start-first"])
@pytest.mark.parametrize(("action", "state"), [("pause", "paused"), ("rollback", "rollback_completed")])
def test_an_update_to_an_image_that_does_not_exist_fails_and_stops_nothing(order: str, action: str, state: str) -> None:
    with EngineYard() as yard:
        yard.serve(image="web:1", replicas=2)
        yard.until_running(2)
        before = yard.running_ids()
        yard.serve(image="web:missing", replicas=2, update={"order": order, "failure_action": action})
        yard.until(lambda: shown(yard)["update"]["state"] == state, 60)
        yard.run(100)
        assert yard.running_ids() == before
        if order == "stop-first":
            assert "no such image: web:missing" in shown(yard)["update"]["message"]


def test_a_registry_that_does_not_answer_for_long_fails_the_update() -> None:
    with EngineYard() as yard:
        yard.serve(image="web:1")
        yard.until_running(1)
        before, asked = yard.running_ids(), registry_refuses(yard.engine, "no route to host")
        yard.serve(image="web:2")
        yard.run(600)
        assert shown(yard)["update"]["state"] == "paused"
        assert "no route to host" in shown(yard)["update"]["message"]
        assert (yard.running_ids(), len(asked)) == (before, 3)


def test_a_rollback_works_while_the_registry_is_away(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(cleanup, "PRUNE_S", 5.0)
    monkeypatch.setattr(image_keeper, "UNUSED_S", 10.0)
    with EngineYard() as yard:
        yard.serve(image="web:1")
        yard.until_running(1)
        yard.serve(image="web:2")
        yard.until(lambda: shown(yard)["update"]["state"] == "completed", 60)
        yard.run(100)
        assert registry_refuses(yard.engine) == []
        yard.ask(RollBackService(service="web"))
        yard.until(lambda: shown(yard)["update"]["state"] == "rollback_completed", 60)
        assert [one.state for one in yard.engine.seen()] == ["running"]


def test_each_machine_pulls_the_image_before_it_stops_anything() -> None:
    """Also if a replica moves to a machine without the image."""
    engines = [SimulatedEngine(Random(seed)) for seed in range(3)]
    with EngineYard(node_engines={"0/node_1": engines[1], "0/node_2": engines[2]}, nodes=3) as yard:
        engines[0] = yard.engine

        def running() -> int:
            return sum(one.state == "running" for one_engine in engines for one in one_engine.seen())

        def least_running(within_s: int) -> int:
            least = running()
            for _ in range(within_s * 2):
                yard.run(0.5)
                least = min(least, running())
            return least

        yard.serve(image="web:1", replicas=2)
        yard.until(lambda: running() == 2)
        yard.settle()
        for one_engine in engines:
            one_engine.faults = EngineFaults(pull_ms=20_000)
        yard.serve(image="web:two", replicas=2)
        assert least_running(15) == 2
        yard.until(lambda: shown(yard)["update"]["state"] == "completed", 300)
        (node,) = [f"node_{i}" for i, one_engine in enumerate(engines) if one_engine.seen()][:1]
        yard.ask(UpdateNodeRequest(node=node, body={"availability": "drain"}))
        assert least_running(15) == 2
        yard.until(lambda: not engines[int(node[-1])].seen() and running() == 2, 120)


def test_refused_pulls_are_repeated_less_and_less_often() -> None:
    with EngineYard(nodes=1) as yard:
        asked = registry_refuses(yard.engine)
        yard.serve(replicas=3)
        yard.run(600)
        assert len(asked) < 10
        assert "web: toomanyrequests; next attempt in " in shown(yard)["reason"]
        before = len(asked)
        yard.serve(replicas=3, env={"LOGGED_IN": "1"})
        yard.run(1)
        assert len(asked) > before, "a change by the user is tried at once"


# -- health checks


def test_a_slow_application_gets_more_time_with_each_attempt() -> None:
    check = {"test": ["CMD", "true"], "interval_s": 5, "retries": 2}
    with EngineYard() as yard:
        yard.serve(healthcheck=check, simulate={"start_s": 100})
        yard.run(40)
        assert "increase start_period" in shown(yard)["reason"]
        yard.until(lambda: shown(yard)["running"] == 1, 400)
        yard.run(600)
        assert shown(yard)["running"] == 1


@pytest.mark.parametrize(
    "problem",
    [
        "the check ended with 127: sh: curl: not found",
        "the check ended with 126: OCI runtime exec failed: permission denied",
        "the check ended with 1: /bin/sh: 1: curl: not found",
    ],
)
def test_a_check_that_does_not_work_is_reported_and_restarts_nothing(problem: str) -> None:
    with EngineYard() as yard:
        yard.engine._test = lambda replica: problem  # type: ignore[method-assign]
        web = {"image": "web", "healthcheck": {"test": ["CMD", "curl", "localhost"], "interval": "2s"}}
        body = {"services": {"web": web, "app": {"image": "app", "depends_on": ["web"]}}}
        yard.ask(ChangeStack(stack="shop", body=body))
        yard.until_running(2)
        before = yard.running_ids()
        yard.run(300)
        assert yard.running_ids() == before
        assert shown(yard, "shop_web")["running"] == 1
        assert shown(yard, "shop_web")["reason"] == f"its health check does not work: {problem}"


def test_service_started_does_not_wait_for_health() -> None:
    with EngineYard() as yard:
        check = {"test": ["CMD", "true"], "interval": "10s", "start_period": "1000s"}
        slow = {"image": "db", "healthcheck": check, "x-raftyard": {"simulate": {"start_s": 500}}}
        once = {"image": "setup", "x-raftyard": {"simulate": {"run_s": 0.1, "exit_code": 3}}}
        services = {
            "db": slow,
            "setup": once,
            "app": {"image": "app", "depends_on": ["db"]},
            "waits": {"image": "app", "depends_on": {"db": {"condition": "service_healthy"}}},
        }
        yard.ask(ChangeStack(stack="shop", body={"services": services}))
        yard.run(30)
        assert {one.split()[0] for one in yard.there()} == {"shop_db", "shop_app"}
        assert shown(yard, "shop_setup")["given_up"] == 1
