"""Three hosts of a released version with a running stack are upgraded, as the changelog says.

The previous release is upgraded host by host. The servers of older releases are all stopped first.

bash .ci/long upgrades
"""

import json
import os
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Event, Thread
from typing import Any

import pytest
from inside_replicas import printed
from month.visitors import request
from released_versions import PREVIOUS_RELEASE, released_command
from shared_cluster import PATIENCE_S, SharedCluster, list_helpers, list_programs_of
from waiting import until

from benchmarks._hosts import Host

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("upgrades"),
    pytest.mark.timeout(900),
]

VERSION_0_6 = "bc26800f"
WITHOUT_SHARED_NETWORKS = "aec7f839"
NAME, PORT, DOMAIN = "released", 8180, "released.example.com"
"""Of the stack."""


def describe_stack(release: str) -> dict[str, Any]:
    """Return a stack that every release accepts. `web` serves the name of this release, and `db` its /data."""
    usual = {"image": "busybox:1", "init": True}
    web = usual | {
        "command": ["sh", "-c", f"echo {release} >/tmp/index.html; exec httpd -f -p 80 -h /tmp"],
        "ports": [f"{PORT}:80"],
        "deploy": {"replicas": 3, "update_config": {"order": "start-first", "monitor": "1s"}},
        "x-raftyard": {"healthcheck": {"tcp": 80, "interval_s": 1}},
    }
    serve_data = "mkdir -p /data; cd /data; [ -e index.html ] || echo nothing >index.html; exec httpd -f -p 80"
    db = usual | {"command": ["sh", "-c", serve_data]}
    return {"services": {"web": web, "db": db}}


class Site:
    """The stack with a domain, and with an order in a volume. Commands go to the server of a given host."""

    def __init__(self, cluster: SharedCluster, folder: Path) -> None:
        self._cluster, self._file = cluster, folder / "compose.json"
        first = cluster.hosts[0]
        self.deploy("first", first, cluster.program)
        self.run(
            first, "exec", f"{NAME}_db", "--", "sh", "-c", "echo teapot >/data/index.html", program=cluster.program
        )
        self.wait_until_serving("first")

    def run(self, host: Host, *words: str, program: str | None = None, token: str = "benchmark") -> str:
        server = {"RAFTYARD_API": f"http://{host.address}:8000", "TOKEN": token}
        return printed(os.environ | server, *words, program=program)

    def deploy(self, release: str, host: Host, program: str | None = None) -> None:
        stack = describe_stack(release) | {"volumes": {"data": {}}}
        stack["services"]["web"]["x-raftyard"]["domains"] = [f"{DOMAIN}:80"]
        stack["services"]["db"]["volumes"] = ["data:/data"]
        self._file.write_text(json.dumps(stack))
        self.run(host, "stack", "deploy", str(self._file), NAME, "--wait", program=program)

    def wait_until_serving(self, release: str) -> None:
        """Wait until the port and the domain of every host serve this release, whose replicas all find the order."""
        hosts = self._cluster.hosts
        until(lambda: ask_replicas(hosts, "localhost") == [release] * 3, PATIENCE_S)
        until(lambda: ask_replicas(hosts, "db") == ["teapot"] * 3, PATIENCE_S)
        until(lambda: all(read_port(host) == release for host in hosts), PATIENCE_S)
        until(lambda: all(request(host.address, DOMAIN) == ("200", f"{release}\n") for host in hosts), PATIENCE_S)

    def describe(self, host: Host) -> dict[str, Any]:
        """Return what this host knows of nodes, services and the places of volumes."""

        def list_fields(kind: str, *fields: str) -> list[list[Any]]:
            return [[one[field] for field in fields] for one in self._cluster.ask(host, "GET", kind)["results"]]

        return {
            "nodes": list_fields("nodes", "id", "address"),
            "services": list_fields("services", "name", "replicas", "version"),
            "volumes": list_fields("volumes", "name", "nodes"),
        }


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


def read_port(host: Host) -> str | None:
    with suppress(OSError), urllib.request.urlopen(f"http://{host.address}:{PORT}", timeout=10) as page:
        return page.read().decode().strip()
    return None


def replicas(host: Host, service: str = "") -> list[str]:
    label = f"raftyard.service={NAME}_{service}" if service else f"raftyard.stack={NAME}"
    return sorted(host.docker("ps", "--quiet", "--filter", f"label={label}").split())


def list_starts(hosts: list[Host], service: str = "") -> set[str]:
    """List the running containers with the times of their starts, which a restart would change."""
    columns = "{{.Id}} {{.State.StartedAt}}"
    return {host.docker("inspect", "--format", columns, id) for host in hosts for id in replicas(host, service)}


