"""Services from a simulation stay simulated when the server gets a runtime, until somebody confirms the change."""

import msgspec
import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import (
    ChangeService,
    DescribeHealth,
    DescribeService,
    DescribeTasks,
    RestartService,
)

pytestmark = pytest.mark.slow


def restart(yard, **engines):
    """As after Ctrl-C, and a new start with the same data and these runtimes."""
    yard.kill_program()
    for home in yard._homes.values():
        home.starts += 1
    yard.settings = msgspec.structs.replace(yard.settings, engines=engines)
    yard.start_program()


def runtime(yard, service="web"):
    return yard.ask(DescribeService(service=service))["runtime"]


def is_running(yard, count, service="web"):
    return yard.ask(DescribeService(service=service))["running"] == count


@pytest.fixture
def simulated():
    """A server without a runtime that has a service."""
    with EngineYard(engines={}) as yard:
        yard.serve(replicas=2)
        yard.until(lambda: is_running(yard, 2))
        yield yard


def test_a_cluster_says_whether_everything_is_simulated(simulated):
    assert simulated.picture()["is_simulated"]

    restart(simulated, container=simulated.engine)

    assert not simulated.picture()["is_simulated"], "its nodes have not said what they can run yet"
    simulated.run(5)
    assert not simulated.picture()["is_simulated"]


def test_replicas_without_a_runtime_are_labelled_everywhere(simulated):
    assert runtime(simulated) == "simulated"
    assert {task["is_simulated"] for task in simulated.ask(DescribeTasks(service="web"))["results"]} == {True}
    assert "Replicas are simulated." in simulated.ask(DescribeHealth())["details"]
    note = simulated.ask(ChangeService(service="api", body={"image": "api"}))["notes"][0]
    assert note["sentence"] == "api is simulated: nothing really runs."


def test_a_service_from_a_simulation_stays_simulated_until_it_is_restarted(simulated):
    restart(simulated, container=simulated.engine)
    simulated.run(10)
    assert simulated.there() == []
    assert runtime(simulated) == "simulated"
    assert is_running(simulated, 2)
    problem = simulated.ask(DescribeHealth())["problems"][0]
    assert (problem["kind"], problem["command"]) == ("still-simulated", "raftyard service restart web")

    simulated.ask(RestartService(service="web"))

    simulated.until_running(2)
    assert runtime(simulated) == "container"
    assert simulated.ask(DescribeHealth())["problems"] == []


def test_scaling_a_service_from_a_simulation_starts_nothing_real(simulated):
    restart(simulated, container=simulated.engine)
    simulated.run(5)
    simulated.ask(ChangeService(service="web", body={"replicas": 4}, is_patch=True))
    simulated.until(lambda: is_running(simulated, 4))
    assert simulated.there() == []


def test_deploying_a_service_again_is_meant_for_the_runtime_that_there_is_now(simulated):
    restart(simulated, container=simulated.engine)
    simulated.run(5)
    simulated.serve(replicas=2)
    simulated.until_running(2)


def test_a_new_service_runs_for_real_even_before_the_nodes_have_reported_their_runtime(simulated):
    restart(simulated, container=simulated.engine)
    simulated.serve("new", replicas=1)
    simulated.until_running(1)
    simulated.run(5)
    assert simulated.there() == [f"new on {simulated.engine.seen()[0].node}"]


def test_a_scheduled_service_from_a_simulation_stays_simulated():
    with EngineYard(engines={}) as yard:
        yard.serve("backup", mode="cron", schedule="* * * * *", simulate={"run_s": 1})
        yard.run(70)
        restart(yard, container=yard.engine)
        yard.run(130)
        assert not yard.engine.starts
        yard.ask(RestartService(service="backup"))
        yard.run(70)
        assert yard.engine.starts


def test_a_service_that_has_never_run_in_simulation_runs_for_real():
    with EngineYard(engines={}) as yard:
        yard.serve("backup", mode="cron", schedule="* * * * *", simulate={"run_s": 1})
        restart(yard, container=yard.engine)
        yard.run(70)
        assert yard.engine.starts


@pytest.mark.parametrize("steps", range(0, 45, 4))
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_crash_just_after_the_first_start_leaves_nothing_simulated(nodes, steps):
    """The service is in the log before the nodes have reported their runtime."""
    with EngineYard(nodes=nodes) as yard:
        answer = yard.later(ChangeService(service="web", body={"image": "web"}, version=0))
        assert yard.system.run_until(lambda: answer.kept, 5)
        for _ in range(steps):
            yard.system.step()

        restart(yard, container=yard.engine)

        yard.run(5)
        assert runtime(yard) == "container"
        yard.until_running(1)


def test_a_service_that_ran_for_real_does_so_again_after_a_start_without_its_runtime():
    with EngineYard() as yard:
        yard.serve(replicas=2)
        yard.until_running(2)
        restart(yard)
        yard.run(3)
        yard.until(lambda: runtime(yard) == "simulated" and is_running(yard, 2))
        restart(yard, container=yard.engine)
        yard.run(5)
        yard.until_running(2)
        assert runtime(yard) == "container"
        yard.until(lambda: yard.ask(DescribeHealth())["problems"] == [])
