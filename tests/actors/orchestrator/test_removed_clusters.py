"""A removed cluster leaves nothing running, whatever happens to its hosts meanwhile."""

import json
import random
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, OneHost
from msgspec.structs import replace

from raftyard.actors import requests as r
from raftyard.actors.host.removals import Removals
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.messages.replicas import MAX_END_WAIT_S
from raftyard.actors.orchestrator import find_homes
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.scenarios.hosts.machine import _InstantIssuer
from raftyard.actors.system import Promise

pytestmark = pytest.mark.slow

REMOVAL = r.RemoveClusterRequest(cluster="staging")
PORTS = {"0": 8100, "staging": 8200, "other": 8300}


class Hosts(ClusterHosts):
    """Each has an engine, a proxy and a web server, which outlive its server."""

    step_s = 0.01

    def start(self, name: str, table: HostTable | None = None) -> None:
        if table is not None:
            engine, folder = SimulatedEngine(random.Random(name)), self.folder and self.folder / name
            host = self.hosts[name] = OneHost("abc".index(name), table, folder, engine, SimulatedProxy())
            websites = Websites(server=SimulatedWebServer(), issuer=_InstantIssuer())
            host.settings = replace(host.settings, websites=websites)
            table.problems = lambda: {one.table.me: "away" for one in self.hosts.values() if one.system is None}
        elif self.folder is not None:
            self.hosts[name].homes = find_homes(self.hosts[name].settings)
        super().start(name)

    def order(self, message: Any, within_s: float = 10.0) -> Any:
        promise = self.send(message)
        self.until(lambda: promise.kept, within_s)
        return promise.result()

    def send(self, message: Any) -> Promise:
        return self.system("a").ask_later(ORCHESTRATOR, message)

    def create(self, cluster: str, *, replaces: bool = False) -> Any:
        nodes = (r.AddNodeRequest(),) * len(self.hosts)
        return self.order(r.CreateClusterRequest(cluster=cluster, nodes=nodes, replace=replaces), 20)

    def deploy(self, cluster: str, **spec: Any) -> None:
        """Run a replica on each host, with a port and a domain."""
        self.until(lambda: self.system("a").peek(f"cluster/{cluster}").view)
        spec |= {
            "mode": "global",
            "ports": [{"published": PORTS[cluster], "target": 80}],
            "domains": [f"c{cluster}.test:80"],
        }
        self.ask("a", r.ChangeService(service="web", body={"image": "web"} | spec), cluster)
        self.until(lambda: all(self.traces(name, cluster) == {"replica", "port", "domain"} for name in self.hosts))
        self.until(lambda: all(state == "running" for _, state in self.replicas_of(cluster)))

    def traces(self, name: str, cluster: str = "staging") -> set[str]:
        """What a host has of a cluster."""
        host = self.hosts[name]
        found = {
            "replica": [replica.key.cluster for replica in host.engine.seen()],
            "port": [key[0] for key in host.settings.proxy.served],
            "domain": [route.domain[1:-5] for route in host.settings.websites.server.routes],
        }
        return {kind for kind, owners in found.items() if cluster in [owner.partition(":")[0] for owner in owners]}

    def replicas_of(self, *clusters: str) -> list[tuple[str, str]]:
        replicas = [replica for host in self.hosts.values() for replica in host.engine.seen()]
        return [(one.id, one.state) for one in replicas if one.key.cluster.partition(":")[0] in clusters]

    def problems(self) -> list[tuple[str, str]]:
        problems = self.ask("a", r.DescribeHealth())["problems"]
        return [(one["sentence"], one["command"]) for one in problems if one["kind"] == "leftover-replicas"]


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Hosts]:
    """One host with a data directory, on which cluster 0 and `staging` each run a site."""
    with Hosts(1, tmp_path) as made:
        made.deploy("0")
        made.create("staging")
        made.deploy("staging", volumes=[{"source": "data", "target": "/data"}])
        yield made


def test_a_host_that_was_down_ends_the_cluster_when_it_returns() -> None:
    with Hosts() as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.create("staging")
        hosts.create("other")
        for cluster in PORTS:
            hosts.deploy(cluster)
        others = hosts.replicas_of("0", "other")
        hosts.kill("c")
        hosts.until(lambda: hosts.leader("a") not in (None, "node_2"))

        hosts.order(REMOVAL)
        hosts.until(lambda: not hosts.traces("a") and not hosts.traces("b"), 2)
        assert hosts.traces("c") == {"replica", "port", "domain"}
        hosts.start("c")
        hosts.until(lambda: not hosts.traces("c") and "staging" not in hosts.hosts["c"].homes)

        hosts.run(1)
        assert not any(hosts.traces(name) for name in "abc") and not hosts.problems()
        assert hosts.replicas_of("0", "other") == others
        assert all(len(hosts.traces(name, cluster)) == 3 for name in "abc" for cluster in ("0", "other"))


