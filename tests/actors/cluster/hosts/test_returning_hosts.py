"""A host that returns does not stop a healthy replica before its successor runs, and gets replicas again later."""

from collections.abc import Iterator

import pytest
from cluster_hosts import ClusterHosts
from failing_hosts import kinds, running

from raftyard.actors.requests import ChangeStack

pytestmark = pytest.mark.slow


def deploy(hosts: ClusterHosts, replicas: int) -> None:
    web = {"image": "web", "deploy": {"replicas": replicas}, "x-raftyard": {"simulate": {"start_s": 5}}}
    web["healthcheck"] = {"test": ["CMD", "true"], "interval": "1s", "start_period": "30s", "start_interval": "1s"}
    hosts.ask("a", ChangeStack(stack="shop", body={"services": {"web": web}}))


def containers(hosts: ClusterHosts, name: str) -> int:
    return sum(replica.state == "running" for replica in hosts.hosts[name].engine._replicas.values())


@pytest.fixture
def hosts() -> Iterator[ClusterHosts]:
    """The third host is back, and the successor of its replica needs three more seconds."""
    with ClusterHosts(has_engines=True) as made:
        made.until(lambda: len(made.voters("a")) == 3)
        made.until(lambda: made.node("a", "node_0").state.node_table().is_real.all())
        deploy(made, 3)
        made.until(lambda: sorted(running(made).values()) == ["node_0", "node_1", "node_2"])
        with made.cut_off("c"):
            made.until(lambda: "node_2" not in running(made).values(), 11)
        made.run(2)
        yield made


def test_a_replaced_replica_stops_once_its_successor_runs(hosts: ClusterHosts) -> None:
    assert (len(running(hosts)), containers(hosts, "c")) == (2, 1)
    hosts.until(lambda: not containers(hosts, "c"))
    assert len(running(hosts)) == 3
    hosts.until(lambda: len(hosts.node("a", "node_0").state.tasks_of_service("shop_web")) == 3)
    assert kinds(hosts) == []


def test_the_service_returns_to_the_host_after_half_a_minute(hosts: ClusterHosts) -> None:
    hosts.until(lambda: len(running(hosts)) == 3)

    def is_spread() -> bool:
        assert len(running(hosts)) >= 3
        return sorted(running(hosts).values()) == ["node_0", "node_1", "node_2"]

    hosts.until(is_spread, 50)
