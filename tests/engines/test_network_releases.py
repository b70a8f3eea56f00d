"""The releases of `test_releases.py` on three hosts, whose visitors arrive at a domain on each of them in turn."""

import itertools
import os
from pathlib import Path

import pytest
from month.visitors import request
from released_site import SERVE, ReleasedSite
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("long-host-tests")]

DOMAIN = "releases.example.com"


class SiteOnHosts(ReleasedSite):
    def __init__(self, folder: Path, cluster: SharedCluster) -> None:
        host = cluster.hosts[0]
        server = {"RAFTYARD_API": f"http://{host.address}:8000", "RAFTYARD_TOKEN": "benchmark", "PLAIN_HTTP": "1"}
        super().__init__(folder, os.environ | server | {"DOCKER_HOST": host.engine_url}, 8190)
        self.write(f"services: {{web: {{x-raftyard: {{domains: [{DOMAIN}]}}}}}}", "compose.override.yaml")
        self._addresses = itertools.cycle([host.address for host in cluster.hosts])

    def visit(self) -> str:
        status, body = request(next(self._addresses), DOMAIN, "/cgi-bin/index.cgi")
        return body if status == "200" else status


@pytest.mark.parametrize("replicas", [1, 3])
def test_only_requests_to_a_bad_canary_fail(cluster: SharedCluster, tmp_path: Path, replicas: int) -> None:
    site = SiteOnHosts(tmp_path / "site", cluster)
    site.release("one", replicas=replicas)
    until(lambda: {site.visit() for _ in range(3)} == {"one"}, PATIENCE_S)

    program = f"echo welcome >index.html && {SERVE}"  # With a broken front page, the canary would get no visitors.
    said, answers = site.release(
        "errors", code=1, replicas=replicas, program=program, status="500 Broken", monitor_s=60
    )
    assert "requests with errors" in said and answers == {"one", "500"}

    _, answers = site.release("two", replicas=replicas, program=f"sleep 1 && {SERVE}")
    assert answers == {"one", "two"} and {site.visit() for _ in range(6)} == {"two"}
