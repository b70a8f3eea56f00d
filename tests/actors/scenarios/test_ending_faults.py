"""Words select the nodes that a step means. test_verb_pairs.py has the table of all simple pairs of steps."""

from collections.abc import Iterator

import pytest
from scenario_texts import played

from raftyard import Yard
from raftyard.actors.scenarios import Simulation, StepFailed
from raftyard.actors.scenarios.format import ClusterShape, DiskShape
from raftyard.api import Client

pytestmark = [pytest.mark.slow, pytest.mark.filterwarnings("error::UserWarning")]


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
        ("partition", "majority", "heal", "minority"),
    ],
)
def test_repeated_faults_of_links_end_together(sim, fault, target, remedy, end):
    for _ in range(2):
        getattr(sim, fault)(target)
        sim.wait("2s")

    getattr(sim, remedy)(end)

    assert list_cut(sim) == []


@pytest.mark.parametrize("word", ["leader", "follower"])
def test_restoring_a_link_leaves_an_isolated_node_alone(sim, word):
    sim.isolate(word)
    sim.wait("2s")
    isolated = list_cut(sim)
    sim.cut("leader-follower")

    sim.restore("leader-follower")

    assert list_cut(sim) == isolated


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
def test_a_word_selects_afresh_and_warns_once_its_fault_has_ended(sim, end):
    first = sim.leader()
    fault = sim.crash("leader", for_="1s" if end == "for" else None)
    sim.wait("2s")
    if end == "undo":
        fault.undo()
    elif end == "restart by name":
        sim.restart(first)
    second = sim.leader()

    with pytest.warns(UserWarning, match="restart leader ends no fault; nothing is broken now") as warned:
        sim.restart("leader")

    assert warned[0].filename == __file__
    assert list_named(sim, "node-started")[-1] == second != first


def test_a_lost_host_returns():
    with Simulation(hosts=3) as sim:
        lost = sim.leader()
        sim.lose("leader")
        sim.wait("5s")
        sim.restart("leader")
        assert list_named(sim, "node-started") == [lost]


@pytest.mark.parametrize("for_", [None, "1m"])
def test_a_yard_activates_the_nodes_that_it_has_drained(for_):
    with Yard(nodes=5, clock="virtual") as yard:
        drained = yard.leader()
        yard.drain("leader", for_=for_)
        yard.transfer("follower", within="5s")

        assert [node["id"] for node in yard.activate("leader")] == [drained]
        with pytest.warns(UserWarning, match="activate leader ends no drain"):
            assert [node["id"] for node in yard.activate("leader")] == [yard.leader()]


def test_a_yard_drains_another_node_each_time():
    with Yard(nodes=5, clock="virtual") as yard:
        yard.drain("node_0")
        faults = [yard.drain("one", for_=for_) for for_ in (None, "1m", None, "1m")]

        assert sorted(map(str, faults)) == [f"drain node_{number}" for number in (1, 2, 3, 4)]


@pytest.mark.parametrize("fault", ["lose", "reboot"])
def test_the_host_that_is_away_is_removed(fault):
    with Simulation(hosts=3, seed=2) as sim:
        away = str(getattr(sim, fault)("follower")).split()[1]
        sim.wait("3s")

        sim.remove("follower", within="1m")

        assert len(sim.names()) == 2 and away not in sim.names()


@pytest.mark.parametrize("part", ["server", "engine", "disk", "proxy"])
def test_a_part_breaks_on_another_host_each_time(part):
    with Simulation(hosts=3) as sim:
        faults = [sim.break_part("one", part, "full" if part == "disk" else "gone") for _ in range(3)]

        assert len(set(map(str, faults))) == 3


@pytest.mark.parametrize("settings", [{"slow": "1ms"}, {"rate": 1.01}])
def test_disks_and_clocks_fail_on_another_node_each_time(settings):
    with Simulation(nodes=5, cluster=ClusterShape(disks=DiskShape())) as sim:
        begin = sim.disk if "slow" in settings else sim.clock

        assert len({str(begin("one", **settings)) for _ in range(5)}) == 5
        with pytest.warns(UserWarning, match="heal all ends no fault; `for` ends the (disk|clock) fault of node_"):
            sim.heal("all")


@pytest.mark.parametrize(("links", "count"), [("leader-follower", 4), ("follower-follower", 6), ("one->node_0", 4)])
def test_another_link_is_cut_each_time(sim, links, count):
    assert len({frozenset(str(sim.cut(links)).replace(",", "").split()) for _ in range(count)}) == count
    with pytest.warns(UserWarning, match="again, because too few nodes are left without this fault"):
        sim.cut(links)


def test_the_words_of_one_step_select_different_nodes(sim):
    sim.partition([["one"], ["follower"], ["leader"], ["one"]])
    assert len(list_cut(sim)) == 20

    sim.crash(["one", "follower", "follower", "leader", "one"])
    assert sorted(list_named(sim, "node-crashed")) == sim.names()


def test_a_node_that_is_down_is_no_follower(sim):
    sim.crash(["follower", "follower", "follower"])

    isolated = str(sim.isolate("follower")).split()[1]

    assert sim.view.node(isolated).role == "follower"


@pytest.mark.parametrize("fault", ["pause", "isolate"])
def test_a_node_that_is_paused_or_isolated_is_no_follower(sim, fault):
    away = str(getattr(sim, fault)(["follower", "follower"]))
    sim.wait("2s")

    for _ in range(6):
        sim.transfer("follower", within="5s")
        assert sim.leader() not in away


@pytest.mark.parametrize("seed", range(8))
@pytest.mark.parametrize("word", ["leader", "follower"])
def test_words_know_a_leader_that_has_only_just_been_elected(seed, word):
    with Simulation(nodes=3, seed=seed) as sim:
        sim.eventually(leaders=1)
        roles = {node.name: node.role for node in sim.view.nodes}

        sim.crash(word)

        assert (roles[list_named(sim, "node-crashed")[0]] == "leader") == (word == "leader")


def test_leader_waits_for_a_successor_but_only_briefly(sim):
    for _ in range(3):
        sim.crash("leader")
    assert len(set(list_named(sim, "node-crashed"))) == 3
    before_s = sim.now

    with pytest.raises(StepFailed, match="there is no leader after 5 s"):
        sim.crash("leader")

    assert sim.now - before_s == pytest.approx(5)


def test_the_usual_ways_to_end_nothing_are_silent(sim):
    sim.heal("all")
    sim.restore("all")
    sim.restart("follower")
    sim.crash("follower")
    sim.settle()


def test_links_that_others_have_cut_count_as_faults():
    with Yard(nodes=3, clock="virtual") as yard:
        Client.cut(yard, "node_0-node_1")
        yard.restore("node_0-node_1")
        with pytest.warns(UserWarning, match="restore node_0-node_1 ends no fault"):
            yard.restore("node_0-node_1")


def test_only_the_services_of_the_user_cause_warnings_after_chaos():
    head = "cluster: {nodes: 3, capacity: 2}\nchaos: {for: 3s, clients: 3, faults: {cut: 1}}"

    outcome = played("- update: {web: {replicas: 30}}", head)

    assert outcome.passed
    unplaced = [warning.partition(" run:")[0] for warning in outcome.warnings if warning.startswith("converges")]
    assert unplaced == ["converges: not all replicas of web"]
