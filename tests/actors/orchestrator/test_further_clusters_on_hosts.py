"""Further clusters on several hosts: distributed like cluster 0, so that no single host takes one with it."""

from typing import Any

import pytest
from cluster_hosts import ClusterHosts, identity
from msgspec.structs import replace

from raftyard.actors.errors import Conflict, InvalidRequest, PortInUse
from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CreateClusterRequest,
    DescribeHosts,
    DescribeJoining,
    DescribeServices,
    RemoveClusterRequest,
    RemoveHost,
)

pytestmark = pytest.mark.release("long-tests")


def request(hosts: ClusterHosts, name: str, message: Any) -> None:
    promise = hosts.system(name).ask_later(ORCHESTRATOR, message)
    hosts.until(lambda: promise.kept)
    assert promise.result()["status"] == "ok"


def create(hosts: ClusterHosts, name: str, *nodes: AddNodeRequest, is_again: bool = False) -> None:
    """Create the cluster `extra` on this host, and wait until all hosts that run know its leader."""
    request(hosts, name, CreateClusterRequest(cluster="extra", nodes=nodes, replace=is_again))
    hosts.until(lambda: None not in leaders(hosts))


def front(hosts: ClusterHosts, name: str) -> Any:
    return hosts.system(name).peek("cluster/extra")


def leaders(hosts: ClusterHosts) -> list[str | None]:
    """According to each host that runs."""
    running = [name for name, host in hosts.hosts.items() if host.system is not None]
    return [None if front(hosts, name) is None else front(hosts, name).leader for name in running]


def places(hosts: ClusterHosts, name: str) -> dict[str, list[str]]:
    """The hosts with their nodes, according to one of them."""
    directory = front(hosts, name)._directory
    found: dict[str, list[str]] = {}
    for spec in directory.nodes.values():
        found.setdefault(directory.hosts.host_of(spec)[-1], []).append(spec.name)
    return found


def deploy(hosts: ClusterHosts, name: str, service: str) -> None:
    hosts.ask(name, ChangeService(service=service, body={"replicas": 2}), "extra")


def services(hosts: ClusterHosts, name: str) -> list[str]:
    return [service["name"] for service in hosts.ask(name, DescribeServices(), "extra")["results"]]


NODE = AddNodeRequest()


def test_a_cluster_outlives_the_host_that_created_it() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "b", NODE, NODE, NODE)
        assert places(hosts, "c") == {"b": ["node_0"], "a": ["node_1"], "c": ["node_2"]}
        deploy(hosts, "a", "web")
        hosts.kill("b")
        hosts.until(lambda: not {None, "node_0"} & set(leaders(hosts)))
        deploy(hosts, "c", "api")
        hosts.start("b")
        hosts.until(lambda: None not in leaders(hosts))
        assert [services(hosts, name) for name in "abc"] == [["web", "api"]] * 3


def test_the_first_voters_are_on_different_hosts() -> None:
    """Otherwise, the loss of a host could be that of half of them, before the leader has removed any."""
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "a", *[NODE] * 4)
        assert places(hosts, "a") == {"a": ["node_0", "node_3"], "b": ["node_1"], "c": ["node_2"]}
        hosts.kill("a")
        hosts.until(lambda: not {None, "node_0", "node_3"} & set(leaders(hosts)))
        deploy(hosts, "b", "web")


def test_nodes_with_an_address_are_on_the_host_that_is_asked() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "b", AddNodeRequest(port=9001), NODE, AddNodeRequest(port=9002), NODE)
        assert places(hosts, "b") == {"b": ["node_0", "node_1", "node_2"], "a": ["node_3"]}


class SomeTaken:
    """The ports of a host on which another program uses 8201."""

    def open(self, host: str, port: int, cluster: str, address: str) -> None:
        if port == 8201:
            raise PortInUse(host, port)

    def close(self, host: str, port: int) -> None:
        pass


def test_a_host_selects_another_port_if_the_proposed_one_is_in_use() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.kill("b")
        hosts.hosts["b"].settings = replace(hosts.hosts["b"].settings, ports=SomeTaken())
        hosts.start("b")
        create(hosts, "a", NODE, NODE, NODE)
        hosts.until(lambda: front(hosts, "c")._directory.nodes["node_1"].address == "localhost:8202")


def test_hosts_that_are_down_get_nodes_if_the_cluster_can_start_without_them() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.kill("b")
        hosts.hosts["a"].table.problems = lambda: {identity("b"): "not reachable"}
        create(hosts, "a", NODE, NODE, NODE)
        assert places(hosts, "c") == {"a": ["node_0"], "c": ["node_1"], "b": ["node_2"]}
        hosts.start("b")
        hosts.until(lambda: None not in leaders(hosts))
        hosts.kill("c")
        hosts.until(lambda: not {None, "node_1"} & set(leaders(hosts)))
        deploy(hosts, "b", "web")


def test_a_host_can_be_removed_that_has_nodes_of_further_clusters() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "c", NODE, NODE, NODE)
        deploy(hosts, "a", "web")
        hosts.kill("c")
        hosts.until(lambda: not {None, "node_0"} & set(leaders(hosts)))
        hosts.ask("a", RemoveHost(host=identity("c")))
        hosts.until(lambda: len(hosts.ask("b", DescribeHosts())["results"]) == 2)
        assert places(hosts, "b") == {"a": ["node_1"], "b": ["node_2"]}
        assert services(hosts, "b") == ["web"]
        listed = hosts.ask("b", DescribeHosts(), "extra")["results"]
        assert {host["id"][-1]: host["nodes"] for host in listed} == places(hosts, "b")
        with pytest.raises(InvalidRequest, match="through cluster 0"):
            hosts.ask("b", RemoveHost(host=identity("a")), "extra")


