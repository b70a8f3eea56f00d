"""A database on several hosts never starts without its data."""

from pathlib import Path

import pytest
from cluster_hosts import ClusterHosts
from database_shop import SHOP, described, home_of, where
from upgraded_cluster import UpgradedHosts

from raftyard.actors.errors import Conflict
from raftyard.actors.requests import (
    ChangeStack,
    DescribeVolumes,
    UpdateNodeRequest,
    UseVolume,
)

pytestmark = pytest.mark.slow


def test_a_database_waits_for_the_host_with_its_data() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", ChangeStack(stack="shop", body=SHOP))
        hosts.until(lambda: described(hosts, "a")["running"] == 1)
        [there] = where(hosts, "a")
        home, other = home_of(hosts, "a")
        hosts.ask(other, UpdateNodeRequest(node=there, body={"availability": "drain"}))
        hosts.until(lambda: there not in where(hosts, other, "shop_web"))
        assert where(hosts, other) == [there]
        hosts.kill(home)
        hosts.until(lambda: described(hosts, other)["pending"] == 1)
        hosts.run(2)
        assert "its volume shop_data is on " in described(hosts, other)["waiting"]["summary"]
        hosts.start(home)
        hosts.until(lambda: described(hosts, other)["pending"] == 0)
        assert where(hosts, other) == [there]


def test_after_a_loss_a_user_decides_where_the_database_continues() -> None:
    with ClusterHosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", ChangeStack(stack="shop", body=SHOP))
        hosts.until(lambda: described(hosts, "a")["running"] == 1)
        [there] = where(hosts, "a")
        home, other = home_of(hosts, "a")
        with pytest.raises(Conflict, match="shop_db uses shop_data on "):
            hosts.ask(other, UseVolume(volume="shop_data", node=f"node_{'abc'.index(other)}"))
        hosts.kill(home)
        hosts.until(lambda: described(hosts, other)["pending"] == 1)
        [volume] = hosts.ask(other, DescribeVolumes())["results"]
        assert (volume["nodes"], volume["where"][-13:]) == ([there], "which is down")
        hosts.ask(other, UseVolume(volume="shop_data", node=f"node_{'abc'.index(other)}"))
        hosts.until(lambda: described(hosts, other)["running"] == 1)
        hosts.start(home)
        hosts.run(3)
        assert where(hosts, other) != [there]


def test_after_an_upgrade_a_database_stays_with_the_data_that_it_uses(tmp_path: Path) -> None:
    with UpgradedHosts("rules_6_shop", tmp_path) as hosts:
        hosts.until(lambda: described(hosts, "a")["running"] == 1)
        home, other = home_of(hosts, "a")
        with hosts.cut_off(home):
            hosts.until(lambda: described(hosts, other)["pending"] == 1)
            hosts.run(2)
            assert "its volume shop_data is on " in described(hosts, other)["waiting"]["summary"]
