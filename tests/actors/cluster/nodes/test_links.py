"""Links between nodes can be cut, slow, lossy or narrow, and count their messages."""

import pytest
from checked_yard import CheckedYard

from raftyard.actors.errors import InvalidRequest, UnknownNode
from raftyard.actors.link import Link
from raftyard.actors.messages import (
    HOST,
    CutLink,
    DescribeLink,
    LinkPolicy,
    RestoreLink,
    SetLinkPolicy,
    cluster_actor,
    link_actor,
    node_actor,
)
from raftyard.actors.requests import (
    AddNodeRequest,
    DescribeLinkRequest,
    RemoveNodeRequest,
    SetConnections,
    SetLinkPolicyRequest,
)
from raftyard.actors.system import Probe, Virtual


class LinkBench:
    """A link to a probe that stands in for the node at its end."""

    def __init__(self, **policy: float) -> None:
        self.system = Virtual(seed=7)
        self.end = Probe(self.system, node_actor("0", "b"))
        self.system.spawn(Link, "link", "0", "a", "b", LinkPolicy(**policy))
        self.system.run(0)

    def send(self, *messages: object) -> None:
        for message in messages:
            self.system.send("link", message)

    @property
    def arrived(self) -> list[object]:
        return list(self.end.received)

    def status(self):
        return self.system.ask("link", DescribeLink())


def test_a_link_delivers_in_order_at_once():
    link = LinkBench()
    link.send(1, 2, 3)
    link.system.run(0)
    assert link.arrived == [1, 2, 3]
    assert link.status().delivered == 3


def test_a_cut_drops_and_counts_messages_in_flight_and_new_ones():
    link = LinkBench(delay_s=1.0)
    link.send(1, 2)
    link.system.run(0.5)
    assert link.status().in_flight == 2
    link.system.ask("link", CutLink())
    link.send(3)
    link.system.run(5.0)
    status = link.status()
    assert link.arrived == []
    assert (status.cut, status.lost_cut, status.delivered, status.in_flight) == (True, 3, 0, 0)


def test_a_restored_link_delivers_no_message_from_before_the_cut():
    link = LinkBench(delay_s=1.0)
    link.send("old")
    link.system.ask("link", CutLink())
    link.system.ask("link", RestoreLink())
    link.send("new")
    link.system.run(5.0)
    assert link.arrived == ["new"]


def test_a_restored_link_does_not_wait_for_what_was_lost():
    link = LinkBench(delay_s=60.0)
    link.send("old")
    link.system.ask("link", CutLink())
    link.system.ask("link", RestoreLink())
    link.system.ask("link", SetLinkPolicy(policy=LinkPolicy(delay_s=0.1)))
    link.send("new")
    link.system.run(0.2)
    assert link.arrived == ["new"]


def test_delay_and_jitter_hold_a_message_back_without_reordering():
    link = LinkBench(delay_s=0.1, jitter_s=0.1)
    link.send(*range(50))
    link.system.run(0.0999)
    assert link.arrived == []
    link.system.run(0.1002)
    assert link.arrived == list(range(50))


def test_a_reordering_link_reorders_and_loses_nothing():
    link = LinkBench(delay_s=0.1, jitter_s=0.1, reorder=0.5)
    link.send(*range(50))
    link.system.run(1.0)
    assert link.arrived != list(range(50))
    assert sorted(link.arrived) == list(range(50))


def test_loss_and_duplication_have_about_the_requested_rates_and_are_counted():
    link = LinkBench(loss=0.3, duplicate=0.2)
    link.send(*range(1000))
    link.system.run(1.0)
    status = link.status()
    assert 240 < status.lost_random < 360
    assert 90 < status.duplicated < 190
    assert len(link.arrived) == 1000 - status.lost_random + status.duplicated == status.delivered


def test_a_full_window_loses_what_does_not_fit_and_takes_more_once_there_is_room():
    link = LinkBench(delay_s=1.0, window=3)
    link.send(*range(5))
    link.system.run(1.0)
    link.send(5)
    link.system.run(1.0)
    assert link.arrived == [0, 1, 2, 5]
    assert link.status().lost_full == 2


def test_a_new_policy_holds_from_now_on():
    link = LinkBench(delay_s=1.0)
    link.send("slow")
    link.system.run(1.0)
    link.system.ask("link", SetLinkPolicy(policy=LinkPolicy()))
    link.send("fast")
    link.system.run(0)
    assert link.arrived == ["slow", "fast"]


@pytest.mark.parametrize("policy", [LinkPolicy(), LinkPolicy(delay_s=0.001)], ids=["no delay", "less delay"])
def test_messages_after_a_change_of_policy_do_not_overtake_those_in_flight(policy: LinkPolicy):
    link = LinkBench(delay_s=1.0)
    link.send("slow")
    link.system.run(0.5)
    link.system.ask("link", SetLinkPolicy(policy=policy))
    link.send("second", "third")
    link.system.run(0.4)
    assert link.arrived == [] and link.status().in_flight == 3
    link.system.run(0.2)
    assert link.arrived == ["slow", "second", "third"]
    link.send("fast")
    link.system.run(policy.delay_s)
    assert link.arrived[3:] == ["fast"]