def test_a_host_with_the_last_node_of_a_cluster_is_not_removed() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "c", NODE)
        with pytest.raises(Conflict, match="without host 0000000c, there would be no majority of cluster extra"):
            hosts.ask("a", RemoveHost(host=identity("c")))


def test_removing_a_host_says_what_it_waits_for() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "a", NODE, NODE)
        hosts.kill("b")
        done = hosts.ask("a", RemoveHost(host=identity("b")))
        assert done["status"] == "removing" and done["stored"] is False
        assert "its nodes of cluster extra leave first, which needs a majority" in done["reason"]
        request(hosts, "a", RemoveClusterRequest(cluster="extra"))
        hosts.until(lambda: len(hosts.ask("a", DescribeHosts())["results"]) == 2)


def test_a_host_that_joins_replaces_the_node_of_a_removed_one() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "a", NODE, NODE, NODE)
        deploy(hosts, "a", "web")
        hosts.kill("c", wipe=True)
        hosts.ask("a", RemoveHost(host=identity("c")))
        hosts.join("d")
        hosts.until(lambda: front(hosts, "d") and places(hosts, "d").keys() == {"a", "b", "d"})
        hosts.until(lambda: len(front(hosts, "d")._voters()) == 3)
        hosts.join("e")
        hosts.run(2.0)
        assert places(hosts, "e") == {"a": ["node_0"], "b": ["node_1"], "d": ["node_2"]}
        hosts.kill("a")
        hosts.until(lambda: not {None, "node_0"} & set(leaders(hosts)))
        assert services(hosts, "e") == ["web"]


def test_a_host_that_joins_has_nodes_of_all_clusters_even_if_one_runs_before_it_knows_the_others() -> None:
    with ClusterHosts(2) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 2)
        create(hosts, "a", NODE, NODE, NODE)
        start = hosts.start

        def start_with_a_node(name: str, table: HostTable | None = None) -> None:
            start(name, table)
            hosts.hosts[name].table.begun = ("0",)

        hosts.start = start_with_a_node  # type: ignore[method-assign]
        hosts.join("c")
        hosts.until(lambda: front(hosts, "c") and places(hosts, "c").keys() == {"a", "b", "c"})


def test_worker_hosts_neither_begin_with_nodes_of_further_clusters_nor_replace_them() -> None:
    with ClusterHosts(2) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 2)
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.ask("a", DescribeJoining(replace=True, for_workers=True))
        hosts.join("c", secret="for workers")
        create(hosts, "a", NODE, NODE, NODE)
        assert places(hosts, "c").keys() == {"a", "b"}
        hosts.join("d", secret="for workers")
        hosts.join("e")
        hosts.until(lambda: front(hosts, "e") and places(hosts, "e").keys() == {"a", "b", "e"})


@pytest.mark.parametrize("is_again", [True, False])
def test_a_host_that_returns_with_a_former_cluster_does_not_bring_its_data_back(is_again: bool) -> None:
    """Its node has the name of a new one and a longer log, and does not know yet that the cluster was replaced."""
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "a", NODE, NODE, NODE)
        for number in range(5):
            deploy(hosts, "c", f"former-{number}")
        hosts.kill("c")
        hosts.until(lambda: not {None, "node_2"} & set(leaders(hosts)))
        if not is_again:
            request(hosts, "b", RemoveClusterRequest(cluster="extra"))
        create(hosts, "a", NODE, NODE, NODE, is_again=is_again)
        deploy(hosts, "b", "web")
        for name in "ab":
            hosts.kill(name)
        hosts.lost = "0"
        for name in "bc":
            hosts.start(name)
        hosts.run(3.0)
        assert leaders(hosts) == [None, None], "two of three nodes are missing"
        hosts.lost = ""
        hosts.start("a")
        hosts.until(lambda: (door := front(hosts, "c")) and door._data.spec == front(hosts, "a")._data.spec)
        hosts.until(lambda: None not in leaders(hosts))
        assert [services(hosts, name) for name in "abc"] == [["web"]] * 3
        assert places(hosts, "c") == {"a": ["node_0"], "b": ["node_1"], "c": ["node_2"]}


def test_a_leader_that_was_paused_takes_no_data_from_a_host_that_restarts() -> None:
    """It does not know the clusters and nodes that were created in the meantime, and says so before it hears of the
    next leader."""
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        outdated = hosts.system("a").peek("cluster/0").view
        hosts.kill("a")
        hosts.until(lambda: hosts.leader("b") not in (None, "node_0"))
        create(hosts, "b", NODE, NODE, NODE)
        added = hosts.ask("c", AddNodeRequest())["id"]
        deploy(hosts, "c", "web")
        hosts.kill("c")
        data = dict(hosts.hosts["c"].homes)
        hosts.start("c")
        hosts.system("c").send("cluster/0", outdated)
        hosts.run(0.2)
        assert added in data["0"].nodes
        assert hosts.hosts["c"].homes == data


def test_a_host_does_not_leave_with_data_of_another_cluster() -> None:
    with ClusterHosts(has_engines=True) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        create(hosts, "a", *[AddNodeRequest()] * 3)
        body = {"image": "postgres", "volumes": [{"source": "data", "target": "/data"}]}
        hosts.ask("a", ChangeService(service="db", body=body), "extra")
        hosts.until(lambda: any(host.engine.seen() for host in hosts.hosts.values()))
        [home] = [name for name, host in hosts.hosts.items() if host.engine.seen()]
        [other] = [name for name in "bc" if name != home][:1]
        for by in (home, other):
            with pytest.raises(Conflict, match="the newest data of data in cluster extra is only on that host"):
                hosts.ask(by, RemoveHost(host=identity(home)))
        assert hosts.ask("a", RemoveHost(host=identity(other)))["status"] == "ok"
