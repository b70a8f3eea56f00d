"""Usage and autoscaling in a whole cluster: what agents report and what the leader decides, on both clocks."""

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from checked_yard import CheckedYard

from raftyard.actors.messages import LinkPolicy, UsageReport, cluster_actor
from raftyard.actors.orchestrator import OrchestratorSettings, find_homes, start_orchestrator
from raftyard.actors.requests import (
    ChangeService,
    DescribePlan,
    DescribeService,
    DescribeUsage,
    UpdateNodeRequest,
)
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.system import Live, Virtual
from raftyard.actors.units import NS_PER_S

pytestmark = pytest.mark.release("long-tests")

AUTO = {"max": 10, "metric": "requests", "target": 50}
QUICK = AUTO | {"every_s": 0.2, "stabilisation_s": {"down": 1.0}}


def put(yard: CheckedYard, name: str = "web", **spec: Any) -> dict[str, Any]:
    return dict(yard.ask(ChangeService(service=name, body=spec)))


def patch(yard: CheckedYard, name: str = "web", **spec: Any) -> dict[str, Any]:
    return dict(yard.ask(ChangeService(service=name, body=spec, is_patch=True)))


def demand(yard: CheckedYard, requests: float) -> None:
    patch(yard, simulate={"demand": {"requests": requests}})


def service(yard: CheckedYard, name: str = "web") -> dict[str, Any]:
    return dict(yard.ask(DescribeService(service=name)))


def scaled(yard: CheckedYard) -> list[tuple[int, int]]:
    return [(event.data["was"], event.data["replicas"]) for event in yard.events("service-scaled")]


def test_the_usage_of_the_last_minutes_is_known(yard: CheckedYard):
    put(yard, replicas=5, simulate={"usage": {"memory_mib": 64}, "demand": {"cpu_milli": 1000}})
    yard.run(60)
    patch(yard, replicas=10)
    yard.run(20)

    usage = yard.ask(DescribeUsage())

    assert 5 <= len(usage["ages_s"]) <= 7
    assert usage["ages_s"] == sorted(usage["ages_s"], reverse=True)
    memory = usage["services"]["web"]["memory_mib"]
    assert (memory[0], memory[-1]) == (320.0, 640.0)
    assert set(usage["services"]["web"]["cpu_milli"]) == {1000.0}


def test_the_usage_of_replicas_is_shown_for_their_service_and_their_nodes(yard: CheckedYard):
    put(yard, replicas=5, simulate={"usage": {"memory_mib": 64}, "demand": {"cpu_milli": 1000}})
    yard.run(16)
    assert service(yard)["usage"] == {
        "cpu_milli": {"mean": 200.0, "total": 1000.0, "replicas": 5},
        "memory_mib": {"mean": 64.0, "total": 320.0, "replicas": 5},
    }
    shown = yard.picture()
    assert [node["stats"]["usage"] for node in shown["nodes"]] == [{"cpu_milli": 200.0, "memory_mib": 64.0}] * 5
    assert shown["services"][0]["usage"]["cpu_milli"]["total"] == 1000.0
    node = yard.ask(UpdateNodeRequest(node="node_1", body={"labels": {"zone": "a"}}))
    assert node["usage"] == {"cpu_milli": 200.0, "memory_mib": 64.0}


def test_a_node_that_was_emptied_uses_nothing_and_one_that_a_service_has_left_what_the_others_use(yard: CheckedYard):
    put(yard, replicas=5, simulate={"usage": {"cpu_milli": 10}})
    put(yard, "other", replicas=5, simulate={"usage": {"cpu_milli": 3}})
    yard.run(16)
    yard.ask(UpdateNodeRequest(node="node_1", body={"availability": "drain"}))
    yard.settle()
    emptied = yard.ask(UpdateNodeRequest(node="node_1", body={"availability": "pause"}))
    shown = yard.picture()["nodes"][1]["stats"]
    assert shown["load"] == 0
    assert "usage" not in shown
    assert "usage" not in emptied

    put(yard, "other", replicas=0)
    yard.settle()
    assert yard.picture()["nodes"][0]["stats"]["usage"] == {"cpu_milli": 10.0}
    assert yard.ask(UpdateNodeRequest(node="node_0", body={"labels": {}}))["usage"] == {"cpu_milli": 10.0}


