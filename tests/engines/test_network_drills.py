"""A scenario takes one of three real hosts off the network, and the host returns although the scenario is killed."""

import os
import subprocess
import sys
import urllib.request
from pathlib import Path

import pytest
from shared_cluster import SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.release("host-campaigns"), pytest.mark.timeout(600)]

PATIENCE_S = 120.0
SERVE = "echo served >/tmp/index.html; exec httpd -f -p 80 -h /tmp"
SERVER = {"image": "busybox:1", "command": ["sh", "-c", SERVE], "stop_signal": "SIGKILL"}
STACK = {
    "services": {
        "web": SERVER | {"ports": ["8080:80"], "deploy": {"mode": "global"}},
        "db": SERVER | {"deploy": {"placement": {"constraints": ["node.name==node_2"]}}},
    }
}
DRILL = """\
scenario: a host is lost
version: 1
steps:
  - {lose: node_2, for: 25s}
  - {eventually: "'nodes-unreachable' in status.problems", within: 20s}
  - wait: 10m
"""


def answers_visitors(host: Host) -> bool:
    try:
        with urllib.request.urlopen(f"http://{host.address}:8080/", timeout=1) as answer:
            return bool(answer.read() == b"served\n")
    except OSError:
        return False


def reaches_database(host: Host) -> bool:
    web = host.docker("ps", "--quiet", "--filter", "label=raftyard.service=shop_web").split()[:1]
    command = ["docker", "--host", host.engine_url, "exec", *web, "wget", "-q", "-T", "2", "-O", "-", "http://db"]
    return subprocess.run(command, capture_output=True, timeout=60, check=False).stdout == b"served\n"


def test_a_lost_host_is_cut_off_with_its_applications_and_returns_by_itself(
    cluster: SharedCluster, tmp_path: Path
) -> None:
    first, *others = cluster.hosts
    cluster.ask(first, "PUT", "stacks/shop", STACK)
    until(lambda: all(map(answers_visitors, cluster.hosts)) and reaches_database(first), PATIENCE_S)
    # The others join at the same time, so either can be node_2.
    [lost] = [host for host in others if host.docker("ps", "--quiet", "--filter", "label=raftyard.service=shop_db")]
    file = tmp_path / "drill.scenario.yaml"
    file.write_text(DRILL)
    words = [str(Path(sys.executable).with_name("raftyard")), "scenario", "run", str(file)]
    words += ["--url", f"http://{first.address}:8000"]
    environment = os.environ | {"TOKEN": "benchmark"}

    refused = subprocess.run(words, env=environment, input="", capture_output=True, text=True, check=False)
    assert refused.returncode and "lose: node_2 (off the network for 25s" in refused.stderr, refused

    with subprocess.Popen([*words, "--yes"], env=environment) as drill:
        try:
            until(lambda: drill.poll() is not None or not answers_visitors(lost), PATIENCE_S)
            assert answers_visitors(first) and not reaches_database(first)
            assert cluster.ask(lost, "GET", "hosts")["results"], "REST stays open"
            until(lambda: "nodes-unreachable" in [one["kind"] for one in cluster.problems()], PATIENCE_S)
            assert drill.poll() is None
        finally:
            drill.kill()
    cluster.kill(lost)

    until(lambda: answers_visitors(lost), PATIENCE_S)
    cluster.serve(lost, "serve")
    until(lambda: reaches_database(first) and not cluster.problems(), PATIENCE_S)
