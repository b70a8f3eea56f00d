"""A host that was admitted, but never reaches the leader, is named in the status."""

import pytest
from cluster_hosts import ClusterHosts, identity

from raftyard.actors.requests import DescribeHealth, RemoveHost


@pytest.mark.slow
def test_a_host_that_never_gets_a_node_is_named_until_it_is_removed() -> None:
    with ClusterHosts(count=1) as hosts:
        hosts.admit("b")
        hosts.run(15)
        assert hosts.ask("a", DescribeHealth())["level"] == "ok"
        hosts.run(10)
        [problem] = hosts.ask("a", DescribeHealth())["problems"]
        assert problem["sentence"] == "The host b has joined, but has no node, so it runs nothing."
        assert "at a:1." in problem["reason"]
        assert f"`raftyard host remove {identity('b')}`" in problem["reason"]
        hosts.ask("a", RemoveHost(host=identity("b")))
        hosts.run(1)
        assert hosts.ask("a", DescribeHealth())["level"] == "ok"
