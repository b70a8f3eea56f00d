"""On several hosts, a service stays on the one whose files it uses in place."""

import os
from pathlib import Path

import pytest
from moving_project import MovingProject
from shared_cluster import SharedCluster

pytestmark = [pytest.mark.engines, pytest.mark.release("long-host-tests")]

COMPOSE = """
services:
  web:
    image: busybox:1
    command: sleep 600
    stop_signal: SIGKILL
    environment: [RELEASE]
    deploy: {replicas: 2}
    volumes: ["./site:/site:ro", "./uploads:/uploads"]
"""


def test_a_deployment_on_another_host_keeps_the_directories(cluster: SharedCluster, tmp_path: Path) -> None:
    def check_out(number: int) -> MovingProject:
        host, folder = cluster.hosts[number], tmp_path / str(number) / "tied"
        (folder / "site").mkdir(parents=True)
        server = {"RAFTYARD_API": f"http://{host.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PLAIN_HTTP": "1"}
        project = MovingProject(folder, os.environ | server | {"DOCKER_HOST": host.engine_url, "RELEASE": str(number)})
        project.write(COMPOSE)
        project.write(f"host-{number}", "site/index")
        return project

    home, other, up = check_out(1), check_out(2), "raftyard up --timeout 90"

    assert "web is tied to this host" in home.run(up)
    assert "tied to this host" not in home.run(up)
    assert "stays the mount of" in other.run(up)

    for slot in (1, 2):
        assert other.run(f"raftyard exec tied_web.{slot} sh -c 'echo $RELEASE; cat /site/index'") == "2\nhost-1"
    assert "tied" not in other.run("raftyard permission list")
