"""Older versions started databases without their data. After an upgrade, nothing is guessed, and nothing is lost."""

from pathlib import Path
from typing import Any

import pytest
from cluster_hosts import ClusterHosts
from upgraded_cluster import UpgradedHosts, running

from raftyard.actors.requests import ChangeStack, DescribeHealth, DescribeTasks, UseVolume

pytestmark = pytest.mark.slow


def deploy(hosts: ClusterHosts, by: str, replicas: int) -> None:
    db = {"image": "postgres", "volumes": ["data:/data"], "deploy": {"replicas": replicas}}
    hosts.ask(by, ChangeStack(stack="shop", body={"services": {"db": db}, "volumes": {"data": None}}))


def problem(hosts: ClusterHosts) -> Any:
    return next(iter(hosts.ask("a", DescribeHealth())["problems"]), {"kind": ""})


def stop(hosts: ClusterHosts, by: str) -> None:
    """Until the cluster knows of no replica."""
    deploy(hosts, by, 0)
    hosts.until(lambda: not hosts.ask(by, DescribeTasks())["results"] and not running(hosts))
    hosts.run(1)


@pytest.mark.parametrize("is_running", [True, False])
def test_after_an_upgrade_a_user_decides_between_copies(is_running: bool, tmp_path: Path) -> None:
    first = "a"  # The database ran there until that host failed.
    with UpgradedHosts(f"rules_6_two_copies_{'running' if is_running else 'stopped'}", tmp_path) as hosts:
        data = {
            name: host.engine.volumes.named["shop_data"].copy()
            for name, host in hosts.hosts.items()
            if host.engine.volumes.named
        }
        assert len(data) == 2
        deploy(hosts, first, 1)
        kind = "volume-copies" if is_running else "volume-undecided"
        hosts.until(lambda: problem(hosts)["kind"] == kind)
        assert problem(hosts)["command"] == "raftyard volume use shop_data NODE"
        assert len(running(hosts)) == is_running
        if is_running:
            stop(hosts, first)
        hosts.ask("a", UseVolume(volume="shop_data", node=f"node_{'abc'.index(first)}"))
        deploy(hosts, first, 1)
        hosts.until(lambda: problem(hosts)["kind"] == "" and running(hosts) == [first])
        assert all(
            hosts.hosts[name].engine.volumes.named["shop_data"].contains(before) for name, before in data.items()
        )