def test_cutting_one_direction_leaves_the_other(yard: CheckedYard):
    yard.cut(("node_0", "node_1"))
    assert yard.row("node_0")[yard.address("node_1")] == 0
    assert yard.row("node_1")[yard.address("node_0")] == 1


def test_the_matrix_has_a_1_for_every_pair_while_all_is_up(yard: CheckedYard):
    connections = yard.picture()["connections"]
    addresses = [f"localhost:{8001 + number}" for number in range(5)]
    assert connections == {a: {b: 1 for b in addresses if b != a} for a in addresses}


def test_an_address_may_be_spelt_either_way(yard: CheckedYard):
    yard.ask(SetConnections(matrix={"127.0.0.1:8001": {"localhost:8003": 0}}))
    assert yard.row("localhost:8001")["localhost:8003"] == 0


@pytest.mark.slow
def test_a_star_means_all_other_nodes_and_a_named_node_overrides_it(yard: CheckedYard):
    one, *others = [f"localhost:{8001 + number}" for number in range(5)]

    yard.ask(SetConnections(matrix={"node_0": {"*": 0, "node_4": 1}, "*": {"node_0": 0}}))

    assert yard.row(one) == dict.fromkeys(others, 0) | {"localhost:8005": 1}
    for other in others:
        assert yard.row(other) == {address: int(address != one) for address in (one, *others) if address != other}
    yard.ask(SetConnections(matrix={"*": {"*": 1}, "node_1": {"*": 0}}))
    assert set(yard.row("localhost:8002").values()) == {0}
    assert set(yard.row(one).values()) == {1}


@pytest.mark.parametrize(
    ("matrix", "path"),
    [
        ({"localhost:8001": {"localhost:9999": 0}}, "$.localhost:8001.localhost:9999"),
        ({"nobody": {"localhost:8001": 0}}, "$.nobody"),
        ({"localhost:8001": {"localhost:8001": 0}}, "$.localhost:8001.localhost:8001"),
        ({"localhost:8001": {"localhost:8002": 2}}, "$.localhost:8001.localhost:8002"),
    ],
)
def test_a_wrong_cut_is_refused_with_its_path_and_touches_nothing(yard: CheckedYard, matrix, path):
    with pytest.raises(InvalidRequest) as caught:
        yard.ask(SetConnections(matrix={"localhost:8004": {"localhost:8005": 0}} | matrix))
    assert caught.value.path == path and caught.value.hint
    assert yard.row("localhost:8004")["localhost:8005"] == 1


def test_a_policy_for_an_unknown_node_is_refused_with_the_known_ones(yard: CheckedYard):
    with pytest.raises(UnknownNode) as caught:
        yard.ask(SetLinkPolicyRequest(source="nobody", target="node_0", policy=LinkPolicy()))
    assert "node_1" in caught.value.hint


@pytest.mark.parametrize("crashes", [cluster_actor("0"), "orchestrator", HOST, link_actor("0", "node_0", "node_1")])
def test_a_link_keeps_its_cut_and_its_policy_when_the_cluster_the_host_or_the_link_restarts(
    yard: CheckedYard, crashes: str
):
    pair = ("node_0", "node_1")
    policy = LinkPolicy(delay_s=0.02, jitter_s=0.001, loss=0.25, duplicate=0.5, reorder=0.125, window=77)
    yard.ask(SetLinkPolicyRequest(source=pair[0], target=pair[1], policy=policy))
    yard.cut(pair)
    yard.crash(crashes)
    # The restarted link answers this before it is configured again.
    yard.system.ask_later(cluster_actor("0"), DescribeLinkRequest(source=pair[0], target=pair[1]))
    yard.run(1.0)
    assert (yard.link(*pair).cut, yard.link(*pair).policy) == (True, policy)
    yard.restore(pair)
    yard.crash(crashes)
    yard.run(1.0)
    assert (yard.link(*pair).cut, yard.link(*pair).policy) == (False, policy)


@pytest.mark.slow
def test_a_node_that_joins_under_a_former_name_gets_links_without_faults(yard: CheckedYard):
    yard.ask(AddNodeRequest(name="extra"))
    yard.settle()
    yard.ask(SetLinkPolicyRequest(source="node_0", target="extra", policy=LinkPolicy(loss=0.5)))
    yard.ask(RemoveNodeRequest(address="extra"))
    yard.settle()
    yard.ask(AddNodeRequest(name="extra"))
    yard.settle()
    yard.crash(cluster_actor("0"))
    yard.settle()
    assert yard.ask(DescribeLinkRequest(source="node_0", target="extra")).status.policy.loss == 0
