"""Breaks one part of one host in one way, as a context manager whose end is the repair."""

import socket
import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from functools import partial
from threading import Thread

from shared_cluster import PATIENCE_S
from waiting import until

from benchmarks._hosts import Host

from .events import Shop, release

DATA = "data-8000"
PROGRAMS = ("proxy", "haproxy", "connector")
DNS_SERVER = "10.0.0.254"
"""The address of the tests in the network of the hosts."""


def shell(host: Host, script: str, *, check: bool = True) -> str:
    """Run a script in the directory of a host, where it only sees that host's processes."""
    command = host.inside("sh", "-c", f"cd {host.folder} && {script}")
    return subprocess.run(command, check=check, stdout=subprocess.PIPE, text=True).stdout.strip()


def prepare_host(host: Host) -> None:
    """Give a host a small disk for Raftyard's data, and the DNS server of the tests."""
    shell(host, f"mkdir {DATA} && mount -t tmpfs -o size=300m,mode=700 disk {DATA}")
    shell(host, f"echo nameserver {DNS_SERVER} >resolv.conf && mount --bind resolv.conf /etc/resolv.conf")


@contextmanager
def dns_server() -> Iterator[None]:
    """It answers that no name exists."""

    def answer() -> None:
        while len((request := server.recvfrom(512))[0]) >= 12:
            query, client = request
            server.sendto(query[:2] + b"\x81\x83" + query[4:], client)

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind((DNS_SERVER, 53))
        thread = Thread(target=answer, daemon=True)
        thread.start()
        try:
            yield
        finally:
            server.sendto(b"end", (DNS_SERVER, 53))
            thread.join()


def processes_of(host: Host, part: str) -> str:
    """The IDs of a part's processes on this host."""
    if part == "connector":
        running = host.docker("ps", "--quiet", "--filter", "name=raftyard-connector").split()
        return host.docker("inspect", "--format", "{{.State.Pid}}", *running) if running else ""
    finds = {"engine": "cat docker.pid", "haproxy": "pgrep -x haproxy", "proxy": "pgrep -f 'python.*[ /]prox[y]'"}
    return " ".join(shell(host, finds[part], check=False).split())


@contextmanager
def ended_program(part: str, shop: Shop, host: Host, signal: str = "KILL") -> Iterator[None]:
    """Raftyard replaces the programs that it has started, so there is nothing to repair."""
    before = processes_of(host, part)
    shell(host, f"kill -{signal} {before}")
    until(lambda: (now := processes_of(host, part)) and not {*now.split()} & {*before.split()}, PATIENCE_S)
    yield


@contextmanager
def slow_program(part: str, shop: Shop, host: Host) -> Iterator[None]:
    """For 16 s, it only runs a tenth of the time."""
    ids = processes_of(host, part)
    shell(host, f"for _ in $(seq 8); do kill -STOP {ids}; sleep 1.8; kill -CONT {ids}; sleep 0.2; done", check=False)
    yield


@contextmanager
def stopped_engine(shop: Shop, host: Host) -> Iterator[None]:
    """Its containers end, too. It stays away until other hosts run their successors."""
    shell(host, f"kill {processes_of(host, 'engine')}")
    yield
    others = [other for other in shop.cluster.hosts if other is not host]
    web = ("ps", "--quiet", "--filter", "label=raftyard.service=shop_web")
    until(lambda: sum(len(other.docker(*web).split()) for other in others) >= 3)
    until(lambda: not (host.folder / "docker.pid").exists())
    host.start_engine()


@contextmanager
def frozen_engine(shop: Shop, host: Host) -> Iterator[None]:
    before = shop.containers()
    shell(host, "kill -STOP $(cat docker.pid)")
    try:
        yield
    finally:
        shell(host, "kill -CONT $(cat docker.pid)")
    assert before <= shop.containers(), "replicas that still answered were replaced"


@contextmanager
def release_on_frozen_engine(shop: Shop, host: Host) -> Iterator[None]:
    """The release and then a drain have to succeed before the repair."""
    shell(host, "kill -STOP $(cat docker.pid)")
    try:
        yield
        release(shop)
        shop.raftyard("node", "drain", shop.node(host), "--wait")
        shop.raftyard("node", "activate", shop.node(host))
    finally:
        shell(host, "kill -CONT $(cat docker.pid)")


@contextmanager
def full_disk(shop: Shop, host: Host) -> Iterator[None]:
    shell(host, f"cat /dev/zero >{DATA}/filler 2>/dev/null", check=False)
    yield
    shell(host, f"rm {DATA}/filler")


@contextmanager
def silent_dns(target: str, shop: Shop, host: Host) -> Iterator[None]:
    """A replica asks for a name outside of the cluster meanwhile."""
    web = host.docker("ps", "--quiet", "--filter", "label=raftyard.service=shop_web").split()[0]
    with (
        shop.cluster.firewall_rule(host, f"iptables -I FORWARD -d {DNS_SERVER} -p udp -j {target}"),
        shop.cluster.firewall_rule(host, f"iptables -I OUTPUT -d {DNS_SERVER} -p udp -j {target}"),
    ):
        host.docker("exec", "--detach", web, "python3", "-c", "import socket; socket.gethostbyname('outside.test')")
        yield


def broken_path(shop: Shop, host: Host) -> AbstractContextManager[None]:
    """To the host of the database, while the third host leads."""
    (database,) = shop.hosts_of("db")
    third = next(other for other in shop.cluster.hosts if other not in (host, database))
    shop.cluster.ask(third, "POST", "transfer", {"target": shop.node(third)})
    return _dropping(host, database)


@contextmanager
def _dropping(host: Host, other: Host) -> Iterator[None]:
    rule = ("PREROUTING", "-s", other.address, "-j", "DROP")
    host.run("iptables", "-t", "raw", "-I", *rule)
    try:
        yield
    finally:
        host.run("iptables", "-t", "raw", "-D", *rule)


@dataclass(frozen=True)
class Fault:
    happen: Callable[[Shop, Host], AbstractContextManager[None]]
    kind: str = ""
    """The problem that has to name the host. Empty if the fault passes, or Raftyard repairs it at once."""
    passes: bool = False


FAULTS = {
    "engine frozen": Fault(frozen_engine, "engine-away"),
    "disk full": Fault(full_disk, "disk-"),
    "resolver gone": Fault(partial(silent_dns, "REJECT"), "dns-silent"),
    **{f"{part} gone": Fault(partial(ended_program, part)) for part in PROGRAMS},
    **{f"{part} frozen": Fault(partial(ended_program, part, signal="STOP")) for part in PROGRAMS},
    **{f"{part} slow": Fault(partial(slow_program, part), passes=True) for part in ("engine", *PROGRAMS)},
    "path gone": Fault(broken_path, "hosts-divided"),
    "resolver frozen": Fault(partial(silent_dns, "DROP"), "dns-silent"),
    "engine gone": Fault(stopped_engine, "engine-away"),
    "engine frozen during a release": Fault(release_on_frozen_engine, "engine-away"),
}
