"""The cluster on three hosts that tests share: its faults, and the way back to an empty cluster."""

import os
import subprocess
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any
from urllib.parse import quote

from waiting import until
from yard_process import ROOT

from benchmarks._host_cluster import HostCluster
from benchmarks._hosts import Host, three_hosts

PATIENCE_S = 120.0
LOG_LINES = 60
CONTAINER = "{{.Names}}: {{.Status}}"
MTU = ("ip", "link", "set", "lan", "mtu", "1400")
"""Packets are smaller, as in a tunnel of a provider."""


class SharedCluster(HostCluster):
    """Each host has a Docker engine of its own, with images of databases."""

    # -- faults

    @contextmanager
    def cut_off(self, host: Host) -> Iterator[None]:
        host.run("ip", "link", "set", "lan", "down")
        try:
            yield
        finally:
            host.run("ip", "link", "set", "lan", "up")

    @contextmanager
    def without_servers(self) -> Iterator[None]:
        """All are killed, and everything else keeps running."""
        for host in self.hosts:
            self.kill(host)
        try:
            yield
        finally:
            for host in self.hosts:
                self.serve(host, "serve")

    @contextmanager
    def rebooting(self, host: Host) -> Iterator[None]:
        """Its programs are asked to end first."""
        host.shut_down()
        with self.without_power(host):
            yield

    @contextmanager
    def without_power(self, host: Host) -> Iterator[None]:
        host.end()
        try:
            yield
        finally:
            host.restart()
            host.run(*MTU)
            self.serve(host, "serve")

    @contextmanager
    def firewall_rule(self, host: Host, command: str) -> Iterator[None]:
        """With the rule that `iptables -I CHAIN [POSITION] …` inserts."""
        program, _, chain, *rule = command.split()
        host.run(*command.split())
        try:
            yield
        finally:
            host.run(program, "-D", chain, *rule[rule[0].isdigit() :])

    # -- upgrades

    def upgrade(self, host: Host, program: str | None = None) -> None:
        """Restart its server with another version, by default this one."""
        self.stop(host)
        self.program = program
        self.serve(host, "serve")
        until(lambda: all(map(self.is_complete, self.hosts)), PATIENCE_S)

    def upgrade_all_at_once(self, *, with_reboot: bool = False) -> None:
        """Stop all servers, and then start this version everywhere, as releases before the previous one require."""
        with ThreadPoolExecutor() as threads:  # A server that runs longer could replace the replicas of the others.
            list(threads.map(self.stop, self.hosts))
        self.program = None
        for host in self.hosts:
            if with_reboot:
                host.restart()
                host.run(*MTU)
            self.serve(host, "serve")
        until(lambda: all(map(self.is_complete, self.hosts)), PATIENCE_S)

    # -- between tests

    def problems(self, host: Host | None = None) -> list[dict[str, Any]]:
        """As this host sees them, or the first one. Tests back up volumes without the cluster."""
        problems = self.ask(host or self.hosts[0], "GET", "health")["problems"]
        return [problem for problem in problems if problem["kind"] != "no-cluster-backup"]

    def reset(self) -> None:
        """Activate all nodes, remove everything that runs and its data, and wait until all hosts say that all is
        well."""
        first = self.hosts[0]
        until(lambda: all(self.is_complete(host) for host in self.hosts), PATIENCE_S)
        for kind in ("stacks", "services"):
            for one in self.ask(first, "GET", kind)["results"]:
                self.ask(first, "DELETE", f"{kind}/{one['name']}")
        for node in self.ask(first, "GET", "nodes")["results"]:
            self.ask(first, "PATCH", f"nodes/{node['id']}", {"availability": "active"})
        replicas = ("ps", "--all", "--quiet", "--filter", "label=raftyard.service")
        until(lambda: not any(host.docker(*replicas) for host in self.hosts), PATIENCE_S)
        for volume in self.ask(first, "GET", "volumes")["results"]:
            name = quote(volume["name"], safe="")  # That of a directory is its path.
            for copy in volume["copies"]:
                self.ask(first, "DELETE", f"volumes/{name}/nodes/{copy['nodes'][0]}?accept_loss=true")
        self.wait_until_well()

    def wait_until_well(self) -> None:
        """Wait until all hosts say that all is well."""
        try:
            until(lambda: not any(self.problems(host) for host in self.hosts), PATIENCE_S)
        except AssertionError:
            raise AssertionError(f"not well again: {[self.problems(host) for host in self.hosts]}") from None


class Lab:
    """Starts the shared cluster when a test needs it. Only one set of hosts can exist at a time."""

    def __init__(self) -> None:
        self._stack = ExitStack()
        self._cluster: SharedCluster | None = None
        docker = os.environ["RAFTYARD_TEST_DOCKER"]
        subprocess.run([ROOT / ".ci" / "engines", "import", docker, "postgres"], check=True)

    def cluster(self) -> SharedCluster:
        if self._cluster is None:
            hosts = self.new_hosts("postgres:15", "redis:7", "traefik/whoami")
            try:
                self._cluster = SharedCluster(hosts)
            except Exception:
                print_logs(hosts)
                raise
        return self._cluster

    def new_hosts(self, *images: str, stores: tuple[str, ...] = ()) -> list[Host]:
        """Without servers. They replace the hosts that exist."""
        self.close()
        hosts = self._stack.enter_context(three_hosts(*images, stores=stores))
        for host in hosts:
            host.run(*MTU)
        return hosts

    def close(self) -> None:
        self._cluster = None
        self._stack.close()


def list_programs_of(command: str) -> list[str]:
    """List the processes on all hosts that run code of this `released_command`, such as proxies and fences."""
    source = Path(command).with_name("released")
    listed = subprocess.run(
        ["pgrep", "--list-full", "--full", f"{source}/"], capture_output=True, text=True, check=False
    )
    return listed.stdout.splitlines()


def list_helpers(hosts: list[Host], name: str) -> set[str]:
    """List the running containers of a helper program, such as `connector`."""
    return {id for host in hosts for id in host.docker("ps", "--quiet", "--filter", f"name=raftyard-{name}").split()}


def print_logs(hosts: list[Host]) -> None:
    """The last lines of the servers, engines and connectors, and the states of all containers. pytest shows them with
    the test that has failed."""
    for host in hosts:
        for log in sorted(host.folder.glob("*.log")):
            lines = log.read_text(errors="replace").splitlines()
            print(f"--- {host.address}, {log.name}", *lines[-LOG_LINES:], sep="\n")
        with suppress(subprocess.CalledProcessError):  # The host has no power.
            print(f"--- {host.address}, containers", host.docker("ps", "--all", "--format", CONTAINER), sep="\n")
            for connector in host.docker("ps", "--quiet", "--filter", "name=raftyard-connector").split():
                print(f"--- {host.address}, connector", flush=True)
                host.docker("logs", "--timestamps", "--tail", "10", connector)  # It writes to standard error.
