"""No removal of a node or host costs a cluster its majority."""

from collections.abc import Iterator
from contextlib import suppress
from itertools import combinations

import pytest
from checked_yard import CheckedYard
from cluster_hosts import ClusterHosts, identity

from raftyard import Yard
from raftyard.actors.errors import Conflict
from raftyard.actors.messages import NOBODY, ORCHESTRATOR
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CreateClusterRequest,
    RemoveHost,
    RemoveNodeRequest,
    UpdateNodeRequest,
)
from raftyard.actors.scenarios import Simulation, StepFailed, play, read_scenario
from raftyard.actors.state.values.commands import RemoveNode

pytestmark = pytest.mark.slow


def by_role(yard: CheckedYard) -> list[str]:
    """The leader, and then the other nodes."""
    yard.begin()
    leader = yard.leader()
    return [leader, *[name for name in yard.names() if name != leader]]


def remove(yard: CheckedYard, node: str) -> str:
    return str(yard.ask(RemoveNodeRequest(address=node, accept_loss=True))["status"])


def voters(yard: CheckedYard) -> list[str]:
    return sorted(yard.node(yard.leader()).raft.membership.names.voters)


def accepts_changes(yard: CheckedYard) -> bool:
    yard.run(3.0)
    return bool(yard.submit(web=2)["status"] == "executed")


