"""Databases move between three hosts, each with its own Docker, while clients write to them."""

import os
import subprocess
import sys
from collections.abc import Iterator
from itertools import pairwise
from pathlib import Path

import pytest
from campaign_slices import slice_of
from shared_cluster import SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.timeout(600)]

PATIENCE_S = 120.0
STACK = {
    "services": {
        "redis": {
            "image": "redis:7",
            # Otherwise, it acknowledges what it only has in memory.
            "command": ["redis-server", "--appendonly", "yes", "--appendfsync", "always"],
            "ports": ["6379:6379"],
            "volumes": ["keys:/data"],
        },
        "postgres": {
            "image": "postgres:15",
            "environment": {"POSTGRES_PASSWORD": "secret"},
            "ports": ["5432:5432"],
            "volumes": ["rows:/var/lib/postgresql/data"],
        },
    },
    "volumes": {"keys": {}, "rows": {}},
}
PSQL = "env PGPASSWORD=secret PGCONNECT_TIMEOUT=2 psql -qtA -h {address} -U postgres -c"
COMMANDS = {
    "redis": (
        "true",
        '[ "$(timeout 5 redis-cli -h {address} SADD numbers $n)" = 1 ]',
        "redis-cli -h {address} SMEMBERS numbers",
    ),
    "postgres": (
        f"{PSQL} 'CREATE TABLE numbers (number int)'",
        f'timeout 5 {PSQL} "INSERT INTO numbers VALUES ($n)"',
        f"{PSQL} 'SELECT number FROM numbers'",
    ),
}
"""For each database: prepare it, write a number, and read all of them."""


class Client:
    """Writes numbers to a database, and prints those that were acknowledged. It is no service of Raftyard."""

    def __init__(self, host: Host, database: str) -> None:
        begin, write, self._read = [command.format(address=host.address) for command in COMMANDS[database]]
        self._run = (
            "run",
            "--network",
            "host",
            "--entrypoint",
            "sh",
            str(STACK["services"][database]["image"]),
        )
        self._host = host
        script = f"until {begin}; do sleep 0.1; done; n=0; while n=$((n + 1)); do {write} && echo $n; done 2>/dev/null"
        self._id = host.docker(self._run[0], "--detach", *self._run[1:], "-c", script)

    def acknowledged(self) -> list[int]:
        """The numbers so far."""
        return [int(line) for line in self._host.docker("logs", self._id).split()]

    def goes_on(self) -> None:
        """Wait until it has written more."""
        count = len(self.acknowledged())
        until(lambda: len(self.acknowledged()) > count + 20, PATIENCE_S)

    def end(self) -> None:
        """Write no more."""
        subprocess.run(["docker", "--host", self._host.engine_url, "kill", self._id], capture_output=True, check=False)

    def missing(self) -> set[int]:
        """What was acknowledged by now and is not there."""
        acknowledged = self.acknowledged()
        found = self._host.docker(self._run[0], "--rm", *self._run[1:], "-c", self._read)
        return {*acknowledged} - {*map(int, found.split())}


def raftyard(host: Host, *words: str) -> str:
    """The output of a command on this host."""
    program = str(Path(sys.executable).with_name("raftyard"))
    environment = os.environ | {"DEFAULT_HOST": host.address, "TOKEN": "benchmark"}
    ran = subprocess.run([program, *words], env=environment, capture_output=True, text=True, timeout=300, check=False)
    assert ran.returncode == 0, f"raftyard {' '.join(words)}: {ran.stdout}{ran.stderr}"
    return ran.stdout


def places(cluster: SharedCluster, database: str) -> list[str]:
    """The addresses of the nodes that run it."""
    tasks = cluster.ask(cluster.hosts[0], "GET", f"services/accounts_{database}/tasks")["results"]
    return [task["node"] for task in tasks if task["state"] == "RUNNING"]


