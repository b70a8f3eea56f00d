"""A machine is found by any of its names, and sentences name its hostname first."""

from collections.abc import Iterator

import pytest
from cluster_hosts import ClusterHosts

from raftyard.actors.errors import InvalidRequest, UnknownNode
from raftyard.actors.problems.hostnames import Hostnames
from raftyard.actors.requests import AskNode, DescribeCluster, DescribeHealth, DescribeHosts, RemoveHost

HOSTNAMES = {"a": "debian", "b": "debian", "c": "DB1.example.com", "d": "web1"}


@pytest.fixture(scope="module")
def hosts() -> Iterator[ClusterHosts]:
    with ClusterHosts(4, has_engines=True, hostnames=HOSTNAMES) as made:
        made.until(lambda: all(host["hostname"] for host in made.ask("b", DescribeHosts())["results"]))
        yield made


@pytest.mark.slow
@pytest.mark.parametrize("name", ["node_2", "db1", "db1.example.com", "0000000c", "c", "c:1", "localhost:8200"])
def test_a_node_is_found_by_any_name_of_its_machine(hosts: ClusterHosts, name: str) -> None:
    node = hosts.ask("b", AskNode(node=name))
    assert (node["id"], node["hostname"], node["host_id"]) == ("node_2", "DB1.example.com", "0000000c")


@pytest.mark.slow
def test_a_name_of_several_machines_or_of_none_is_refused_with_the_choices(hosts: ClusterHosts) -> None:
    with pytest.raises(InvalidRequest, match="debian is ambiguous: it is the machine of node_0 and node_1"):
        hosts.ask("b", AskNode(node="debian"))
    with pytest.raises(InvalidRequest, match="2 hosts have this name") as refused:
        hosts.ask("b", RemoveHost(host="debian"))
    assert "0000000a, 0000000b" in refused.value.hint
    for name in ("db", ""):
        with pytest.raises(UnknownNode) as unknown:
            hosts.ask("b", AskNode(node=name))
        assert "node_1, DB1.example.com (node_2)" in unknown.value.hint


@pytest.mark.slow
def test_a_lost_host_is_reported_and_removed_by_its_hostname(hosts: ClusterHosts) -> None:
    hosts.kill("d")
    hosts.until(lambda: hosts.ask("b", DescribeHealth())["headline"].startswith("web1 (node_3) is "))
    assert hosts.ask("b", DescribeCluster())["nodes"][3]["hostname"] == "web1"
    assert hosts.ask("b", RemoveHost(host="web1")) == {"status": "ok", "id": "0000000d"}


@pytest.mark.parametrize(
    ("sentence", "shown"),
    [
        ("node_1, node_10 and node_2 are down.", "db (node_1), node_10 and node_2 are down."),
        ("It is closed on 10.0.0.2: port 80.", "It is closed on db (10.0.0.2): port 80."),
        ("The engine of [fd00::2] is away.", "The engine of web ([fd00::2]) is away."),
        ("It is on 10.0.0.21, on 10.0.0.2:80 and at 10.0.0.2.", None),
        ("Notification: db (node_1) is unreachable.", None),
        ("The volume shop_node_1 of big is full.", None),
    ],
)
def test_only_whole_names_of_machines_get_their_hostname(sentence: str, shown: str | None) -> None:
    names = Hostnames({"node_1": "db", "big": "web"}, {"10.0.0.2": "db", "fd00::2": "web"})
    assert names.in_sentence(sentence) == (shown or sentence)
