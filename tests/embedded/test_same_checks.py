"""A check means the same in a Simulation, which is also the pytest fixture, and in a virtual Yard as in a file."""

from collections.abc import Callable
from typing import Any

import pytest
from scenario_texts import played

from raftyard import Yard
from raftyard.actors import RolloutStuck, TimedOut
from raftyard.actors.scenarios import ScenarioFailed, Simulation, StepFailed, told

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::UserWarning")]
Open = Callable[..., Any]
WEB = {"image": "a", "replicas": 2, "simulate": {"start_s": 1}, "update": {"order": "stop-first", "monitor_s": 1}}
BROKEN = {"image": "b", "simulate": {"fails_to_start": True}, "update": {"failure_action": "pause"}}


@pytest.fixture(params=["Simulation", "Yard"])
def open_cluster(request: pytest.FixtureRequest) -> Open:
    if request.param == "Simulation":
        return Simulation
    return lambda nodes, **options: Yard(nodes, clock="virtual", **options)


def test_a_check_that_held_before_the_fault_warns_at_its_line(open_cluster: Open) -> None:
    with open_cluster(3, capacity=2) as cluster:
        cluster.update({"web": {"replicas": 5, "update": {"monitor_s": 0}}}, within="5s")
        with cluster.isolate("follower"), pytest.warns(UserWarning, match="held before the fault") as given:
            cluster.eventually(replicas={"web": 5})

    assert [warning.filename for warning in given] == [__file__]


def test_a_check_of_the_effect_or_after_a_wait_does_not_warn(open_cluster: Open) -> None:
    with open_cluster(3) as cluster:
        cluster.eventually("leader is not None")
        cluster.cut("node_0-node_1")
        cluster.delay("1ms")
        cluster.expect(lambda view: view.is_cut("node_0", "node_1"))
        cluster.wait("1s")
        cluster.expect(nodes=3)


def test_a_never_that_ends_with_a_final_fault_warns(open_cluster: Open) -> None:
    cluster = open_cluster(3)
    cluster.eventually("leader is not None")
    cluster.never("leader is None")
    cluster.isolate("all")

    with pytest.warns(UserWarning, match="never: leader is None ended 0.000 s after isolate"):
        cluster.close()


@pytest.mark.parametrize(
    ("verb", "argument"),
    [
        ("update", {"web": {"image": "b"}}),
        ("delete", "web"),
        ("submit", {"container": {"name": "web", "replicas": 1}}),
        ("drain", "node_0"),
    ],
)
def test_a_never_sees_the_effect_of_a_final_change(open_cluster: Open, verb: str, argument: Any) -> None:
    def play() -> None:
        with open_cluster(1) as cluster:
            cluster.update({"web": WEB}, within="5s")
            cluster.never("service('web').running < 2")
            getattr(cluster, verb)(argument)

    with pytest.raises(ScenarioFailed, match="the condition became true; now: node_0 leader"):
        play()


def test_a_final_update_that_fails_warns(open_cluster: Open) -> None:
    cluster = open_cluster(1)
    cluster.update({"web": WEB}, within="5s")
    cluster.update({"web": BROKEN})

    with pytest.warns(UserWarning, match="the update at .* has failed: .*web"):
        cluster.close()


def test_a_failed_update_that_a_file_examines_is_only_a_note() -> None:
    steps = f"- {{update: {{web: {WEB}}}, within: 5s}}\n- update: {{web: {BROKEN}}}\n"

    outcome = played(f"{steps}- eventually: service('web').update == 'paused'", "cluster: {nodes: 1}")

    assert outcome.passed and not outcome.warnings and "has failed" in outcome.notes[0], told(outcome)


def test_a_program_for_a_client_can_be_tested_with_both(open_cluster: Open) -> None:
    with open_cluster(1) as cluster:
        cluster.update({"web": WEB}, within="5s")
        with pytest.raises(TimedOut):
            cluster.scale({"web": 3}, within="100ms")
        with pytest.raises(RolloutStuck) as stuck:
            cluster.update({"web": BROKEN}, within="60s")

        assert stuck.value.causes == {"web": "update-failed"}
        assert isinstance(stuck.value, StepFailed) == isinstance(cluster, Simulation)
        assert cluster.service("web")["update"]["state"] == "paused"


def test_a_yard_ends_its_timed_faults_when_it_closes() -> None:
    with Yard(3, clock="virtual") as yard:
        system = yard.system
        yard.cut("node_0-node_1", for_="1h")

    assert system.now_ns < 10e9


def test_a_change_with_within_returns_the_state_after_the_wait() -> None:
    job = {"mode": "replicated-job", "replicas": 2, "simulate": {"run_s": 1}}
    with Yard(1, clock="virtual") as yard:
        [answer] = yard.update({"job": job}, within="30s")
        stack = yard.deploy({"services": {"web": {"image": "a"}}}, name="shop", within="30s")

    assert answer["completed"] == 2 and "log_index" in answer
    assert stack["services"][0]["running"] == 1


def test_a_failed_condition_shows_the_counts_and_losses_that_it_has_read() -> None:
    outcome = played("- expect: lost() > 0 or happened('node-down') > 0", "cluster: {hosts: 1}")

    assert "lost() is 0; happened('node-down') is 0" in told(outcome)
