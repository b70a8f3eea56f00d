"""A cluster of a released version with running stacks is upgraded host by host, as docs/hosts.md says.

bash .ci/long upgrades
"""

from __future__ import annotations

import os
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread

import pytest
from released_versions import released_command
from waiting import until

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("upgrades"),
    pytest.mark.timeout(900),
]

RELEASED = "aec7f83"
PATIENCE_S = 120.0
NAME, PORT = "released", 8180
"""Of the stack."""
SERVES = "echo $(hostname) >/tmp/index.html; exec httpd -f -p 80 -h /tmp"
USUAL = {"image": "busybox:1", "command": ["sh", "-c", SERVES], "init": True}
UPDATE = {"order": "start-first", "monitor": "1s"}
STACK = {
    "services": {
        "web": USUAL
        | {
            "ports": [f"{PORT}:80"],
            "deploy": {"replicas": 3, "update_config": UPDATE},
            "x-raftyard": {"healthcheck": {"tcp": 80, "interval_s": 1}},
        },
        "db": USUAL,
    }
}


@pytest.fixture
def released(tmp_path: Path) -> str:
    return os.environ.get("RAFTYARD_RELEASED") or released_command(RELEASED, tmp_path)


class Clients:
    """How often the published port of each host has answered, and the errors."""

    def __init__(self) -> None:
        self.answers: dict[str, int] = {}
        self.errors: list[str] = []


@contextmanager
def clients(hosts: list[Host]) -> Iterator[Clients]:
    """One that never pauses for each host."""
    told, end = Clients(), Event()

    def ask(address: str) -> None:
        while not end.is_set():
            try:
                with urllib.request.urlopen(f"http://{address}:{PORT}", timeout=30) as page:
                    assert page.read()
                told.answers[address] = told.answers.get(address, 0) + 1
            except OSError as error:
                told.errors.append(f"{address} after {told.answers.get(address, 0)}: {error}")

    threads = [Thread(target=ask, args=(host.address,)) for host in hosts]
    for thread in threads:
        thread.start()
    try:
        yield told
    finally:
        end.set()
        for thread in threads:
            thread.join()


def replicas(host: Host, service: str = "") -> list[str]:
    label = f"raftyard.service={NAME}_{service}" if service else f"raftyard.stack={NAME}"
    return sorted(host.docker("ps", "--quiet", "--filter", f"label={label}").split())


def reaches_db(host: Host) -> bool:
    """Whether all replicas of `web` on this host do."""
    command = ["docker", "--host", host.engine_url, "exec"]
    get = ["wget", "-q", "-T", "5", "-O", "-", "http://db"]
    return all(
        subprocess.run([*command, id, *get], capture_output=True, check=False).returncode == 0
        for id in replicas(host, "web")
    )


def set_availability(cluster: HostCluster, wish: str) -> None:
    """Of all nodes. While they are paused, the replicas of a host that restarts are not replaced."""
    first = cluster.hosts[0]
    for node in cluster.ask(first, "GET", "nodes")["results"]:
        cluster.ask(first, "PATCH", f"nodes/{node['id']}", {"availability": wish})


def test_an_upgrade_restarts_no_replica_and_loses_no_request(new_hosts: list[Host], released: str) -> None:
    hosts = new_hosts
    # That version ignores PUBLISH_HOST, so the upgrade would also move the ports to other addresses.
    cluster = HostCluster(hosts, program=released, PUBLISH_HOST="")
    cluster.ask(hosts[0], "PUT", f"stacks/{NAME}", STACK)
    until(lambda: sum(len(replicas(host)) for host in hosts) == 4, PATIENCE_S)
    before = [replicas(host) for host in hosts]
    with clients(hosts) as told:
        until(lambda: len(told.answers) == len(hosts), PATIENCE_S)
        told.errors.clear()  # The port has opened on one host after the other.
        set_availability(cluster, "pause")
        cluster.program = None
        for host in hosts:
            cluster.stop(host)
            cluster.serve(host, "serve")
            until(lambda host=host: cluster.is_complete(host), PATIENCE_S)
        assert told.errors == []
        answered = dict(told.answers)
        until(lambda: all(told.answers[one] > count + 100 for one, count in answered.items()), PATIENCE_S)
        assert [replicas(host) for host in hosts] == before
        set_availability(cluster, "active")

        assert not all(reaches_db(host) for host in hosts)
        for service in ("db", "web"):
            cluster.ask(hosts[0], "POST", f"services/{NAME}_{service}/restart", {})
        until(lambda: all(reaches_db(host) for host in hosts), PATIENCE_S)
        old = {id for ids in before for id in ids}
        until(lambda: not old & {id for host in hosts for id in replicas(host)}, PATIENCE_S)
        assert told.errors == []
