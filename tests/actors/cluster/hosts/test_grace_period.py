"""A host whose server is silent keeps its real replicas for ten seconds, and gets no new ones."""

from collections.abc import Iterator
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, identity
from failing_hosts import kinds, running

from raftyard.actors.frontdoor.nodes.changes import ServerRestarts
from raftyard.actors.leader.nodes.liveness import Liveness
from raftyard.actors.requests import (
    ChangeService,
    ChangeSettings,
    ChangeStack,
    DescribeHealth,
    RebalanceRequest,
)
from raftyard.actors.units import NS_PER_MS

pytestmark = pytest.mark.slow


def deploy(hosts: ClusterHosts, by: str = "a", **replicas: int) -> None:
    services = {name: {"image": "web", "deploy": {"replicas": count}} for name, count in replicas.items()}
    hosts.ask(by, ChangeStack(stack="shop", body={"services": services}))


@pytest.fixture
def hosts() -> Iterator[ClusterHosts]:
    """Each of three hosts runs a replica of `web`. The first one leads."""
    with ClusterHosts(has_engines=True) as made:
        made.until(lambda: len(made.voters("a")) == 3)
        made.until(lambda: made.node("a", "node_0").state.node_table().is_real.all())
        deploy(made, web=3)
        made.until(lambda: sorted(running(made).values()) == ["node_0", "node_1", "node_2"])
        assert made.leader("a") == "node_0"
        yield made


@pytest.mark.parametrize("name", ["c", "a"])
def test_a_short_cut_replaces_nothing_and_leaves_no_problem(hosts: ClusterHosts, name: str) -> None:
    before = running(hosts)
    with hosts.cut_off(name):
        hosts.run(8)
    hosts.run(4)
    assert running(hosts) == before
    assert [kinds(hosts, by) for by in "abc"] == [[], [], []]


def test_a_restart_of_a_server_replaces_nothing(hosts: ClusterHosts) -> None:
    before = running(hosts)
    hosts.kill("c")
    hosts.run(5)
    hosts.start("c")
    hosts.run(7)
    assert running(hosts) == before


def test_a_lost_host_is_reported_after_two_seconds_and_replaced_after_ten(hosts: ClusterHosts) -> None:
    hosts.kill("c")
    killed_s = hosts.now_s
    hosts.run(2.2)
    assert kinds(hosts) == ["nodes-silent"]
    hosts.run(killed_s + 9.7 - hosts.now_s)
    assert "node_2" in running(hosts).values()
    hosts.until(lambda: len(running(hosts)) == 3 and "node_2" not in running(hosts).values(), 3)
    assert kinds(hosts) == ["nodes-unreachable"]


def test_the_status_names_the_volumes_that_only_a_silent_host_has(hosts: ClusterHosts) -> None:
    def on(node: str, volume: str) -> dict[str, object]:
        placement = {"constraints": [f"node.name == {node}"]}
        return {"image": "db", "volumes": [f"{volume}:/data"], "deploy": {"placement": placement}}

    services = {"db": on("node_2", "rows"), "cache": on("node_1", "keys")}
    hosts.ask("a", ChangeStack(stack="bank", body={"services": services, "volumes": {"rows": {}, "keys": {}}}))
    hosts.until(lambda: running(hosts, "bank_db") and running(hosts, "bank_cache"))
    hosts.kill("c")
    hosts.run(2.2)
    health: Any = hosts.ask("a", DescribeHealth())
    assert health["problems"][0]["reason"].endswith("replaced, except for replicas that need the data of bank_rows.")


def test_new_replicas_avoid_a_silent_host(hosts: ClusterHosts) -> None:
    with hosts.cut_off("c"):
        hosts.run(2.2)
        deploy(hosts, web=3, api=6)
        hosts.until(lambda: len(running(hosts, "shop_api")) == 6, 4)
    assert set(running(hosts, "shop_api").values()) == {"node_0", "node_1"}


def test_a_service_with_a_replica_on_a_silent_host_stops_none_of_its_others(hosts: ClusterHosts) -> None:
    before = running(hosts)
    with hosts.cut_off("c"):
        hosts.run(2.2)
        deploy(hosts, web=1)
        hosts.run(3)
        assert running(hosts) == before
    hosts.until(lambda: len(running(hosts)) == 1, 3)


