"""The data of a service moves to another host, whoever leads meanwhile and whatever fails."""

from collections.abc import Iterator
from typing import Any

import pytest
from cluster_hosts import ClusterHosts
from database_shop import SHOP, described, home_of, where

from raftyard.actors.requests import (
    AskNode,
    CancelVolumeMove,
    ChangeStack,
    DescribeVolume,
    MoveVolume,
    TransferRequest,
    UpdateNodeRequest,
)

pytestmark = pytest.mark.slow

PHASES = ("copying", "stopping", "finishing")


@pytest.fixture
def hosts() -> Iterator[ClusterHosts]:
    """A database on one of three hosts."""
    with ClusterHosts() as made:
        deploy(made)
        yield made


def deploy(hosts: ClusterHosts) -> None:
    hosts.until(lambda: len(hosts.voters("a")) == 3)
    hosts.ask("a", ChangeStack(stack="shop", body=SHOP))
    hosts.until(lambda: described(hosts, "a")["running"] == 1)


def volume(hosts: ClusterHosts, by: str) -> Any:
    return hosts.ask(by, DescribeVolume(volume="shop_data"))


def begin(hosts: ClusterHosts, phase: str = "copying") -> tuple[str, str, str]:
    """The hosts from and to which the database moves, and the third one. The move has reached this phase."""
    source, target = home_of(hosts, "a")
    begun: Any = hosts.ask(source, MoveVolume(volume="shop_data", node=f"node_{'abc'.index(target)}"))
    assert (begun["move"]["state"], begun["move"]["services"]) == ("copying", ["shop_db"])
    hosts.until(lambda: (volume(hosts, source)["move"] or {}).get("state") == phase)
    return source, target, "abc".replace(source, "").replace(target, "")


def test_a_database_moves_while_others_lead(hosts: ClusterHosts) -> None:
    source, target, other = begin(hosts)
    assert where(hosts, source)
    hosts.until(lambda: volume(hosts, other)["move"] is None)
    hosts.until(lambda: described(hosts, other)["running"] == 1)
    assert where(hosts, other) == [address(target)]


def test_following_a_move_does_not_make_engines_measure_their_volumes() -> None:
    def is_measured() -> bool:
        return any("users" in copy for copy in volume(hosts, "a")["copies"])

    with ClusterHosts(has_engines=True) as hosts:
        deploy(hosts)
        assert is_measured()
        begin(hosts)
        assert not is_measured()


@pytest.mark.parametrize("phase", PHASES)
def test_another_leader_continues_the_move(hosts: ClusterHosts, phase: str) -> None:
    source, target, other = begin(hosts, phase)
    leader = hosts.leader(source)
    for name in "abc":
        if f"node_{'abc'.index(name)}" != leader:
            hosts.ask(source, TransferRequest(target=f"node_{'abc'.index(name)}"))
            break
    assert hosts.leader(source) != leader
    hosts.until(lambda: volume(hosts, other)["move"] is None)
    hosts.until(lambda: described(hosts, other)["running"] == 1)
    assert where(hosts, other) == [address(target)]


@pytest.mark.parametrize("phase", PHASES)
def test_while_the_target_is_down_the_database_continues_where_it_was(hosts: ClusterHosts, phase: str) -> None:
    source, target, other = begin(hosts, phase)
    hosts.kill(target)
    hosts.run(13)
    hosts.until(lambda: described(hosts, source)["running"] == 1)
    assert where(hosts, source) == [address(source)]
    assert volume(hosts, other)["move"]["state"] == "copying"
    hosts.start(target)
    hosts.until(lambda: where(hosts, other) == [address(target)], 30)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("phase", PHASES)
@pytest.mark.parametrize("end", ["source", "target"])
def test_a_move_survives_a_restart_of_either_host(hosts: ClusterHosts, phase: str, end: str) -> None:
    source, target, other = begin(hosts, phase)
    restarted = source if end == "source" else target
    hosts.kill(restarted)
    hosts.run(0.5)
    hosts.start(restarted)
    hosts.until(lambda: where(hosts, other) == [address(target)], 30)
    assert volume(hosts, other)["move"] is None


@pytest.mark.parametrize("phase", PHASES)
def test_while_the_source_is_down_the_database_waits_for_it(hosts: ClusterHosts, phase: str) -> None:
    source, target, other = begin(hosts, phase)
    hosts.kill(source)
    hosts.until(lambda: described(hosts, target)["pending"] == 1, 20)
    hosts.run(12)
    assert where(hosts, other) == []
    hosts.start(source)
    hosts.until(lambda: where(hosts, other) == [address(target)], 30)


@pytest.mark.parametrize("phase", PHASES)
def test_a_cancelled_move_changes_nothing(hosts: ClusterHosts, phase: str) -> None:
    source, _, other = begin(hosts, phase)
    hosts.ask(other, CancelVolumeMove(volume="shop_data"))
    hosts.until(lambda: described(hosts, other)["running"] == 1)
    hosts.run(3)
    assert where(hosts, other) == [address(source)]
    assert volume(hosts, other)["move"] is None


def test_a_drained_host_gives_its_data_away_if_it_should(hosts: ClusterHosts) -> None:
    source, other = home_of(hosts, "a")
    node = f"node_{'abc'.index(source)}"
    body = {"availability": "drain", "drain": {"move_volumes": True}}
    drained: Any = hosts.ask(other, UpdateNodeRequest(node=node, body=body))
    assert (drained["drain"]["stays"], drained["drain"]["moves_volumes"]) == (["shop_db"], True)
    hosts.until(lambda: where(hosts, other) not in ([], [address(source)]), 20)
    hosts.until(lambda: described(hosts, other)["running"] == 1)
    assert hosts.ask(other, AskNode(node=node, with_facts=True))["load"] == 0


def address(host: str) -> str:
    return f"localhost:8{'abc'.index(host)}01"
