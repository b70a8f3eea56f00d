"""When a drain is done, and what its machine still has."""

import pytest

from raftyard.actors.messages import ORCHESTRATOR, cluster_actor
from raftyard.actors.requests import AddNodeRequest, ChangeService, CreateClusterRequest, DescribeDrains
from raftyard.actors.rollouts.drains import Drain, Voter, judge_drains
from raftyard.actors.scenarios import Simulation

EMPTY = {"is_draining": True, "is_down": False, "is_broken": False, "moves_volumes": False}
EMPTY |= {name: [] for name in ("services", "displaced", "stays", "members", "failed_moves", "neighbours")}


def on_node(name, desired=1, is_global=False):
    return {"name": name, "tasks": 1, "desired": desired, "is_global": is_global}


def web(ran_before, running, replicas=3, completed=0):
    numbers = {"ran_before": ran_before, "running": running, "replicas": replicas, "completed": completed}
    return {"displaced": [{"name": "web", "reason": ""} | numbers]}


def member(role, waiting=""):
    members = [{"service": "db", "role": role, "waiting": waiting}]
    return {"stays": ["db"], "services": [on_node("db")], "members": members}


DATA = {"stays": ["db"], "services": [on_node("db"), on_node("logs", is_global=True)]}


@pytest.mark.parametrize(
    ("facts", "state", "kinds"),
    [
        ({}, "succeeded", []),
        ({"services": [on_node("web", desired=0)]}, "in-progress", ["replicas"]),
        ({"services": [on_node("logs", is_global=True)]}, "in-progress", ["replicas"]),
        (web(3, 2), "in-progress", ["successors"]),
        (web(2, 2), "succeeded", []),
        (web(3, 1, replicas=1), "succeeded", []),
        (web(3, 2, completed=1), "succeeded", []),
        (DATA, "succeeded", ["data"]),
        (DATA | {"moves_volumes": True}, "in-progress", ["replicas"]),
        (DATA | {"moves_volumes": True, "failed_moves": [("data", "no room")]}, "failed", ["move-failed"]),
        (DATA | {"failed_moves": [("data", "no room")]}, "succeeded", ["data"]),
        (member("primary", "db is handing its primary over"), "in-progress", ["database"]),
        (member("primary"), "succeeded", ["primary"]),
        (member("standby"), "succeeded", ["standby"]),
        ({"is_down": True}, "failed", ["down"]),
        ({"is_down": True, "is_broken": True, "services": [on_node("web", desired=0)]}, "succeeded", []),
        ({"is_draining": False}, "failed", ["cancelled"]),
        (None, "failed", ["removed"]),
    ],
)
def test_the_verdict_follows_from_the_facts(facts, state, kinds):
    verdict = judge_drains([Drain("a", None if facts is None else EMPTY | facts)], [])

    [node] = verdict["nodes"]
    found = [node["cause"]] if "cause" in node else [one["kind"] for one in node["waiting"] + node["remaining"]]
    assert (verdict["state"], verdict["is_final"], found) == (state, state != "in-progress", kinds)
    assert node["can_reboot"] == (state == "succeeded" and kinds in ([], ["standby"]))


@pytest.mark.parametrize(("neighbour", "can_reboot"), [(DATA, False), (member("standby"), True)])
def test_a_drained_neighbour_prevents_a_reboot_if_a_service_needs_it(neighbour, can_reboot):
    drains = [Drain("a", EMPTY | {"neighbours": ["b"]}), Drain("b", EMPTY | neighbour)]
    assert [node["can_reboot"] for node in judge_drains(drains, [])["nodes"]] == [can_reboot] * 2


def test_hosts_that_must_not_be_off_together_get_warnings():
    drains = [Drain(name, EMPTY | member("standby"), host=name) for name in "ab"]
    voters = [Voter(host, is_up=True) for host in "abc"]
    assert [warning["kind"] for warning in judge_drains(drains, voters)["warnings"]] == ["standbys", "majority"]
    assert judge_drains(drains[:1], voters)["warnings"] == []


@pytest.mark.slow
def test_the_replicas_of_other_clusters_on_the_machine_are_named():
    with Simulation(1, always=()) as sim:
        sim.eventually("leader is not None")
        created = sim.system.ask_later(ORCHESTRATOR, CreateClusterRequest(cluster="test", nodes=(AddNodeRequest(),)))
        sim.answer(created, "create")
        sim.wait(2)
        sim.system.ask_later(cluster_actor("test"), ChangeService(service="web", body={"image": "web"}))
        sim.drain("node_0")
        sim.wait(2)

        [node] = sim.ask(DescribeDrains(), "drains")["nodes"]

        assert [one["names"] for one in node["remaining"]] == [["node_0 of cluster test"]] and not node["can_reboot"]


@pytest.mark.slow
def test_simulated_load_balancers_get_their_time_too():
    with Simulation(hosts=2, always=()) as sim:
        sim.update({"web": {"image": "web", "domains": ["shop.test:80"]}}, within="1m")
        sim.drain("node_1")
        sim.wait(10)
        assert sim.ask(DescribeDrains(), "drains")["nodes"][0]["waiting"][-1]["kind"] == "load-balancers"
        sim.wait(6)
        assert sim.ask(DescribeDrains(), "drains")["state"] == "succeeded"