def test_the_cluster_and_each_service_can_set_their_own_time(hosts: ClusterHosts) -> None:
    hosts.ask("a", ChangeSettings(body={"replace_after_s": 6}))
    for name, after_s in (("quick", 3), ("calm", 9)):
        hosts.ask("a", ChangeService(service=name, body={"image": "web", "replicas": 3, "replace_after_s": after_s}))
    hosts.until(lambda: len(running(hosts, "quick")) == len(running(hosts, "calm")) == 3)
    hosts.kill("c")
    killed_s = hosts.now_s
    for name, after_s in (("quick", 3), ("shop_web", 6), ("calm", 9)):
        hosts.until(lambda name=name: "node_2" not in running(hosts, name).values())
        assert hosts.now_s - killed_s == pytest.approx(after_s, abs=0.3)
    hosts.until(lambda: len(running(hosts, "calm")) == 3, 2)


def test_a_host_that_returns_within_the_time_of_a_service_keeps_its_replicas(hosts: ClusterHosts) -> None:
    hosts.ask("a", ChangeSettings(body={"replace_after_s": 2}))
    hosts.ask("a", ChangeService(service="calm", body={"image": "web", "replicas": 3, "replace_after_s": 60}))
    hosts.until(lambda: len(running(hosts, "calm")) == 3)
    before = running(hosts, "calm")
    hosts.kill("c")
    hosts.run(4)
    assert "node_2" not in running(hosts).values()
    hosts.start("c")
    hosts.until(lambda: not kinds(hosts))
    assert running(hosts, "calm") == before


@pytest.mark.parametrize("name", ["c", "a"])
def test_an_announced_restart_may_take_longer_but_only_once(hosts: ClusterHosts, name: str) -> None:
    before = running(hosts)
    hosts.ask("a", ChangeSettings(body={"replace_after_s": 3}))
    hosts.ask(name, ServerRestarts())
    hosts.kill(name)
    hosts.run(8)
    assert "After 90 s" in hosts.ask("b", DescribeHealth())["problems"][0]["reason"]
    hosts.start(name)
    hosts.run(2)
    assert (running(hosts), kinds(hosts)) == (before, [])
    hosts.kill(name)
    hosts.until(lambda: "nodes-unreachable" in kinds(hosts, "b"), 6)


@pytest.mark.parametrize("is_announced", [False, True])
def test_the_time_counts_from_the_last_sign_of_the_replicas(hosts: ClusterHosts, is_announced: bool) -> None:
    def pass_seconds(count: int, *serving: str) -> None:
        for _ in range(count):
            hosts.hosts["a"].table.hear_replicas(map(identity, serving), hosts.system("a").now_ns)
            hosts.run(1)

    before = running(hosts)
    hosts.ask("a", ChangeSettings(body={"replace_after_s": 3}))
    if is_announced:
        hosts.ask("c", ServerRestarts())
    hosts.kill("c")
    pass_seconds(6, "b", "c")
    pass_seconds(1, "b")
    assert running(hosts) == before
    pass_seconds(2, "b")
    assert "node_2" not in running(hosts).values()


def test_a_rebalance_waits_while_a_host_is_silent(hosts: ClusterHosts) -> None:
    def put(*constraints: str) -> None:
        body = {"image": "web", "replicas": 4, "placement": {"constraints": constraints}}
        hosts.ask("a", ChangeService(service="api", body=body))

    put("node.name == node_0")
    hosts.until(lambda: len(running(hosts, "api")) == 4)
    put()
    before = running(hosts, "api")
    with hosts.cut_off("c"):
        hosts.run(2.2)
        hosts.ask("a", RebalanceRequest(dry_run=False, max_parallel=4))
        hosts.run(2)
        assert running(hosts, "api") == before
    hosts.until(lambda: "node_2" in running(hosts, "api").values())


def test_the_grace_period_ends_on_a_leader_that_is_often_busy() -> None:
    """Every 2.5 s, a tick is half a second late."""
    liveness, now_ms = Liveness(0), 0
    liveness.set_node_count(1, 0)
    for tick in range(1, 200):
        now_ms += 600 if tick % 20 == 0 else 100
        liveness.tick(now_ms * NS_PER_MS)
        if liveness.silence_ms(now_ms * NS_PER_MS, 0) >= 10_000:
            break
    assert 10_000 + 4 * 500 <= now_ms < 13_500
