"""Measures how long three hosts need to start containers, and to replace those of a lost host, beside Docker Swarm.

Each host has its own network, processes and Docker engine on this machine. The time ends when the engines run as many
containers as the service has replicas. To lose the host of the leader, all of its processes are killed. Both have their
default settings, and run on fresh hosts each time. Requires `.ci/engines run`.
"""

import os
import time
from typing import Any

from . import Options, UsageError, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import IMAGE, Host, three_hosts
from ._server import SLEEP, until


class Raftyard:
    """A cluster on all hosts."""

    def __init__(self, hosts: list[Host]) -> None:
        self._hosts = hosts
        self._cluster = HostCluster(hosts)

    def create(self, replicas: int) -> None:
        """A service of so many containers."""
        spec = {"image": IMAGE, "command": SLEEP, "stop_signal": "SIGKILL", "replicas": replicas}
        self._cluster.ask(self._hosts[0], "PUT", "services/many", spec)

    def leader(self) -> Host:
        """The host of the leader."""
        address = self._cluster.ask(self._hosts[0], "GET", "stats")["leader"].partition(":")[0]
        return next(host for host in self._hosts if host.address == address)


class Swarm:
    """The same with Docker Swarm. `options` are those of `docker swarm init`."""

    def __init__(self, hosts: list[Host], *options: str) -> None:
        """All hosts are managers."""
        self._hosts = hosts
        first, *others = hosts
        first.docker("swarm", "init", "--advertise-addr", first.address, *options)
        token = first.docker("swarm", "join-token", "--quiet", "manager")
        for host in others:
            words = ("--advertise-addr", host.address, "--token", token, f"{first.address}:2377")
            host.docker("swarm", "join", *words)

    def create(self, replicas: int) -> None:
        """The same service."""
        words = ("--detach", "--no-resolve-image", "--stop-signal", "KILL", "--replicas", str(replicas))
        self._hosts[0].docker("service", "create", *words, "--name", "many", IMAGE, *SLEEP)

    def leader(self) -> Host:
        """The host of the leader."""
        leads = "{{.ManagerStatus.Leader}}"
        return next(host for host in self._hosts if host.docker("node", "inspect", "self", "--format", leads) == "true")


def one_run(kind: type[Raftyard | Swarm], replicas: int) -> tuple[float, float]:
    """The time until the replicas of a new service run, and the time until all run again without the leader's host."""

    def all_run() -> bool:
        return sum(host.running() for host in hosts) == replicas

    with three_hosts() as hosts:
        cluster = kind(hosts)
        begin = time.monotonic()
        cluster.create(replicas)
        until(all_run)
        started_s = time.monotonic() - begin
        lost = cluster.leader()
        talk(f"hosts: the leader's host runs {lost.running()} of {replicas} containers")
        hosts.remove(lost)
        begin = time.monotonic()
        lost.end()
        until(all_run)
        return started_s, time.monotonic() - begin


def run(options: Options) -> dict[str, Any]:
    """`--runs 3 --replicas 100`: Raftyard and Docker Swarm in turn."""
    runs, replicas = number(options, "runs", 3), number(options, "replicas", 100)
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks hosts")
    kinds: dict[str, type[Raftyard | Swarm]] = {"raftyard": Raftyard, "swarm": Swarm}
    taken: dict[str, list[tuple[float, float]]] = {kind: [] for kind in kinds}
    for turn in range(runs):
        for kind, start in kinds.items():
            taken[kind].append(one_run(start, replicas))
            started_s, replaced_s = taken[kind][-1]
            talk(f"hosts: run {turn + 1} of {runs}, {kind}: {started_s:.1f} s, {replaced_s:.1f} s after the loss")
    return {"runs": runs, "replicas": replicas} | {
        f"{kind}_{key}": sample(times[which] for times in taken[kind])
        for kind in kinds
        for which, key in enumerate(("start_s", "lost_host_s"))
    }
