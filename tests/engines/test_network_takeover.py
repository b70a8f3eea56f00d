"""A project that was taken over on one of several hosts keeps its anonymous data wherever it moves."""

import os
from contextlib import closing
from pathlib import Path

import pytest
from campaign_slices import only_in_full
from engine_case import until
from moving_project import MovingProject
from shared_cluster import PATIENCE_S, SharedCluster

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), only_in_full]

COUNT = "redis-cli incr visits"


def test_adopted_data_moves_to_another_host_and_back_to_compose_there(cluster: SharedCluster, tmp_path: Path) -> None:
    def open_project(number: int) -> MovingProject:
        host = cluster.hosts[number]
        server = {"RAFTYARD_API": f"http://{host.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PLAIN_HTTP": "1"}
        return MovingProject(tmp_path / "notes", os.environ | server | {"DOCKER_HOST": host.engine_url})

    with closing(open_project(2)) as first, closing(open_project(1)) as second:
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
