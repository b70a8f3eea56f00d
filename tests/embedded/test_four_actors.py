"""A program can find and ask the four actors, and cannot harm them with a wrong or simultaneous message."""

import pytest
from cluster_hosts import ClusterHosts

from raftyard import Yard
from raftyard.actors import (
    ORCHESTRATOR,
    AddNodeRequest,
    AskNode,
    Conflict,
    DescribeCluster,
    DescribeLink,
    DescribeNode,
    InvalidRequest,
    ListClusters,
    Statistics,
    cluster_actor,
    link_actor,
    node_actor,
)
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape, DiskShape

pytestmark = pytest.mark.slow

CLUSTER, NODE, LINK = cluster_actor("0"), node_actor("0", "node_0"), link_actor("0", "node_0", "node_1")
QUESTIONS = {ORCHESTRATOR: ListClusters(), CLUSTER: DescribeCluster(), NODE: DescribeNode(), LINK: DescribeLink()}


@pytest.mark.parametrize("clock", ["virtual", "live"])
@pytest.mark.parametrize("name", QUESTIONS)
def test_an_unknown_message_gets_an_error_and_crashes_nothing(clock, name):
    misdirected = ListClusters() if name == CLUSTER else AskNode(node="node_0")
    with Yard(nodes=2, clock=clock) as yard:
        yard.update({"web": {"replicas": 2}}, within="60s")
        system = yard.system
        for message in ("hello", None, {"a": []}, DescribeNode, misdirected):
            system.send(name, message)
            system.ref(name).tell(message)
            for ask in (system.ref(name).ask, lambda message: system.ask(name, message)):
                with pytest.raises(InvalidRequest) as refusal:
                    ask(message)
                assert refusal.value.hint

        assert system.ask(name, QUESTIONS[name])
        assert [system.ask(actor, Statistics())["crashes"] for actor in QUESTIONS] == [0] * 4


def test_a_node_refuses_an_unknown_message_while_it_reads_its_storage():
    with Simulation(nodes=3, cluster=ClusterShape(disks=DiskShape())) as sim:
        sim.restart("node_0")
        first = sim.system.peek(NODE)
        sim.system.run_until(lambda: sim.system.peek(NODE) not in (None, first), 5)
        assert not sim.system.peek(NODE).is_running

        with pytest.raises(InvalidRequest, match="does not know messages of the type str"):
            sim.system.ask(NODE, "hello")

        sim.eventually("all(n.role != 'down' for n in nodes)")


def test_simultaneous_requests_each_add_their_own_node():
    requests = [AddNodeRequest(), AddNodeRequest(name="node_4"), AddNodeRequest(), AddNodeRequest(capacity=7)]
    with Yard(nodes=3, clock="virtual") as yard:
        answers = [yard.system.ask_later(CLUSTER, request) for request in (*requests, AddNodeRequest(name="node_4"))]
        yard.wait("5s")

        assert [answer.result()["id"] for answer in answers[:4]] == ["node_3", "node_4", "node_5", "node_6"]
        assert isinstance(answers[4].error, Conflict)
        assert len(yard.nodes()) == 7


def test_simultaneous_requests_through_different_hosts_each_add_their_own_node():
    with ClusterHosts(3) as hosts:
        hosts.until(lambda: all(len(hosts.voters(name)) == 3 for name in "abc"))
        answers = [hosts.later(name, AddNodeRequest()) for name in "aabbcc"]
        hosts.until(lambda: all(answer.kept for answer in answers))
        hosts.run(1.0)

        added = [answer.result() for answer in answers]
        nodes = hosts.ask("a", DescribeCluster())["nodes"]
        assert len(nodes) == 3 + len({node["address"] for node in added}) == 9
        assert {node["id"] for node in added} < {node["id"] for node in nodes}


@pytest.mark.parametrize("clock", ["virtual", "live"])
def test_views_show_their_fields(clock):
    with Yard(nodes=2, clock=clock) as yard:
        yard.update({"web": {"replicas": 2}}, within="60s")
        view = yard.view

        assert repr(view).startswith("View(now=") and repr(view).endswith("services={'web': '2/2'})")
        assert repr(view.node(view.leader)).startswith(f"NodeView(name={view.leader!r}, role='leader', term=")
        assert repr(view.services).startswith("[ServiceView(name='web', replicas=2, placed=2, running=2,")
        assert "LinkView(source='node_0', target='node_1', cut=False)" in repr(view.links)
        assert "role='down'" in repr(view.node("gone")) and "replicas=0" in repr(view.service("gone"))
