"""Simulated hosts report broken paths, connectors, resolvers and firewalls, and route visitors around them."""

from collections.abc import Iterator

import pytest

from raftyard.actors.scenarios import Simulation

pytestmark = pytest.mark.slow

WEB = {"image": "web", "deploy": {"replicas": 3}, "x-raftyard": {"domains": ["shop.test"]}}
DB = {"image": "db", "deploy": {"placement": {"constraints": ["node.hostname==host_1"]}}}


@pytest.fixture
def shop() -> Iterator[Simulation]:
    with Simulation(hosts=3, seed=1) as sim:
        sim.deploy({"stack": "shop", "services": {"web": WEB, "db": DB}}, within="1m")
        sim.eventually("leader == 'node_0' and served('shop.test') and status.level == 'ok'", within="30s")
        yield sim


def list_serving_hosts(sim: Simulation) -> list[str]:
    """List the hosts whose own replicas get visitors."""
    assert sim.hosts is not None
    return [host.name for host in sim.hosts.hosts if any(host.proxy.served.values())]


def test_visitors_avoid_the_replicas_that_cannot_reach_their_database(shop: Simulation) -> None:
    with shop.break_part("host_2", "path", to="host_1"):
        shop.eventually("'hosts-divided' in status.problems", within="30s")
        shop.expect("served('shop.test') and not served('shop_db', 'host_2')")
        assert list_serving_hosts(shop) == ["host_0", "host_1"]
    shop.eventually("status.level == 'ok'", within="30s")
    assert len(list_serving_hosts(shop)) == 3


@pytest.mark.parametrize(
    ("part", "fault", "problem"),
    [("resolver", "frozen", "dns-silent"), ("firewall", "gone", "firewall-lost")],
)
def test_a_part_that_cannot_be_repaired_is_named_and_avoided(
    shop: Simulation, part: str, fault: str, problem: str
) -> None:
    with shop.break_part("host_2", part, fault):
        shop.eventually(f"'{problem}' in status.problems and served('shop.test')", within="30s")
        assert list_serving_hosts(shop) == ["host_0", "host_1"]
    shop.eventually("status.level == 'ok'", within="30s")
    assert len(list_serving_hosts(shop)) == 3


def test_a_frozen_connector_is_named_and_replaced(shop: Simulation) -> None:
    shop.break_part("host_1", "connector", "frozen")
    shop.eventually("'program-down' in status.problems and not served('shop_db')", within="10s")
    shop.eventually("served('shop_db') and status.level == 'ok'", within="30s")
