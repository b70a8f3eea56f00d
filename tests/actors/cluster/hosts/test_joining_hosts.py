"""Hosts that join at the same moment all become voters, whoever leads by then."""

import pytest
from cluster_hosts import ClusterHosts

from raftyard.actors.requests import TransferRequest

pytestmark = pytest.mark.slow


def test_hosts_that_start_together_all_get_a_node_and_a_vote() -> None:
    with ClusterHosts(1) as hosts:
        for name, table in [(name, hosts.admit(name)) for name in "bcde"]:
            hosts.start(name, table)
        hosts.until(lambda: len(hosts.voters("a")) == 5)


def test_a_host_that_starts_slowly_finds_a_leader_that_was_admitted_after_it() -> None:
    with ClusterHosts(1) as hosts:
        slow = hosts.admit("c")
        hosts.join("b")
        hosts.until(lambda: len(hosts.voters("a")) == 2)
        hosts.ask("a", TransferRequest(target="node_1"))
        hosts.start("c", slow)
        hosts.until(lambda: len(hosts.voters("c")) == 3)
        assert hosts.leader("c") == "node_1"
