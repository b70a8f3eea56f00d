"""Backups of clusters on several hosts, which are restored on one new host."""

from base64 import b64encode
from pathlib import Path
from typing import Any

import pytest
from cluster_hosts import SECRET, ClusterHosts, identity, record

from raftyard.actors.errors import UnknownCluster
from raftyard.actors.leader.answers.previews import state_copies as copies
from raftyard.actors.messages import ORCHESTRATOR
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.requests import (
    AddNodeRequest,
    ChangeService,
    CopyState,
    CreateClusterRequest,
    DescribeHosts,
    DescribeServices,
    UpdateNodeRequest,
)
from raftyard.api.calling.http_client import NoServer
from raftyard.cli.backups import files
from raftyard.cli.backups.hosts import copy_clusters


class Server:
    """The REST API of one host, as far as a backup needs it."""

    def __init__(self, hosts: ClusterHosts, name: str, *clusters: str) -> None:
        self.clusters = clusters
        self.hosts = hosts
        self.name = name
        self.parts = 0

    def ask_server(self, method: str, path: str, limit: int = 0, **query: Any) -> Any:
        if path == "clusters":
            return {"results": [{"id": id} for id in self.clusters]}
        cluster = path.split("/")[1]
        if cluster == "removed":
            raise UnknownCluster("no cluster 'removed'")
        part = self.hosts.ask(self.name, CopyState(**query), cluster)
        self.parts += 1
        return part | {"data": b64encode(part["data"]).decode()}


def replicas(hosts: ClusterHosts, name: str, cluster: str) -> dict[str, int]:
    return {one["name"]: one["placed"] for one in hosts.ask(name, DescribeServices(), cluster)["results"]}


@pytest.mark.slow
def test_a_backup_from_any_host_founds_the_clusters_again_beside_the_former_hosts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(copies, "PART_BYTES", 1000)
    with ClusterHosts(2, tmp_path) as hosts:
        hosts.until(lambda: len(hosts.voters("b")) == 2)
        # Neither host knows of the other's cluster yet, so both select the same ports for the first nodes.
        for name, cluster in {"a": "more", "b": "extra"}.items():
            request = CreateClusterRequest(cluster=cluster, nodes=(AddNodeRequest(), AddNodeRequest()))
            hosts.system(name).send(ORCHESTRATOR, request)
        for cluster in ("cluster/extra", "cluster/more"):
            hosts.until(lambda cluster=cluster: hosts.system("a").peek(cluster))
            hosts.until(lambda cluster=cluster: hosts.system("a").peek(cluster).leader)
        hosts.ask("a", ChangeService(service="web", body={"replicas": 6}))
        hosts.ask("a", ChangeService(service="inner", body={"replicas": 2}), "extra")

        table = hosts.hosts["a"].table
        known = HostsFile(id=table.me, key="", hosts=table.hosts, elsewhere=table.elsewhere, begun=table.begun)
        hosts_file.write(tmp_path / "a", known)
        server = Server(hosts, "a", "0", "extra", "more", "removed")
        monkeypatch.setattr(files, "connect", lambda url, _: server if url == "localhost:8000" else None)
        assert "3 clusters" in files.backup(tmp_path / "a", tmp_path / "file")
        assert server.parts > 2
        told = files.restore(tmp_path / "file", tmp_path / "d")
        assert "nodes of cluster 0: node_0;" in told
        assert f"raftyard init --data {tmp_path / 'd'}" in told

        founder = HostTable(record("d"))
        founder.secret = SECRET
        hosts.start("d", founder)
        hosts.until(lambda: hosts.voters("d") == ("node_0",))
        hosts.until(lambda: hosts.system("d").peek("cluster/extra").leader)
        hosts.until(lambda: replicas(hosts, "d", "0") == {"web": 6})
        hosts.until(lambda: replicas(hosts, "d", "extra") == {"inner": 2})
        ports = [home.nodes["node_0"].port for home in hosts.hosts["d"].homes.values()]
        assert sorted(ports) == [8301, 8401, 8501]
        hosts.join("e", by="d")
        hosts.until(lambda: hosts.voters("e") == ("node_0", "node_1"))
        for members in ("ab", "de"):
            for name in members:
                listed = hosts.ask(name, DescribeHosts())["results"]
                assert [one["id"] for one in listed] == [identity(member) for member in members]


@pytest.mark.slow
def test_a_backup_of_several_hosts_needs_a_server(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with ClusterHosts(2, tmp_path) as hosts:
        table = hosts.hosts["a"].table
        hosts.until(lambda: table.elsewhere.get("0"))
        known = HostsFile(id=table.me, key="", hosts=table.hosts, elsewhere=table.elsewhere)
        hosts_file.write(tmp_path / "a", known)

    def connect(url: str, _: None) -> None:
        raise NoServer(f"no server answers at {url}")

    monkeypatch.setattr(files, "connect", connect)
    with pytest.raises(files.CannotCopy, match="start it with raftyard serve"):
        files.backup(tmp_path / "a", tmp_path / "file")
    assert not (tmp_path / "file").exists()


@pytest.mark.slow
def test_a_service_that_is_a_cluster_keeps_its_state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Also if none of its nodes was on the host whose nodes are restored."""
    with ClusterHosts(3, tmp_path) as hosts:
        hosts.until(lambda: len(hosts.voters("a")) == 3)
        hosts.ask("a", UpdateNodeRequest(node="node_0", body={"availability": "drain"}))
        body = {"replicas": 2, "reservations": {"slots": 20}, "cluster": {}}
        hosts.ask("a", ChangeService(service="inner", body=body))
        hosts.until(lambda: hosts.system("a").peek("cluster/0.inner"))
        hosts.until(lambda: hosts.system("a").peek("cluster/0.inner").leader)
        hosts.ask("a", ChangeService(service="web", body={"replicas": 3}), "0.inner")
        hosts.ask("a", UpdateNodeRequest(node="node_0", body={"availability": "active"}))
        copied = copy_clusters(Server(hosts, "a", "0", "0.inner"))  # type: ignore[arg-type]
        files._write(tmp_path / "file", copied, files.FORMAT)
        assert "2 clusters" in files.restore(tmp_path / "file", tmp_path / "d")

        founder = HostTable(record("d"))
        founder.secret = SECRET
        hosts.start("d", founder)
        hosts.until(lambda: hosts.system("d").peek("cluster/0.inner"))
        hosts.until(lambda: hosts.system("d").peek("cluster/0.inner").leader)
        hosts.until(lambda: replicas(hosts, "d", "0.inner") == {"web": 3})
        hosts.join("e", by="d")
        hosts.until(lambda: len(hosts.system("e").peek("cluster/0.inner")._voters()) == 2)
        assert replicas(hosts, "e", "0.inner") == {"web": 3}