def test_replicas_end_before_the_data_is_deleted_and_volumes_stay(host: Hosts, tmp_path: Path) -> None:
    removed = host.send(REMOVAL)
    host.until(lambda: not (tmp_path / "a" / "staging").exists())

    assert not host.traces("a")
    assert host.until(lambda: removed.kept) and removed.result() == {"status": "ok", "id": "staging"}
    assert list(host.hosts["a"].engine.volumes.named) == ["data_staging"]
    assert host.hosts["a"].homes["0"].removed_clusters == ()


def test_a_replaced_cluster_names_its_services_and_frees_their_volumes(host: Hosts) -> None:
    assert host.create("staging", replaces=True)["removed_services"] == ["web"]
    assert not host.traces("a")
    host.deploy("staging", volumes=[{"source": "data", "target": "/data"}])
    assert host.create("new", replaces=True)["removed_services"] == []


def test_a_crash_before_the_host_has_heard_of_the_removal_delays_it(
    host: Hosts, monkeypatch: pytest.MonkeyPatch
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(Removals, "begin", lambda *_: None)
        host.send(REMOVAL)
        host.until(lambda: not host.system("a").is_alive("cluster/staging"))
        host.system("a").close()
    assert "replica" in host.traces("a")

    host.start("a")
    host.until(lambda: not host.traces("a") and "staging" not in host.hosts["a"].homes)


@pytest.mark.parametrize("is_data_deleted", [False, True])
def test_a_removal_that_waits_for_the_engine_continues_after_a_crash(
    host: Hosts, tmp_path: Path, is_data_deleted: bool
) -> None:
    others, engine = host.replicas_of("0"), host.hosts["a"].engine
    key = f"staging:{host.hosts['a'].homes['staging'].spec.version}"
    engine.faults = replace(engine.good, is_away=True)
    removed = host.send(REMOVAL)
    host.run(MAX_END_WAIT_S + 1 if is_data_deleted else 1)
    assert removed.kept == is_data_deleted and host.order(r.ListClusters()) == ("0",)
    assert ("staging" in host.hosts["a"].homes) != is_data_deleted
    host.system("a").close()
    stored = json.loads((tmp_path / "a" / "0" / "home.json").read_text())["home"]
    assert stored["removed_clusters"] == [key]
    host.repair_engine("a")

    host.start("a")
    host.until(lambda: not host.traces("a") and list(host.hosts["a"].homes) == ["0"], 20)
    host.until(lambda: not host.hosts["a"].homes["0"].removed_clusters)
    assert host.replicas_of("0") == others and len(host.traces("a", "0")) == 3


def test_leftovers_keep_running_until_they_are_pruned(host: Hosts, monkeypatch: pytest.MonkeyPatch) -> None:
    with monkeypatch.context() as patch:
        patch.setattr(Removals, "begin", Removals._delete_data)  # As in earlier versions.
        host.order(REMOVAL)
    host.system("a").close()
    host.start("a")
    leftovers = host.replicas_of("staging")
    host.until(lambda: host.leader("a"))
    host.create("staging")
    host.deploy("staging")
    host.until(lambda: len(host.replicas_of("staging")) == 2)
    host.run(2)
    others = [replica for replica in host.replicas_of("0", "staging") if replica not in leftovers]

    assert leftovers[0] in host.replicas_of("staging") and leftovers[0][1] == "running"
    assert host.problems() == [("A former cluster staging has left 1 replica of web behind.", "raftyard cluster prune")]
    assert host.ask("a", r.RemoveLeftovers()) == {"removed": [{"cluster": "staging", "service": "web", "replicas": 1}]}
    assert host.replicas_of("0", "staging") == others and not host.problems()
    assert host.ask("a", r.RemoveLeftovers()) == {"removed": []}


def test_the_replicas_of_a_damaged_cluster_only_end_with_its_removal(host: Hosts, tmp_path: Path) -> None:
    replicas = host.replicas_of("staging")
    host.system("a").close()
    (tmp_path / "a" / "staging" / "home.json").write_text("damaged")
    host.start("a")
    host.until(lambda: "staging" in host.hosts["a"].homes)

    assert not host.problems() and host.ask("a", r.RemoveLeftovers()) == {"removed": []}
    assert host.replicas_of("staging") == replicas
    assert host.create("staging", replaces=True)["removed_services"] is None
    assert not host.replicas_of("staging")
