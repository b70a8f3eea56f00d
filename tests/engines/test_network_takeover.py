"""A project that was taken over on one of several hosts keeps its data and its host name wherever it moves."""

import json
import os
from contextlib import closing
from pathlib import Path

import pytest
from moving_project import MovingProject
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("long-host-tests")]

COUNT = "redis-cli incr visits"


def open_project(cluster: SharedCluster, number: int, folder: Path) -> MovingProject:
    """Open a project on one of the hosts."""
    host = cluster.hosts[number]
    server = {"RAFTYARD_API": f"http://{host.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PLAIN_HTTP": "1"}
    return MovingProject(folder, os.environ | server | {"DOCKER_HOST": host.engine_url})


def test_adopted_data_moves_to_another_host_and_back_to_compose_there(cluster: SharedCluster, tmp_path: Path) -> None:
    folder = tmp_path / "notes"
    with closing(open_project(cluster, 2, folder)) as first, closing(open_project(cluster, 1, folder)) as second:
        first.write("services: {db: {image: 'redis:7', command: redis-server --appendonly yes, restart: always}}")
        first.run("docker compose up -d")
        assert first.run(f"docker compose exec db {COUNT}") == "1"
        first.run("raftyard up --yes")
        assert first.run(f"raftyard exec db {COUNT}") == "2"

        [node] = cluster.ask(cluster.hosts[1], "GET", "permissions")["host"]["nodes"]
        first.run(f"raftyard volume move notes_db.1:anonymous {node}")
        second.run("raftyard up")
        assert second.run(f"raftyard exec db {COUNT}") == "3"
        until(lambda: not cluster.hosts[2].docker("volume", "ls", "--quiet"), PATIENCE_S)

        second.run("raftyard down")
        second.run("docker compose up -d")
        assert second.run(f"docker compose exec db {COUNT}") == "4"


@pytest.mark.parametrize("new_hosts", [("redis:7",)], indirect=True)
def test_a_database_keeps_its_host_name_through_a_move_and_a_restore(new_hosts: list[Host], tmp_path: Path) -> None:
    (tmp_path / "backups").mkdir()
    cluster = SharedCluster(new_hosts, ALLOW_MOUNTS=str(tmp_path / "backups"))
    backup = {"to": str(tmp_path / "backups"), "password": "not-a-real-password", "pause": True}
    db = {"image": "redis:7", "restart": "always", "volumes": ["data:/data"]}
    nodes = [cluster.ask(host, "GET", "permissions")["host"]["nodes"][0] for host in cluster.hosts]

    def name_on(number: int) -> str:
        host = cluster.hosts[number]
        until(lambda: host.docker("ps", "--quiet", "--filter", "name=queue-db-1"), PATIENCE_S)
        return host.docker("exec", "queue-db-1", "hostname").strip()

    with closing(open_project(cluster, 2, tmp_path / "queue")) as project:
        project.write(json.dumps({"services": {"db": db}, "volumes": {"data": {"x-raftyard": {"backup": backup}}}}))
        project.run("docker compose up -d")
        original = name_on(2)
        project.run("raftyard up --yes")
        project.run("raftyard exec db touch /data/orders")
        project.run("raftyard volume backup queue_data")
        project.run(f"raftyard volume move queue_data {nodes[1]}")
        assert name_on(1) == original
        project.run(f"raftyard volume restore queue_data --to {nodes[0]}")
        assert name_on(0) == original
        assert not any(host.docker("ps", "-aq", "--filter", "name=queue") for host in cluster.hosts[1:])
