"""Upgrades a cluster that has followed older rules."""

from __future__ import annotations

from cluster_hosts import ClusterHosts

from raftyard.actors.state.values.commands import RULES


def running(hosts: ClusterHosts) -> list[str]:
    """The hosts on which it runs."""
    return [name for name, host in hosts.hosts.items() if any(one.state == "running" for one in host.engine.seen())]


def upgrade(hosts: ClusterHosts, name: str) -> None:
    hosts.kill(name)
    hosts.change(name, version="8.0", rules=RULES)
    hosts.start(name)
    hosts.until(lambda: len(hosts.voters(name)) == 3)