def list_minorities() -> Iterator[tuple[int, tuple[int, ...]]]:
    """The size of a cluster, and which nodes fail. 0 is the leader."""
    for size in (3, 5):
        for count in range(1, size // 2 + 1):
            yield from [(size, down) for down in combinations(range(3), count)]


@pytest.mark.parametrize(("size", "down"), list(list_minorities()))
@pytest.mark.parametrize("pause", ["0s", "15s"])
def test_whichever_nodes_are_removed_while_a_minority_is_down_a_leader_remains(size, down, pause) -> None:
    with Simulation(nodes=size) as sim:
        sim.update({"web": {"image": "nginx", "replicas": 2}}, within="10s")
        names = sorted(sim.names(), key=lambda name: name != sim.leader())
        lost = [names[position] for position in down]
        sim.crash(lost)
        sim.wait(pause)
        for node in [name for name in names if name not in lost]:
            with suppress(StepFailed):
                sim.remove(node)
        assert len(sim.names()) == 2 * len(lost) + 1, "only what costs the majority is refused"
        sim.remove(lost)
        sim.scale({"web": 3}, within="30s")


@pytest.mark.parametrize("position", [0, 1], ids=["leader", "follower"])
def test_a_refusal_changes_nothing_and_its_advice_works(position: int) -> None:
    with CheckedYard(nodes=3) as yard:
        names = by_role(yard)
        healthy, lost = names[position], names[2]
        yard.cut(*yard.around(lost))
        with pytest.raises(Conflict, match=f"without {healthy}, .* because {lost} does not answer") as refused:
            remove(yard, healthy)
        assert refused.value.hint.endswith(f"if it is permanently lost, remove it first: raftyard node remove {lost}")
        assert len(yard.state().nodes()) == 3
        assert [remove(yard, lost), remove(yard, healthy)] == ["ok", "ok"]
        assert accepts_changes(yard)


def test_simultaneous_removals_are_judged_together() -> None:
    with CheckedYard(nodes=5) as yard:
        _, *followers, lost = by_role(yard)
        yard.cut(*yard.around(lost))
        answers = [yard.later(RemoveNodeRequest(address=node)) for node in followers]
        yard.until(lambda: all(answer.kept for answer in answers))
        assert [type(answer.error) for answer in answers if answer.error] == [Conflict]
        assert len(yard.state().nodes()) == len(voters(yard)) == 3
        assert accepts_changes(yard)


def test_a_removed_node_votes_until_it_can_be_spared_and_does_not_block_the_removal_of_a_lost_one() -> None:
    with CheckedYard(nodes=3) as yard:
        leader, healthy, lost = by_role(yard)
        yard.cut(*yard.around(lost))
        # As an older host does, or one that was told that all nodes answer, just before one failed.
        yard.front("0").change(RemoveNode(name=healthy), lambda *_: None, NOBODY)
        assert accepts_changes(yard)
        assert len(voters(yard)) == 3
        with pytest.raises(Conflict):
            remove(yard, leader)
        assert remove(yard, lost) == "ok"
        yard.until(lambda: voters(yard) == [leader])


@pytest.mark.parametrize("is_noticed", [True, False], ids=["noticed", "unnoticed"])
def test_a_voter_that_answers_but_cannot_write_is_no_part_of_the_majority(is_noticed: bool) -> None:
    with Yard(nodes=3, clock="virtual", shape={"disks": {}}) as yard:
        yard.update({"web": {"image": "nginx", "replicas": 2}}, within="10s")
        healthy, full = [node.name for node in yard.view.nodes if node.role == "follower"]
        yard.wait("1s")
        yard.disk(full, full=True)
        if is_noticed:
            yard.scale({"web": 1})
            yard.wait("900ms")  # It restarts once a second, and then answers until it has to write.
            with pytest.raises(Conflict, match=f"{full} does not answer"):
                yard.ask("DELETE", f"/nodes/{healthy}")
        else:
            assert yard.ask("DELETE", f"/nodes/{healthy}")["status"] == "removing"
        yard.remove(full, within="10s")
        yard.scale({"web": 3}, within="10s")


def test_the_leader_keeps_its_vote_while_the_others_cannot_reach_each_other() -> None:
    with CheckedYard(nodes=3) as yard:
        leader, first, second = by_role(yard)
        yard.cut((first, second), (second, first))
        assert remove(yard, leader) == "removing"
        assert accepts_changes(yard)
        yard.heal()
        yard.until(lambda: voters(yard) == sorted([first, second]))


def test_a_node_is_not_removed_from_under_a_nested_cluster_that_needs_it() -> None:
    with CheckedYard(nodes=5) as yard:
        yard.begin()
        yard.ask(ChangeService(service="inner", body={"replicas": 3, "cluster": {}}))
        yard.run(5.0)
        lost, needed, _ = [name.partition(".")[0] for name in yard.names("0.inner")]
        yard.cut(*yard.around(f"{lost}.1", "0.inner"), cluster="0.inner")
        with pytest.raises(Conflict, match="cluster 0.inner would have no majority") as refused:
            remove(yard, needed)
        assert refused.value.hint.startswith(f"bring {lost}.1 back, or move")
        assert refused.value.hint.endswith(f"raftyard node drain {needed} --wait")
        yard.ask(UpdateNodeRequest(node=needed, body={"availability": "drain"}))
        yard.until(lambda: not any(name.startswith(needed) for name in yard.names("0.inner")), within_s=60)
        assert remove(yard, needed) == "ok"
        yard.run(3.0)
        assert yard.submit(cluster="0.inner", web=1)["status"] == "executed"


def test_a_host_stays_while_another_one_is_down() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.kill("c")
        for name in "ab":
            with pytest.raises(Conflict, match="node_2 does not answer") as refused:
                hosts.ask(name, RemoveHost(host=identity(name), accept_loss=True))
        assert refused.value.hint.endswith("raftyard host remove node_2")
        assert hosts.ask("a", RemoveHost(host="node_2"))["status"] == "ok"
        assert hosts.ask("b", RemoveHost(host=identity("a")))["status"] == "ok"
        hosts.until(lambda: hosts.leader("b"))


def test_a_host_stays_if_a_further_cluster_needs_it() -> None:
    with ClusterHosts() as hosts:
        for name in "de":
            hosts.join(name)
        hosts.until(lambda: len(hosts.voters("a")) == 5)
        hosts.system("a").ask_later(ORCHESTRATOR, CreateClusterRequest(cluster="1", nodes=(AddNodeRequest(),) * 3))
        hosts.run(5.0)
        table = hosts.hosts["a"].table
        *_, needed, lost = [name for name in "abcde" if "1" in dict(table.nodes_of(identity(name)))]
        hosts.kill(lost)
        with pytest.raises(Conflict, match="cluster 1 would have no majority"):
            hosts.ask("a", RemoveHost(host=identity(needed), accept_loss=True))
        assert hosts.ask("a", RemoveHost(host=identity(lost), accept_loss=True))["status"] == "ok"


RANDOM_REMOVALS = """
scenario: nodes are removed during faults
version: 1
cluster: {nodes: %d, disks: {jitter: 2ms}}
always: [raft, at-most-one-leader-per-term, committed-never-lost, converges, linearizable]
steps:
  - eventually: leader is not None
chaos: {for: 20s, every: 700ms, clients: 1, faults: {remove: 6, crash: 2, isolate: 1, cut: 2, pause: 1}}
"""


@pytest.mark.parametrize("size", [3, 5])
@pytest.mark.parametrize("seed", [1, *[pytest.param(seed, marks=pytest.mark.campaign) for seed in range(2, 30)]])
def test_the_cluster_recovers_from_removals_during_random_faults(size: int, seed: int) -> None:
    outcome = play(read_scenario(RANDOM_REMOVALS % size), seed=seed)
    assert outcome.failure is None
    assert "node-removed" in [event.kind for event in outcome.events]
