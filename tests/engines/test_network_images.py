"""Images that were built on one of three hosts, each with its own Docker."""

import subprocess

import pytest
from shared_cluster import SharedCluster
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(300), pytest.mark.image_store]

PATIENCE_S = 120.0
DOCKERFILE = "FROM busybox:1\nRUN head -c 3000000 /dev/urandom >/file\n"


def test_an_image_that_was_built_on_one_host_runs_on_all(cluster: SharedCluster) -> None:
    hosts = cluster.hosts
    builder = hosts[1]
    spec = {"image": "built-here", "command": ["sleep", "100000"], "stop_signal": "SIGKILL", "mode": "global"}

    def build() -> str:
        """The ID of a new image."""
        command = ("docker", "--host", builder.engine_url, "build", "--quiet", "--no-cache", "--tag", "built-here", "-")
        ran = subprocess.run(command, input=DOCKERFILE, check=True, stdout=subprocess.PIPE, text=True)
        return ran.stdout.strip()

    def images() -> list[str]:
        """Those of the replicas on each host."""
        command = ("ps", "--no-trunc", "--filter", "label=raftyard.service=built", "--format", "{{.Image}}")
        return [host.docker(*command) for host in hosts]

    for _ in range(2):
        id = build()
        cluster.ask(hosts[0], "PUT", "services/built", spec)
        until(lambda id=id: images() == [id] * 3, PATIENCE_S)