class Runs:
    """When containers of services have started and ended, on all hosts. Engines only remember their last events."""

    def __init__(self, hosts: list[Host], folder: Path) -> None:
        shown = '{{.Action}} {{.TimeNano}} {{index .Actor.Attributes "raftyard.service"}}'
        words = ["events", "--filter", "event=start", "--filter", "event=die", "--format", shown]
        self._files = [folder / host.folder.name for host in hosts]
        self._followed = []
        for host, file in zip(hosts, self._files, strict=True):
            with file.open("w") as events:
                command = ["docker", "--host", host.engine_url, *words]
                self._followed.append(subprocess.Popen(command, stdout=events))

    def end(self) -> None:
        for followed in self._followed:
            followed.kill()
            followed.wait()

    def of(self, service: str) -> list[tuple[int, int]]:
        """(start, end) of each, in their order."""
        found: list[tuple[int, int]] = []
        for file in self._files:
            events = [line.split() for line in file.read_text().splitlines()]
            starts, ends = (
                [int(at) for action, at, *of in events if (action, of) == (kind, [service])]
                for kind in ("start", "die")
            )
            found += zip(starts, [*ends, sys.maxsize], strict=False)
        return sorted(found)


@pytest.fixture
def runs(cluster: SharedCluster, tmp_path: Path) -> Iterator[Runs]:
    runs = Runs(cluster.hosts, tmp_path)
    yield runs
    runs.end()


@pytest.fixture
def clients(cluster: SharedCluster) -> Iterator[list[Client]]:
    """One for each database, on the last host."""
    first, _, last = cluster.hosts
    cluster.ask(first, "PUT", "stacks/accounts", STACK)
    clients = [Client(last, database) for database in COMMANDS]
    yield clients
    for client in clients:
        client.end()


def test_databases_move_without_losing_an_acknowledged_write(
    cluster: SharedCluster, runs: Runs, clients: list[Client]
) -> None:
    hosts = cluster.hosts
    for client in clients:
        client.goes_on()
    [before] = places(cluster, "postgres")
    target = next(node for host in hosts if (node := f"{host.address}:8001") != before)
    for volume in ("accounts_keys", "accounts_rows"):
        print(raftyard(hosts[0], "volume", "move", volume, target))
    for client in clients:
        client.goes_on()
    assert places(cluster, "redis") == places(cluster, "postgres") == [target]
    print(raftyard(hosts[0], "node", "drain", target, "--move-volumes"))
    until(lambda: all(places(cluster, database) not in ([], [target]) for database in COMMANDS), PATIENCE_S)
    for client in clients:
        client.goes_on()
        assert client.missing() == set()
    for database in COMMANDS:
        times = runs.of(f"accounts_{database}")
        assert len(times) in (2, 3)
        assert all(end < start for (_, end), (start, _) in pairwise(times)), "two at a time"


@pytest.mark.release("long-host-tests")
def test_no_failure_of_a_host_loses_an_acknowledged_write(cluster: SharedCluster, clients: list[Client]) -> None:
    """Databases wait for the host with their data: after a partition, a reboot and a power failure."""
    first, home, last = cluster.hosts
    for client in clients:
        client.goes_on()
    for volume in ("accounts_keys", "accounts_rows"):
        raftyard(first, "volume", "move", volume, f"{home.address}:8001")
    for fault in slice_of(["cut_off", "rebooting", "without_power"], 1):
        for client in clients:
            client.goes_on()
        with getattr(cluster, fault)(home):
            until(lambda: "which is down" in raftyard(first, "volume", "inspect", "accounts_rows"), PATIENCE_S)
    for client in clients:
        client.goes_on()
        assert client.missing() == set()
    others = (first, last)
    until(lambda: not any("accounts_" in host.docker("volume", "ls") for host in others), PATIENCE_S)
    until(lambda: "network-divided" not in [one["kind"] for one in cluster.problems()], PATIENCE_S)
