"""Measures networks between containers on different hosts, beside Docker Swarm's overlay and WireGuard alone.

Two clusters of Raftyard and one of Swarm run on the same three hosts, each with its own Docker engine on this machine.
One TCP connection at a time sends as much as possible, in turn. Then a service moves to another host, and the time ends
when the replicas of another service there and on the third host get its answer by name. Requires `.ci/engines run`.
"""

import math
import os
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from datetime import datetime
from functools import partial
from pathlib import Path
from random import Random
from statistics import fmean, pstdev
from typing import Any

from . import Options, UsageError, number, sample, talk
from ._host_cluster import HostCluster
from ._hosts import IMAGE, Host, three_hosts
from ._server import SLEEP, until
from .hosts import Swarm

TRAFFIC = str(Path(__file__).with_name("_traffic.py"))
WIREGUARD_PORT = 7900
FILTERS = "net.bridge.bridge-nf-call-iptables"
SERVES_ITS_NAME = ["sh", "-c", "hostname >/tmp/index.html; exec httpd -f -p 5432 -h /tmp"]

Place = tuple[Host, str]
"""A container on a host, or the host itself if it is empty."""


def stack() -> dict[str, Any]:
    """`web` on all hosts, and `db` on one."""
    usual = {"image": IMAGE, "stop_signal": "SIGKILL"}
    web = usual | {"command": SLEEP, "deploy": {"mode": "global"}}
    return {"services": {"web": web, "db": usual | {"command": SERVES_ITS_NAME}}}


@contextmanager
def traffic(place: Place, *words: str) -> Iterator[subprocess.Popen[str]]:
    """See _traffic.py."""
    host, container = place
    command = [sys.executable, TRAFFIC, *words]
    if container:
        pid = host.docker("inspect", "--format", "{{.State.Pid}}", container)
        command = ["nsenter", "--target", pid, "--net", *command]
    # It ends with the process that entered the host.
    command = host.inside("setpriv", "--pdeathsig", "KILL", *command)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as program:
        try:
            yield program
        finally:
            program.kill()


def meter(stack: ExitStack, receiver: Place, address: str, sender: Place, time_s: float) -> Callable[[], float]:
    """A function that measures one connection, in Gbit/s."""
    speeds = stack.enter_context(traffic(receiver, "receive", address)).stdout
    requests = stack.enter_context(traffic(sender, "send", address, str(time_s))).stdin

    def measure() -> float:
        assert speeds is not None
        print(file=requests, flush=True)
        return float(speeds.readline())

    return measure


def unfiltered(hosts: list[Host], measure: Callable[[], float]) -> float:
    """The result while the bridges of the hosts pass no packets to iptables, which is the default from Docker 27.3 on,
    unless the kernel has br_netfilter built in."""
    for host in hosts:
        host.run("sysctl", "--quiet", "--ignore", f"{FILTERS}=0")
    try:
        return measure()
    finally:
        for host in hosts:
            host.run("sysctl", "--quiet", "--ignore", f"{FILTERS}=1")


def replica(host: Host, label: str) -> str:
    """The container with this label, or nothing."""
    return host.docker("ps", "--quiet", "--filter", f"label={label}").partition("\n")[0]


def place_with_address(host: Host, label: str, network: str) -> tuple[Place, str]:
    """The container with this label, once it runs, and its address in this network."""
    until(lambda: bool(replica(host, label)))
    container = replica(host, label)
    look = f'{{{{(index .NetworkSettings.Networks "{network}").IPAddress}}}}'
    return (host, container), host.docker("inspect", "--format", look, container)


def way_to_service(hosts: list[Host]) -> tuple[tuple[Place, str], Place]:
    """To the address of `db`, from `web` on another host, unencrypted."""
    db, web = "raftyard.service=unencrypted_db", "raftyard.service=unencrypted_web"
    until(lambda: any(replica(host, db) for host in hosts) and all(replica(host, web) for host in hosts))
    receiver, sender, _ = sorted(hosts, key=lambda host: not replica(host, db))
    return ((receiver, replica(receiver, db)), "db"), (sender, replica(sender, web))


def connect_with_wireguard(hosts: list[Host]) -> list[str]:
    """The addresses of the hosts in a tunnel of their own."""
    keys = [subprocess.run(["wg", "genkey"], capture_output=True, text=True, check=True).stdout for _ in hosts]
    public = [
        subprocess.run(["wg", "pubkey"], input=key, capture_output=True, text=True, check=True).stdout.strip()
        for key in keys
    ]
    for me, host in enumerate(hosts):
        link, file = f"wgb{me}", host.folder / "key"
        file.write_text(keys[me])
        try:
            host.run("ip", "link", "add", link, "type", "wireguard")
        except subprocess.CalledProcessError:
            subprocess.run(host.inside("wireguard-go", link), check=True, capture_output=True)
        host.run("wg", "set", link, "listen-port", str(WIREGUARD_PORT), "private-key", str(file))
        for other, peer in enumerate(hosts):
            if other != me:
                endpoint, allowed = f"{peer.address}:{WIREGUARD_PORT}", f"192.168.99.{other + 1}/32"
                host.run("wg", "set", link, "peer", public[other], "endpoint", endpoint, "allowed-ips", allowed)
        host.run("ip", "address", "add", f"192.168.99.{me + 1}/24", "dev", link)
        host.run("ip", "link", "set", link, "mtu", "1420", "up")
    return [f"192.168.99.{me + 1}" for me in range(len(hosts))]


