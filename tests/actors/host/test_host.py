"""The Host runs the nodes of all clusters. It survives broken engines, and nodes survive a crash of the Host."""

from typing import Any

import pytest
from checked_yard import CheckedYard

from raftyard.actors import Cluster, ClusterSettings, Home, Virtual
from raftyard.actors.messages import HOST, ClusterSpec, NodeSpec, cluster_actor, node_actor
from raftyard.actors.requests import AddNodeRequest, DescribeCluster, RemoveNodeRequest


class BrokenRuntime:
    """As when its package is not installed."""

    def __getattr__(self, name: str) -> Any:
        raise ModuleNotFoundError("No module named 'engine'")


@pytest.mark.slow
def test_an_engine_that_always_crashes_does_not_end_the_nodes():
    with CheckedYard(Virtual(seed=1), engines={"container": BrokenRuntime()}, home="home") as yard:
        yard.run(10)
        assert yard.system.is_alive(HOST)
        assert yard.ask(AddNodeRequest(name="late"))["id"] == "late"
        yard.until(lambda: yard.node("late").is_running)


def test_nodes_run_on_while_the_host_starts_anew_and_it_learns_what_should_run():
    with CheckedYard(Virtual(seed=1)) as yard:
        yard.settle()
        lives = {name: yard.node(name).context.incarnation for name in yard.names()}
        yard.crash(HOST)
        yard.run(0.1)
        assert {name: yard.node(name).context.incarnation for name in yard.names()} == lives
        yard.ask(RemoveNodeRequest(address=next(name for name in lives if name != yard.leader())))
        yard.ask(AddNodeRequest(name="late"))
        yard.settle()
        assert sum(yard.system.is_alive(node_actor("0", name)) for name in (*lives, "late")) == len(lives)


def test_a_cluster_that_is_starting_answers_once_all_nodes_are_accessible():
    with CheckedYard(seed=1) as yard:
        assert all(node["accessible"] for node in yard.ask(DescribeCluster())["nodes"])


def test_a_front_door_without_an_orchestrator_starts_a_host():
    nodes = (NodeSpec(name="only", host="localhost", port=None, capacity=3),)
    with Virtual(seed=1, raise_crashes=True) as system:
        system.spawn(Cluster, cluster_actor("0"), Home(ClusterSpec(cluster="0", nodes=nodes)), ClusterSettings())
        system.run(2)
        assert system.ask(cluster_actor("0"), DescribeCluster())["leader"] == "only"
