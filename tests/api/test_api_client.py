"""The client for Python programs, against a server: the verbs of scenarios, and the exceptions of embedded clusters."""

import socket
from collections.abc import Iterator
from inspect import Parameter, signature

import pytest

from raftyard.actors import (
    Conflict,
    InvalidRequest,
    Live,
    OrchestratorSettings,
    StaleVersion,
    TimedOut,
    Unavailable,
    UnknownCluster,
    UnknownNode,
    UnknownService,
    start_orchestrator,
)
from raftyard.actors.messages import LinkPolicy
from raftyard.actors.requests import (
    ChangeService,
    DescribeCluster,
    DescribeLinkRequest,
    DescribeService,
    ListClusters,
    RemoveService,
    SetLinkPolicyRequest,
)
from raftyard.actors.scenarios import Simulation
from raftyard.api import Client, create_server
from raftyard.api.calling.http_client import NoServer, Rejected
from raftyard.server.rest_to_actors import ActorClusters

TOKEN = "secret"


@pytest.fixture(scope="module")
def cluster() -> Iterator[Client]:
    with Live() as system:
        server = create_server(ActorClusters(system), token=TOKEN)
        start_orchestrator(system, OrchestratorSettings(nodes=3))
        server.start()
        cluster = Client(f"http://localhost:{server.open(0)}", token=TOKEN)
        cluster.submit({"container": {"name": "first", "replicas": 1}}, within="30s")
        yield cluster
        server.stop()


@pytest.mark.slow
def test_services_are_created_scaled_rolled_back_and_deleted(cluster: Client) -> None:
    cluster.update({"web": {"image": "web:1", "replicas": 2}}, within=30)
    cluster.update({"web": {"image": "web:2", "update": {"monitor_s": 0}}}, within=30)
    assert cluster.scale({"web": 4}, within="30s")[0]["replicas"] == 4
    assert cluster.service("web")["running"] == 4
    cluster.rollback("web", within=30)
    assert cluster.service("web")["spec"]["image"] == "web:1"
    cluster.delete(["web", "first"])
    assert cluster.services() == []


@pytest.mark.slow
def test_a_stack_is_deployed_and_removed(cluster: Client) -> None:
    document = {"stack": "shop", "services": {"db": {"image": "db"}}}
    assert cluster.deploy(document, within=30)["services"][0]["name"] == "shop_db"
    cluster.undeploy("shop")
    assert "shop_db" not in [service["name"] for service in cluster.services()]
    with pytest.raises(InvalidRequest, match="the name of the stack"):
        cluster.deploy({"services": {}})


def count_cut_links(cluster: Client) -> int:
    return sum(not up for row in cluster.ask("GET", "/connections").values() for up in row.values())


@pytest.mark.slow
def test_links_are_written_as_in_scenarios(cluster: Client) -> None:
    for links, expected in (
        ("node_0-node_1", 2),
        ("node_0->node_1", 1),
        ("node_2", 4),
        (["node_0", "node_1"], 6),
    ):
        cluster.cut(links)
        assert count_cut_links(cluster) == expected
        cluster.restore()
        assert count_cut_links(cluster) == 0


@pytest.mark.slow
def test_links_of_nodes_with_hyphens_in_their_names_are_cut(cluster: Client) -> None:
    cluster.add("gpu-1", capacity=5)
    for links, expected in (("gpu-1", 6), ("node_0-gpu-1", 2), ("gpu-1-node_0", 2), ("gpu-1->node_0", 1)):
        cluster.cut(links)
        assert count_cut_links(cluster) == expected
        cluster.restore()
    cluster.remove("gpu-1")