def overlay_of_swarm(hosts: list[Host]) -> None:
    """A service on all hosts, in a network of Docker Swarm. Raftyard uses its usual port."""
    Swarm(hosts, "--data-path-port", "7789")
    hosts[0].docker("network", "create", "--driver", "overlay", "swarm")
    words = (
        "--detach",
        "--no-resolve-image",
        "--endpoint-mode",
        "dnsrr",
        "--network",
        "swarm",
        "--mode",
        "global",
    )
    hosts[0].docker("service", "create", *words, "--name", "many", IMAGE, *SLEEP)


def _first_answer_s(watcher: subprocess.Popen[str], page: str) -> float:
    """When it got this page."""
    assert watcher.stdout is not None
    return next(float(at) for at, *found in map(str.split, watcher.stdout) if found == [page])


def move(cluster: HostCluster) -> float:
    """Drain the host of `db`. Returns the time from the start of its successor until replicas on both other hosts get
    an answer from it by name."""
    web, label = "raftyard.service=encrypted_web", "raftyard.service=encrypted_db"
    # After an earlier move, one of them has to start again.
    until(lambda: all(replica(host, web) for host in cluster.hosts))
    before = next(host for host in cluster.hosts if replica(host, label))
    others = [host for host in cluster.hosts if host is not before]
    node = next(
        node["id"]
        for node in cluster.ask(before, "GET", "nodes")["results"]
        if node["address"].partition(":")[0] == before.address
    )
    with ExitStack() as stack:
        watchers = [stack.enter_context(traffic((host, replica(host, web)), "watch", "db", "5432")) for host in others]
        cluster.ask(before, "PATCH", f"nodes/{node}", {"availability": "drain"})
        until(lambda: any(replica(host, label) for host in others))
        after = next(host for host in others if replica(host, label))
        successor = replica(after, label)
        started = after.docker("inspect", "--format", "{{.State.StartedAt}}", successor)
        started_s = datetime.fromisoformat(f"{started[:26].rstrip('Z')}+00:00").timestamp()
        found_s = [_first_answer_s(watcher, successor) for watcher in watchers]
    cluster.ask(before, "PATCH", f"nodes/{node}", {"availability": "active"})
    return max(found_s) - started_s


def speeds(
    hosts: list[Host], ways: dict[str, tuple[tuple[Place, str], Place]], rounds: int, time_s: float
) -> dict[str, list[float]]:
    """Those of each way, from its sender to its receiver and address. The speed of the machine varies by more than the
    ways differ, so there are many short rounds, each in another order."""
    with ExitStack() as stack:
        meters = {name: meter(stack, *to, sender, time_s) for name, (to, sender) in ways.items()}
        meters["raftyard_unfiltered"] = partial(unfiltered, hosts, meters["raftyard_unencrypted"])
        taken: dict[str, list[float]] = {name: [] for name in meters}
        for turn in range(rounds):
            for name in Random(turn).sample([*meters], len(meters)):
                taken[name].append(meters[name]())
            told = ", ".join(f"{name} {values[-1]:.2f}" for name, values in taken.items())
            talk(f"networks: round {turn + 1} of {rounds}, in Gbit/s: {told}")
    return taken


def ratio(values: list[float], others: list[float]) -> dict[str, float]:
    """The geometric mean of the ratios in each round, and its standard error."""
    logarithms = [math.log(value / other) for value, other in zip(values, others, strict=True)]
    mean, error = math.exp(fmean(logarithms)), pstdev(logarithms) / math.sqrt(len(logarithms))
    return {"mean": round(mean, 3), "error": round(mean * error, 3)}


def run(options: Options) -> dict[str, Any]:
    """`--rounds 150 --milliseconds 200 --moves 5`: of each connection, and of the service."""
    rounds, milliseconds, moves = (
        number(options, "rounds", 150),
        number(options, "milliseconds", 200),
        number(options, "moves", 5),
    )
    if "RAFTYARD_ENGINES" not in os.environ:
        raise UsageError("hosts need engines: .ci/engines run .venv/bin/python -m benchmarks networks")
    with three_hosts() as hosts:
        first, second, _ = hosts
        # First, because Docker puts the firewall rules of each new network in front. Hosts of Raftyard have none of
        # Swarm's, and Swarm's packets pass none of Raftyard's.
        overlay_of_swarm(hosts)
        encrypted = HostCluster(hosts)
        plain = HostCluster(hosts, 9000, STACK_NETWORK="unencrypted", STACK_ADDRESSES="10.128.0.0/10")
        for name, cluster in {"encrypted": encrypted, "unencrypted": plain}.items():
            cluster.ask(first, "PUT", f"stacks/{name}", stack())
        containers = {
            "raftyard_encrypted": ("raftyard.service=encrypted_web", "encrypted_default"),
            "raftyard_unencrypted": ("raftyard.service=unencrypted_web", "unencrypted_default"),
            "swarm": ("com.docker.swarm.service.name=many", "swarm"),
        }
        ways = {"hosts": (((first, ""), first.address), (second, ""))}
        ways["wireguard"] = ((first, ""), connect_with_wireguard(hosts)[0]), (second, "")
        for name, (label, network) in containers.items():
            ways[name] = (
                place_with_address(first, label, network),
                place_with_address(second, label, network)[0],
            )
        ways["raftyard_service"] = way_to_service(hosts)
        taken = speeds([first, second], ways, rounds, milliseconds / 1000)
        moved_s = []
        for _ in range(moves):
            moved_s.append(move(encrypted))
            talk(f"networks: a moved service answers by name after {moved_s[-1]:.2f} s")
    return (
        {"rounds": rounds, "moves": moves, "moved_service_s": sample(moved_s)}
        | {f"{name}_gbit_per_s": sample(values) for name, values in taken.items()}
        | {
            f"{way}_of_swarm": ratio(taken[f"raftyard_{way}"], taken["swarm"])
            for way in ("unencrypted", "unfiltered", "service")
        }
    )
