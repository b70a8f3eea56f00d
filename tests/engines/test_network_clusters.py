"""A cluster with containers and a domain is removed while one of three hosts is down."""

import socket
import subprocess
import sys
from pathlib import Path

import pytest
from month.visitors import request
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600), pytest.mark.release("long-host-tests")]

PORTS = {"0": 8191, "staging": 8192}


def raftyard(cluster: SharedCluster, command: str) -> str:
    server = {"RAFTYARD_API": f"http://{cluster.hosts[0].address}:8000", "RAFTYARD_TOKEN": "benchmark"}
    words = [Path(sys.executable).with_name("raftyard"), *command.split()]
    ran = subprocess.run(words, env=server | {"PLAIN_HTTP": "1"}, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran
    return ran.stdout


def list_containers(host: Host, name: str) -> list[str]:
    return host.docker("ps", "--all", "--quiet", "--filter", f"label=raftyard.service=web-{name}").split()


def find_traces(host: Host, name: str) -> tuple[bool, bool, bool]:
    """Whether a host has a container of a cluster, listens on its port, and serves its domain."""
    with socket.socket() as client:
        client.settimeout(5)
        is_open = client.connect_ex((host.address, PORTS[name])) == 0
    return bool(list_containers(host, name)), is_open, request(host.address, f"c{name}.test")[0] == "200"


def test_nothing_of_a_removed_cluster_runs_once_the_missing_host_returns(cluster: SharedCluster) -> None:
    *hosts, missing = cluster.hosts
    raftyard(cluster, "cluster create staging --nodes 3")
    for name, port in PORTS.items():
        options = f"--image traefik/whoami --replicas 3 -p {port}:80 --domain c{name}.test --cluster {name}"
        raftyard(cluster, f"service create web-{name} {options} --wait")
    until(lambda: all(all(find_traces(host, name)) for host in cluster.hosts for name in PORTS), PATIENCE_S)
    others = {host: set(list_containers(host, "0")) for host in hosts}

    cluster.kill(missing)
    try:
        assert raftyard(cluster, "cluster remove staging") == "cluster staging removed\n"
        assert not list_containers(hosts[0], "staging")
        until(lambda: not any(any(find_traces(host, "staging")) for host in hosts), PATIENCE_S)
        assert list_containers(missing, "staging")
    finally:
        cluster.serve(missing, "serve")

    until(lambda: not any(any(find_traces(host, "staging")) for host in cluster.hosts), PATIENCE_S)
    until(lambda: not any((host.folder / "data-8000" / "staging").exists() for host in cluster.hosts), PATIENCE_S)
    # The replica of the missing host may have been replaced meanwhile.
    assert all(others[host] <= set(list_containers(host, "0")) for host in hosts)
    until(lambda: all(find_traces(host, "0")[1:] == (True, True) for host in cluster.hosts), PATIENCE_S)
    assert raftyard(cluster, "cluster prune") == "no replicas of former clusters found\n"