@pytest.mark.slow
def test_nodes_are_drained_labelled_added_and_removed(cluster: Client) -> None:
    cluster.update({"web": {"replicas": 6}}, within=30)
    cluster.drain("node_0", within=30)
    assert cluster.node("node_0")["load"] == 0
    assert cluster.activate("node_0")[0]["availability"] == "active"
    cluster.label({"node_0": {"zone": "a", "rack": "1"}})
    assert cluster.label({"node_0": {"rack": None}})[0]["labels"] == {"zone": "a"}
    assert cluster.add("extra", capacity=5) == "extra"
    cluster.remove("extra")
    assert len(cluster.nodes()) == 3
    leader = cluster.transfer()["leader"]
    assert leader in [node["address"] for node in cluster.nodes()]
    assert cluster.settings(preemption=True)["preemption"] is True
    assert cluster.rebalance(dry_run=True)["state"] in ("planned", "even")
    cluster.delete("web")


@pytest.mark.slow
def test_a_client_raises_the_same_errors_as_an_embedded_cluster(cluster: Client) -> None:
    with pytest.raises(UnknownService, match="no service 'x'"):
        cluster.service("x")
    with pytest.raises(UnknownNode):
        cluster.node("x")
    with pytest.raises(UnknownCluster):
        Client(cluster.url, cluster="x", token=TOKEN).services()
    cluster.update({"web": {"replicas": 1}})
    with pytest.raises(StaleVersion):
        cluster.ask("PUT", "services/web", {}, version=7)
    with pytest.raises(Conflict):
        cluster.run_now("web")
    with pytest.raises(InvalidRequest) as wrong:
        cluster.update({"web": {"replica": 1}})
    assert (wrong.value.path, "replicas" in wrong.value.hint) == ("$.replica", True)
    with pytest.raises(TimedOut):
        cluster.scale({"web": 100_000}, within="10ms")
    with pytest.raises(InvalidRequest, match="duration"):
        cluster.scale({"web": 1}, within="10")
    cluster.delete("web")


def test_a_wrong_token_or_url_or_no_server_has_an_error_of_its_own(cluster: Client) -> None:
    with pytest.raises(Rejected) as rejected:
        Client(cluster.url, token="wrong").services()
    assert rejected.value.status == 401
    with pytest.raises(InvalidRequest, match="is not the URL"):
        Client("ftp://localhost")
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    with pytest.raises(NoServer, match="no server answers"):
        Client(f"localhost:{port}").services()
    assert issubclass(NoServer, Unavailable)


def test_a_simulation_accepts_every_option_of_a_client() -> None:
    verbs = "submit scale update rollback restart_service pause_update resume_update run_now delete deploy undeploy "
    verbs += "cut restore drain label add remove transfer rebalance "
    verbs += "stop_service start_service rollback_stack use_volume"
    for verb in verbs.split():
        assert list_options(Client, verb) <= list_options(Simulation, verb), verb


def list_options(kind: type, verb: str) -> set[str]:
    parameters = signature(getattr(kind, verb)).parameters.values()
    return {parameter.name for parameter in parameters if parameter.kind is Parameter.KEYWORD_ONLY}


@pytest.mark.slow
def test_a_message_is_answered_as_in_an_embedded_cluster(cluster: Client) -> None:
    cluster.send(ChangeService(service="typed", body={"replicas": 2}))
    assert cluster.send(DescribeService(service="typed"))["replicas"] == 2
    with pytest.raises(StaleVersion):
        cluster.send(RemoveService(service="typed", version=7))
    cluster.send(RemoveService(service="typed"))
    with pytest.raises(InvalidRequest, match="ListClusters is not supported"):
        cluster.send(ListClusters())  # type: ignore[arg-type]


def test_the_faults_of_a_link_are_read_and_written_as_in_an_embedded_cluster(cluster: Client) -> None:
    first, second = [node["address"] for node in cluster.send(DescribeCluster())["nodes"][:2]]
    policy = LinkPolicy(delay_s=0.001, jitter_s=0.0005, loss=0.25)
    shown = cluster.send(SetLinkPolicyRequest(source="node_0", target="node_1", policy=policy))
    assert (shown.source, shown.target, shown.status.policy) == (first, second, policy)
    cluster.send(SetLinkPolicyRequest(source="node_0", target="node_1", policy=LinkPolicy()))
    assert cluster.send(DescribeLinkRequest(source="node_0", target="node_1")).status.policy == LinkPolicy()