def test_usage_reports_create_no_log_entries_and_are_forgotten_with_their_replicas(yard: CheckedYard):
    put(yard, replicas=5, simulate={"usage": {"cpu_milli": 10}})
    yard.run(16)
    before = yard.node(yard.leader()).raft.last_index
    yard.run(60)
    assert yard.node(yard.leader()).raft.last_index == before
    usage = yard.node(yard.leader()).loop.controllers.usage
    assert (len(usage._by_node), len(usage._sums)) == (5, 1)
    put(yard, replicas=1)
    yard.run(60)
    assert (usage._by_node, usage._sums) == ({}, {})
    assert "usage" not in service(yard)
    assert not any("usage" in node["stats"] for node in yard.picture()["nodes"])


def test_a_cluster_where_nothing_is_measured_asks_nobody_for_it(yard: CheckedYard):
    asked: list[str] = []
    yard.system.observers.append(lambda name, message: isinstance(message, UsageReport) and asked.append(name))
    put(yard, replicas=5)
    yard.run(60)
    assert not asked and yard.node(yard.leader()).loop.controllers.usage.round == 0
    put(yard, replicas=5, simulate={"usage": {"cpu_milli": 10}})
    yard.run(60)
    assert asked


def test_the_number_follows_the_load_up_at_once_and_down_after_the_calm(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": 100}})
    yard.run(31)
    assert scaled(yard) == []
    demand(yard, 390)
    yard.run(31)
    assert scaled(yard) == [(2, 8)]
    assert service(yard)["autoscale"]["now"].endswith("8 are right")
    demand(yard, 100)
    yard.run(280)
    assert scaled(yard) == [(2, 8)]
    shown = service(yard)["autoscale"]
    assert "2 recommended, staying at 8 until nothing higher was recommended for 300 s" in shown["now"]
    yard.run(50)
    assert scaled(yard) == [(2, 8), (8, 2)]
    shown = service(yard)
    assert (shown["replicas"], shown["placed"], shown["spec"]["replicas"]) == (2, 2, 2)
    assert shown["version"] == 3, "two changes of the demand, and none by the autoscaler"
    yard.settle()


def test_a_service_at_its_target_is_not_scaled(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": 105}})
    yard.run(400)
    assert scaled(yard) == []
    assert service(yard)["autoscale"]["last"] is None


@pytest.mark.parametrize(
    "before_ms", [pytest.param(ms, marks=[pytest.mark.campaign] * (ms % 200 > 0)) for ms in range(0, 600, 50)]
)
def test_replicas_that_begin_to_run_while_they_are_measured_are_not_taken_for_a_higher_load(before_ms: int):
    with CheckedYard(seed=before_ms, link=LinkPolicy(delay_s=0.02, jitter_s=0.06)) as yard:
        yard.settle()
        put(yard, replicas=4, autoscale=AUTO, simulate={"demand": {"requests": 200}})
        yard.run(20)
        usage = yard.node(yard.leader()).loop.controllers.usage
        yard.run((usage.began_ns / 1e9 + 15 - yard.now) - before_ms / 1_000)
        patch(yard, replicas=8, simulate={"demand": {"requests": 400}})
        yard.run(40)
        assert scaled(yard) == []
        assert service(yard)["usage"]["requests"]["total"] == 400


def test_replicas_that_start_slowly_do_not_drive_the_number_up(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"start_s": 70, "demand": {"requests": 300}})
    yard.run(150)
    assert scaled(yard) == [(2, 6)]
    yard.run(150)
    assert scaled(yard) == [(2, 6)]


@pytest.mark.parametrize("seed", range(1))
def test_leaders_that_are_lost_change_nothing_of_a_number_that_is_right(seed: int):
    with CheckedYard(seed=seed) as yard:
        yard.settle()
        put(yard, replicas=1, autoscale=AUTO, simulate={"demand": {"requests": 390}})
        yard.until(lambda: scaled(yard), within_s=40)
        demand(yard, 40)
        for _ in range(4):
            old = yard.leader()
            yard.cut(*yard.around(old))
            yard.until(lambda old=old: yard.leader() != old)
            yard.heal()
            yard.run(100)
        # Each new leader waits for its own 300 s.
        assert scaled(yard) == [(1, 8)]
        yard.run(320)
        assert scaled(yard) == [(1, 8), (8, 1)]
        yard.settle()


def test_a_leader_that_is_lost_while_the_load_rises_is_followed_by_one_that_scales(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": 100}})
    yard.run(16)
    demand(yard, 500)
    old = yard.leader()
    yard.cut(*yard.around(old))
    yard.until(lambda: yard.leader() != old)
    yard.until(lambda: service(yard)["replicas"] == 10, within_s=35)
    yard.heal()
    yard.settle()
    yard.run(60)
    # While a replica's node is silent, less is taken to be needed; never more than there is.
    assert scaled(yard) in ([(2, 10)], [(2, 5), (5, 10)])


def test_a_users_number_counts_within_the_bounds_until_the_load_says_otherwise(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": 100}})
    yard.run(16)
    assert yard.submit(web=50)["placed"] == 10
    assert patch(yard, replicas=6)["replicas"] == 6
    yard.run(290)
    assert service(yard)["replicas"] == 6
    yard.run(40)
    assert (service(yard)["replicas"], scaled(yard)) == (2, [(6, 2)])
    assert patch(yard, replicas=6)["replicas"] == 6, "said again, it counts again"


def test_a_patch_that_ends_autoscaling_keeps_the_number(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": 400}})
    yard.run(16)
    assert service(yard)["replicas"] == 8
    plan = yard.ask(DescribePlan(body={"service": {"name": "web", "patch": {"autoscale": None}}}))
    assert plan["services"][0]["replicas"] == {"before": 8, "after": 8}
    assert patch(yard, autoscale=None)["replicas"] == 8
    assert service(yard)["spec"]["replicas"] == 8


def test_steps_of_a_demand_come_at_their_times(yard: CheckedYard):
    yard.run(500)
    steps = [{"total": 100}, {"total": 450, "after_s": 60}]
    put(yard, replicas=2, autoscale=AUTO, simulate={"demand": {"requests": steps}})
    yard.run(58)
    assert scaled(yard) == []
    yard.run(20)
    assert scaled(yard) == [(2, 9)]


def test_without_a_measure_nothing_is_decided_and_it_says_so(yard: CheckedYard):
    put(yard, replicas=2, autoscale=AUTO, simulate={"usage": {"cpu_milli": 5}})
    yard.run(31)
    assert service(yard)["autoscale"]["now"] == "no usage of requests has been reported"
    assert service(yard)["replicas"] == 2


def test_a_round_of_usage_reports_from_a_larger_cluster_is_evaluated_as_a_whole():
    with CheckedYard(seed=1, nodes=150, port=None, checked=False) as yard:
        yard.leader()
        put(yard, replicas=100, autoscale=AUTO | {"max": 300}, simulate={"demand": {"requests": 10_000}})
        yard.run(40)
        assert service(yard)["usage"]["requests"] == {"mean": 50.0, "total": 10_000.0, "replicas": 200}
        assert scaled(yard) == [(100, 200)]


@pytest.fixture(params=["virtual", "live"])
def clocked(request: pytest.FixtureRequest) -> Iterator[CheckedYard]:
    system = Virtual(seed=1, raise_crashes=True) if request.param == "virtual" else Live(seed=1)
    with CheckedYard(system, checked=request.param == "virtual") as yard:
        yard.begin()
        yield yard


def test_the_number_of_replicas_follows_the_load_on_both_clocks(clocked: CheckedYard):
    put(clocked, replicas=1, autoscale=QUICK, simulate={"demand": {"requests": 40}})
    clocked.until(lambda: service(clocked).get("usage"))
    demand(clocked, 300)
    clocked.until(lambda: service(clocked)["placed"] == 6)
    demand(clocked, 90)
    clocked.until(lambda: service(clocked)["placed"] == 2)
    assert scaled(clocked) == [(1, 6), (6, 2)]


# placement by what is used


def test_a_service_is_placed_and_planned_on_the_least_used_nodes(yard: CheckedYard):
    for node, cpu_milli in (("node_0", 2_000), ("node_1", 2_000), ("node_2", 500), ("node_3", 500), ("node_4", 500)):
        yard.ask(UpdateNodeRequest(node=node, body={"resources": {"cpu_milli": cpu_milli}}))
    hot = {"simulate": {"usage": {"cpu_milli": 400}}}
    put(yard, "hot", mode="global", **hot)  # 20 % of two nodes, 80 % of the others
    # Agents are asked as often as the quickest autoscaler decides.
    put(yard, "pace", replicas=1, autoscale=QUICK, simulate={"demand": {"requests": 1}})
    yard.until(lambda: service(yard, "hot").get("usage", {}).get("cpu_milli", {}).get("replicas") == 5)
    spec = {"replicas": 6, "placement": {"profile": "usage"}, **hot}
    planned = yard.ask(DescribePlan(body={"service": {"name": "web", "spec": spec}}))
    shown = {at: count["starts"] for at, count in planned["services"][0]["nodes"].items()}
    put(yard, **spec)
    yard.until(lambda: service(yard)["placed"] == 6)
    assert yard.placed("web") == {"node_0": 3, "node_1": 3}
    assert shown == {yard.address("node_0"): 3, yard.address("node_1"): 3}
    told = service(yard)["placement"]
    assert told["profile"] == "usage"
    assert set(told["nodes"]) == {yard.address(node) for node in yard.names()}


def test_a_new_leader_measures_anew_and_places_by_that(yard: CheckedYard):
    put(yard, "hot", replicas=1, simulate={"usage": {"cpu_milli": 9}})
    yard.run(20)
    old = yard.leader()
    yard.cut(*yard.around(old))
    yard.until(lambda: yard.leader() != old)
    yard.heal()
    yard.settle()
    yard.run(20)
    busy = next(iter(yard.placed("hot")))
    put(yard, replicas=4, placement={"profile": "usage"})
    yard.until(lambda: service(yard)["placed"] == 4)
    assert sorted(yard.placed("web")) == sorted({*yard.names()} - {busy})


def test_the_usage_of_the_last_hours_outlasts_the_program(tmp_path: Path):
    settings = OrchestratorSettings(nodes=1, data=DataFolder(tmp_path))
    for wall_s, body in ((0, {"replicas": 1, "simulate": {"usage": {"memory_mib": 64}}}), (1_800, {"replicas": 2})):
        with Virtual(seed=1, epoch_ns=wall_s * NS_PER_S) as system:
            start_orchestrator(system, settings, find_homes(settings))
            system.run(2)
            system.ask(cluster_actor("0"), ChangeService(service="web", body=body, is_patch=wall_s > 0))
            system.run(305)
            usage = system.ask(cluster_actor("0"), DescribeUsage(hours=24))

    memory = usage["services"]["web"]["memory_mib"]
    assert memory[0] == 64.0
    assert 120 < memory[-1] < 128, "the average of five minutes in which the second replica started"
    assert memory[1:-1] == [None] * 5, "there is no sample from the time between"
