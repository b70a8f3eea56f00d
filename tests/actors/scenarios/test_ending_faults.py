"""The verb that ends a fault takes the nodes that the same word has selected for that fault."""

from __future__ import annotations

from collections.abc import Iterator

import pytest
from scenario_texts import played

from raftyard import Yard
from raftyard.actors.scenarios import Simulation

pytestmark = pytest.mark.slow


@pytest.fixture
def sim() -> Iterator[Simulation]:
    with Simulation(nodes=5) as simulation:
        simulation.eventually("leader is not None")
        yield simulation


def list_named(sim: Simulation | Yard, kind: str) -> list[str]:
    return [event.data["name"] for event in sim.system.events.since(0) if event.kind == kind]


def list_cut(sim: Simulation) -> list[tuple[str, str]]:
    return [(link.source, link.target) for link in sim.view.links if link.cut]


@pytest.mark.parametrize("word", ["leader", "follower", "minority", ["leader", "one"]])
@pytest.mark.parametrize(
    ("fault", "remedy", "begun", "ended"),
    [("crash", "restart", "node-crashed", "node-started"), ("pause", "resume", "node-paused", "node-resumed")],
)
def test_the_nodes_that_were_stopped_continue(sim, word, fault, remedy, begun, ended):
    getattr(sim, fault)(word)
    stopped = list_named(sim, begun)
    sim.wait("2s")

    getattr(sim, remedy)(word)

    assert list_named(sim, ended) == stopped


@pytest.mark.parametrize(
    ("fault", "target", "remedy", "end"),
    [
        ("isolate", "leader", "heal", "leader"),
        ("isolate", "follower", "restore", "follower"),
        ("cut", "leader->all", "restore", "leader->all"),
        ("cut", "leader-follower", "restore", "leader-follower"),
        ("cut", "follower-follower", "restore", "follower-follower"),
        ("cut", "leader-follower", "heal", "follower"),
        ("partition", [["minority"]], "heal", "minority"),
        ("partition", "majority", "heal", "majority"),
    ],
)
def test_repeated_faults_of_links_end_together(sim, fault, target, remedy, end):
    for _ in range(2):
        getattr(sim, fault)(target)
        sim.wait("2s")

    getattr(sim, remedy)(end)

    assert list_cut(sim) == []


def test_a_file_heals_the_lossy_links_of_the_former_leader():
    steps = (
        "- eventually: leader is not None\n- loss: {share: 100%, links: leader}\n- wait: 3s\n- heal: leader\n"
        "- eventually: all(n.leader == leader for n in nodes)"
    )

    assert played(steps, "cluster: {nodes: 5}").failure is None


def test_other_faults_remain_and_all_means_all(sim):
    sim.isolate("node_0")
    sim.wait("2s")
    former = list_cut(sim)
    sim.isolate("leader")
    sim.wait("2s")

    sim.heal("leader")
    assert len(list_cut(sim)) == len(former) - 2, "only the links between both are healed as well"

    sim.crash("follower")
    sim.restart("all")
    assert list_named(sim, "node-started") == sim.names()


@pytest.mark.parametrize("end", ["restart by name", "undo", "for"])
def test_a_word_selects_afresh_unless_its_fault_lasts_without_an_end(sim, end):
    first = sim.leader()
    fault = sim.crash("leader", for_="10s" if end == "for" else None)
    sim.wait("2s")
    if end == "undo":
        fault.undo()
    elif end == "restart by name":
        sim.restart(first)
    second = sim.leader()

    sim.restart("leader")

    assert list_named(sim, "node-started")[-1] == second != first


def test_a_lost_host_returns():
    with Simulation(hosts=3) as sim:
        lost = sim.leader()
        sim.lose("leader")
        sim.wait("5s")
        sim.restart("leader")
        assert list_named(sim, "node-started") == [lost]


def test_a_yard_activates_the_nodes_that_it_has_drained():
    with Yard(nodes=5, clock="virtual") as yard:
        drained = yard.leader()
        yard.drain("leader")
        yard.transfer("follower", within="5s")

        assert [node["id"] for node in yard.activate("leader")] == [drained]
        assert [node["id"] for node in yard.activate("leader")] == [yard.leader()]
