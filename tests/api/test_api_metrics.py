"""GET /metrics, as Prometheus reads it, from complete clusters in virtual time."""

import json
import re
from collections.abc import Iterator
from pathlib import Path

import pytest
from falcon.testing import TestClient
lazy from prometheus_client.parser import text_string_to_metric_families

from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.programs.proxy.traffic import Traffic
from raftyard.actors.requests import ChangeService, RemoveService, SetConnections, UpdateNodeRequest
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.system import Virtual
from raftyard.api.app import create_app
from raftyard.api.interface import HostMetrics
from raftyard.server.rest_to_actors import ActorClusters
lazy from raftyard.api.resources.metrics import text_of

ROOT = Path(__file__).parents[2]
WITHIN = ("0.005", "0.025", "0.1", "10.0", "+Inf")
CRASHES = {"replicas": 1, "simulate": {"run_s": 1, "exit_code": 1}}


class Server:
    """Five nodes and their REST interface."""

    def __init__(self, system: Virtual, data: Path) -> None:
        (data / "0").mkdir()
        (data / "0" / "node_0.sqlite").write_bytes(b"1234")
        self.system = system
        self.clusters = ActorClusters(system, DataFolder(data))
        self.client = TestClient(create_app(self.clusters))

    def text(self) -> str:
        answer = self.client.simulate_get("/metrics", host="localhost")
        assert (answer.status_code, answer.headers["content-type"].partition(";")[0]) == (200, "text/plain")
        return answer.text

    def metrics(self) -> dict[str, float]:
        return read(self.text())


def read(text: str) -> dict[str, float]:
    """`{"nodes cluster=0 state=ready": 5}`"""
    samples = [one for family in text_string_to_metric_families(text) for one in family.samples]
    return {_named(one.name, one.labels): one.value for one in samples}


def _named(name: str, labels: dict[str, str]) -> str:
    return " ".join([name.removeprefix("raftyard_"), *[f"{label}={labels[label]}" for label in sorted(labels)]])


@pytest.fixture
def server(tmp_path: Path) -> Iterator[Server]:
    with Virtual(seed=1) as system:
        start_orchestrator(system, OrchestratorSettings(nodes=5))
        system.run(2.0)
        yield Server(system, tmp_path)


@pytest.mark.slow
def test_services_and_their_replicas_are_counted(server: Server) -> None:
    server.clusters.ask("0", ChangeService(service="web", body={"replicas": 3}))
    server.clusters.ask("0", ChangeService(service="large", body={"replicas": 1, "reservations": {"slots": 10_000}}))
    server.system.run(2.0)

    found = server.metrics()

    assert found["service_replicas_wanted cluster=0 service=web"] == 3
    assert found["service_replicas_running cluster=0 service=web"] == 3
    assert found["service_replicas_wanted cluster=0 service=large"] == 1
    assert found["service_replicas_running cluster=0 service=large"] == 0
    assert (found["replicas cluster=0 state=running"], found["replicas cluster=0 state=pending"]) == (3, 1)


@pytest.mark.slow
def test_a_completed_job_wants_no_more_replicas(server: Server) -> None:
    job = {"mode": "replicated-job", "replicas": 2, "simulate": {"run_s": 0.5}}
    server.clusters.ask("0", ChangeService(service="report", body=job))
    server.system.run(5.0)

    found = server.metrics()

    assert found["service_replicas_wanted cluster=0 service=report"] == 0
    assert found["service_exits_total cluster=0 result=success service=report"] == 2
    assert found["service_exits_total cluster=0 result=failure service=report"] == 0


@pytest.mark.slow
def test_replicas_that_end_are_counted_until_their_service_is_removed(server: Server) -> None:
    server.clusters.ask("0", ChangeService(service="bad", body=CRASHES))
    server.system.run(20.0)
    exits = "service_exits_total cluster=0 result=failure service=bad"
    before = server.metrics()[exits]
    assert before > 1
    server.system.run(20.0)
    assert server.metrics()[exits] > before

    server.clusters.ask("0", RemoveService(service="bad"))
    server.system.run(1.0)
    assert exits not in server.metrics()
    server.clusters.ask("0", ChangeService(service="bad", body={"replicas": 1}))
    server.system.run(1.0)
    assert server.metrics()[exits] == 0


@pytest.mark.slow
def test_nodes_are_counted_by_state(server: Server) -> None:
    server.clusters.ask("0", UpdateNodeRequest(node="node_1", body={"availability": "drain"}))
    server.clusters.ask("0", UpdateNodeRequest(node="node_2", body={"availability": "pause"}))
    server.clusters.ask("0", SetConnections(matrix={"node_3": {"*": 0}, "*": {"node_3": 0}}))
    server.system.run(10.0)

    found = server.metrics()

    states = {state: found[f"nodes cluster=0 state={state}"] for state in ("ready", "draining", "paused", "down")}
    assert states == {"ready": 2, "draining": 1, "paused": 1, "down": 1}
    assert found["raft_has_leader cluster=0 node=node_1"] == 1
    assert found["raft_has_leader cluster=0 node=node_3"] == 0


