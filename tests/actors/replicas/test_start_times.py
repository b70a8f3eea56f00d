"""Tasks say how long their replicas needed to become ready."""

import pytest

from raftyard.actors.requests import DescribeTasks
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape, EngineShape

CHECK = {"tcp": 80, "start_interval_s": 0.1, "start_period_s": 60}


@pytest.mark.slow
def test_a_task_has_a_start_time_only_if_its_readiness_can_be_observed() -> None:
    slow = {"image": "web", "simulate": {"start_s": 1.2}}
    with Simulation(cluster=ClusterShape(nodes=1, engine=EngineShape()), always=()) as sim:
        sim.update({"checked": slow | {"healthcheck": CHECK}, "unchecked": slow})
        sim.eventually("service('checked').running == 1")
        tasks = {task["service"]: task for task in sim.ask(DescribeTasks(), "tasks")["results"]}
        sim.wait(2)
        later = {task["service"]: task for task in sim.ask(DescribeTasks(), "tasks")["results"]}

    assert 1.1 <= tasks["checked"]["start_s"] <= 1.4
    assert later["checked"]["start_s"] == tasks["checked"]["start_s"]
    assert "start_s" not in tasks["unchecked"]


@pytest.mark.slow
@pytest.mark.parametrize(("engine", "is_counted"), [(EngineShape(call="1s"), True), (EngineShape(pull="20s"), False)])
def test_a_start_time_includes_the_creation_of_the_container_but_not_the_pull(engine, is_counted) -> None:
    with Simulation(cluster=ClusterShape(nodes=1, engine=engine), always=()) as sim:
        sim.update({"web": {"image": "web", "simulate": {"start_s": 10}, "healthcheck": CHECK}})
        sim.eventually("service('web').running == 1", within="2m")
        (task,) = sim.ask(DescribeTasks(), "tasks")["results"]

    assert (task["start_s"] > 11) == is_counted, task["start_s"]