def ask_replicas(hosts: list[Host], name: str) -> list[str | None]:
    """Return the page that each replica of `web` gets from this name, or None for those that get none."""
    get, pages = ["wget", "-q", "-T", "5", "-O", "-", f"http://{name}"], []
    for host in hosts:
        for id in replicas(host, "web"):
            command = ["docker", "--host", host.engine_url, "exec", id, *get]
            ran = subprocess.run(command, capture_output=True, text=True, check=False)
            pages.append(None if ran.returncode else ran.stdout.strip())
    return pages


def find_leader(cluster: SharedCluster) -> Host:
    address = until(lambda: cluster.ask(cluster.hosts[0], "GET", "stats")["leader"], PATIENCE_S)
    return next(host for host in cluster.hosts if address.startswith(f"{host.address}:"))


def test_an_upgrade_with_a_deployment_and_a_rollback_restarts_no_replica_and_loses_no_request(
    new_hosts: list[Host], tmp_path: Path
) -> None:
    hosts, released = new_hosts, released_command(PREVIOUS_RELEASE, tmp_path)
    cluster = SharedCluster(hosts, program=released)
    site = Site(cluster, tmp_path)
    database = list_starts(hosts, "db")
    leader = find_leader(cluster)
    first, second = (host for host in hosts if host is not leader)

    def restart(host: Host, release: str, program: str | None = None) -> None:
        before = list_starts(hosts)
        cluster.upgrade(host, program)
        site.wait_until_serving(release)
        assert list_starts(hosts) == before

    with clients(hosts) as told:
        # A new command and a new server pass a deployment to an old leader.
        restart(first, "first")
        assert find_leader(cluster) is leader
        site.deploy("second", first)
        site.wait_until_serving("second")

        # An old command and an old server pass a rollback to a new leader.
        restart(second, "second")
        while find_leader(cluster) is leader:
            restart(leader, "second", released)
        site.run(leader, "stack", "rollback", NAME, "--wait", program=released)
        site.wait_until_serving("first")

        restart(leader, "first")
        site.deploy("third", leader)
        site.wait_until_serving("third")
    assert told.errors == [] and len(told.answers) == len(hosts)
    assert list_starts(hosts, "db") == database
    cluster.wait_until_well()


@pytest.mark.parametrize("with_reboot", [False, True], ids=["running", "rebooted"])
def test_stopped_hosts_of_0_6_start_with_everything_and_accept_a_deployment(
    new_hosts: list[Host], tmp_path: Path, with_reboot: bool
) -> None:
    hosts, released = new_hosts, released_command(VERSION_0_6, tmp_path)
    cluster = SharedCluster(hosts, program=released)
    site = Site(cluster, tmp_path)
    site.deploy("second", hosts[0], released)
    site.wait_until_serving("second")
    token = site.run(hosts[0], "token", "create", "viewer", "--read", program=released).strip()
    known, starts, connectors = site.describe(hosts[0]), list_starts(hosts), list_helpers(hosts, "connector")
    assert len(starts) == 4 and len(connectors) == 3 and known["volumes"] and list_programs_of(released)

    cluster.upgrade_all_at_once(with_reboot=with_reboot)

    until(lambda: not list_programs_of(released), PATIENCE_S)
    until(lambda: not connectors & list_helpers(hosts, "connector"), PATIENCE_S)
    site.wait_until_serving("second")
    cluster.wait_until_well()
    assert with_reboot or list_starts(hosts) == starts
    for host in hosts:
        assert site.describe(host) == known
        assert NAME in site.run(host, "stack", "list", token=token)

    site.run(hosts[1], "stack", "rollback", NAME, "--wait")
    site.wait_until_serving("first")
    site.deploy("third", hosts[2])
    site.wait_until_serving("third")


def test_replicas_from_before_shared_networks_keep_running_and_join_them_at_a_restart(
    new_hosts: list[Host], tmp_path: Path
) -> None:
    hosts, released = new_hosts, released_command(WITHOUT_SHARED_NETWORKS, tmp_path)
    # That version ignores PUBLISH_HOST, so the upgrade would also move the ports to other addresses.
    cluster = SharedCluster(hosts, program=released, PUBLISH_HOST="")
    cluster.ask(hosts[0], "PUT", f"stacks/{NAME}", describe_stack("first"))
    until(lambda: len(list_starts(hosts)) == 4 and all(map(read_port, hosts)), PATIENCE_S)
    before = list_starts(hosts)

    cluster.upgrade_all_at_once()

    until(lambda: not list_programs_of(released), PATIENCE_S)
    until(lambda: all(map(read_port, hosts)), PATIENCE_S)
    assert list_starts(hosts) == before
    assert None in ask_replicas(hosts, "db")
    with clients(hosts) as told:
        for service in ("db", "web"):
            cluster.ask(hosts[0], "POST", f"services/{NAME}_{service}/restart", {})
        until(lambda: ask_replicas(hosts, "db") == ["nothing"] * 3, PATIENCE_S)
        until(lambda: not before & list_starts(hosts), PATIENCE_S)
    assert told.errors == []