@pytest.mark.slow
def test_each_voter_shows_its_role_and_its_log(server: Server) -> None:
    found = server.metrics()

    leaders = [node for node in range(5) if found[f"raft_role cluster=0 node=node_{node} role=leader"]]
    assert len(leaders) == 1
    assert sum(found[f"raft_role cluster=0 node=node_{node} role=follower"] for node in range(5)) == 4
    of_leader = f"cluster=0 node=node_{leaders[0]}"
    assert found[f"raft_term {of_leader}"] >= 1
    assert found[f"raft_applied_index {of_leader}"] == found[f"raft_commit_index {of_leader}"] > 0


@pytest.mark.slow
def test_without_a_leader_nothing_is_said_about_services(server: Server) -> None:
    server.clusters.ask("0", ChangeService(service="web", body={"replicas": 3}))
    server.clusters.ask("0", SetConnections(matrix={"*": {"*": 0}}))
    server.system.run(20.0)

    found = server.metrics()

    assert not [name for name in found if name.startswith(("service_", "replicas", "nodes"))]
    assert sum(value for name, value in found.items() if name.startswith("raft_has_leader")) == 0


def test_the_size_of_the_data_directory_is_that_of_clusters(server: Server, tmp_path: Path) -> None:
    (tmp_path / ".replicas").mkdir()
    (tmp_path / ".replicas" / "log").write_bytes(b"12345678")

    found = server.metrics()

    assert found["data_bytes"] == 4
    assert found["data_free_bytes"] > 0


def test_the_documentation_names_every_metric_and_no_other(server: Server) -> None:
    page = (ROOT / "docs" / "monitoring-reference.md").read_text()

    rows = [line.split("|")[1] for line in page.splitlines() if line.startswith("| `")]

    named = {name for row in rows for name in re.findall(r"`(\w+)`", row)}
    assert named == set(re.findall(r"# TYPE raftyard_(\w+)", server.text()))


def test_the_dashboard_for_grafana_asks_for_metrics_and_variables_that_exist(server: Server) -> None:
    dashboard = json.loads((ROOT / "examples" / "grafana-dashboard.json").read_text())
    variables = dashboard["templating"]["list"]
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel["targets"]]
    queries += [one["query"]["query"] for one in variables if one["type"] == "query"]

    asked = {re.sub("_bucket$", "", name) for query in queries for name in re.findall(r"raftyard_(\w+)", query)}
    used = {name for query in queries for name in re.findall(r"\$(\w+)", query)}

    assert asked <= set(re.findall(r"# TYPE raftyard_(\w+)", server.text()))
    assert used - {"__rate_interval"} == {one["name"] for one in variables} - {"datasource"}


def test_ports_show_their_connections_and_how_long_responses_took() -> None:
    traffic = Traffic()
    traffic.connections, traffic.received = 2, 90
    for status, took_s in (("200 OK", 0.1), ("204 No Content", 0.003), ("503 Service Unavailable", 20.0)):
        traffic.answered(bytearray(f"HTTP/1.1 {status}", "ascii"), took_s)
    port = {"service": "web", "port": 8080} | traffic.view()
    cluster = {"id": "0", "members": [], "counts": None, "databases": {}, "replicas": [], "ports": [port], "exits": {}}

    found = read(text_of(HostMetrics([cluster | {"pools": {}}], None)).decode())

    labels = "cluster=0 {}port=8080 service=web"
    assert found[f"port_connections_total {labels.format('')}"] == 2
    assert found[f"port_received_bytes_total {labels.format('')}"] == 90
    assert found[f"port_responses_total {labels.format('code=2xx ')}"] == 2
    assert found[f"port_responses_total {labels.format('code=5xx ')}"] == 1
    within = {s: found[f"port_response_seconds_bucket cluster=0 le={s} port=8080 service=web"] for s in WITHIN}
    assert within == {"0.005": 1, "0.025": 1, "0.1": 2, "10.0": 2, "+Inf": 3}
    assert found[f"port_response_seconds_sum {labels.format('')}"] == pytest.approx(20.103)


def test_a_port_on_two_addresses_has_each_series_once_with_the_clients_of_both() -> None:
    ports = []
    for connections, took_s in ((2, 0.003), (5, 0.1)):
        traffic = Traffic()
        traffic.connections = connections
        traffic.answered(bytearray(b"HTTP/1.1 200 OK"), took_s)
        ports.append({"service": "web", "port": 8080} | traffic.view())
    cluster = {"id": "0", "members": [], "counts": None, "databases": {}, "replicas": [], "ports": ports, "exits": {}}

    text = text_of(HostMetrics([cluster | {"pools": {}}], None)).decode()

    series = [line.rpartition(" ")[0] for line in text.splitlines() if not line.startswith("#")]
    assert len(series) == len(set(series))
    found, labels = read(text), "cluster=0 {}port=8080 service=web"
    assert found[f"port_connections_total {labels.format('')}"] == 7
    assert found[f"port_responses_total {labels.format('code=2xx ')}"] == 2
    assert [found[f"port_response_seconds_bucket {labels.format(f'le={s} ')}"] for s in ("0.005", "+Inf")] == [1, 2]
    assert found[f"port_response_seconds_sum {labels.format('')}"] == pytest.approx(0.103)
