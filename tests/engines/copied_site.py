"""An application with copies on three hosts: its customers, its operator's commands, and the faults of its hosts."""

import json
import os
import subprocess
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from datetime import datetime
from itertools import pairwise
from pathlib import Path
from threading import Event, Thread
from typing import Any, NamedTuple

from host_disks import Disk
from inside_replicas import RAFTYARD
from month.images import MONTH, run_docker
from month.visitors import request
from shared_cluster import MTU, PATIENCE_S, Lab, SharedCluster
from waiting import until

from benchmarks._hosts import Host, share_processors
from raftyard.actors.copies.leases import LOST_MS, STOP_MS

COPIES = {"x-raftyard": {"copies": 2}}
MAX_LOST_S, MAX_OUTAGE_S = 15.0, 45.0
ORDERS = "/orders.php"
NOBODY = "02:00:00:00:00:01"


class DiskCluster(SharedCluster):
    """Each host keeps the data of Docker and Raftyard on a disk of its own."""

    def __init__(self, lab: Lab, images: list[str], folder: Path, program: str | None = None) -> None:
        hosts, archive = lab.new_hosts(), folder / "images.tar"
        run_docker("save", "--output", archive, *images)
        self.backups = folder / "backups"
        self.backups.mkdir()

        def install(host: Host) -> Disk:
            host.end()
            (host.folder / "data-8000").mkdir(mode=0o700)
            disk = Disk(host, {"docker": "docker"}, "6G")
            host.restart(disk.mount)
            host.run(*MTU)
            host.docker("load", "--input", str(archive))
            subprocess.run(host.inside("sync", "--file-system", str(host.folder / "docker")), check=True)
            return disk

        with ThreadPoolExecutor() as threads:
            self.disks = dict(zip(hosts, threads.map(install, hosts), strict=True))
        self.absent: Host | None = None
        self._programs = dict.fromkeys(hosts, program)
        self._system_state = folder / "system-state"
        self._system_state.write_text("running")
        as_in_unit = {"INVOCATION_ID": "1", "RAFTYARD_SYSTEM_STATE": str(self._system_state)}
        super().__init__(hosts, ALLOW_MOUNTS=str(self.backups), **as_in_unit)

    @property
    def present(self) -> list[Host]:
        return [host for host in self.hosts if host is not self.absent]

    @contextmanager
    def without_power(self, host: Host) -> Iterator[None]:
        """It loses what was not synced, and its connections end without a packet."""
        host.run("ip", "link", "set", "lan", "down")
        self.disks[host].lose_page_cache()
        host.end()
        self.absent = host
        try:
            yield
        finally:
            host.restart(self.disks[host].mount)
            host.run(*MTU)
            self.serve(host, "serve")
            until(lambda: self.is_complete(host), PATIENCE_S)
            self.absent = None

    @contextmanager
    def partitioned(self, host: Host) -> Iterator[None]:
        """Packets between it and the other hosts vanish. Customers still reach all of them."""
        self.absent = host
        links = [link for other in self.present for link in ((host, other), (other, host))]
        for near, far in links:
            near.run("ip", "neighbour", "replace", far.address, "dev", "lan", "lladdr", NOBODY)
        try:
            yield
        finally:
            for near, far in links:
                near.run("ip", "neighbour", "delete", far.address, "dev", "lan")
            until(lambda: self.is_complete(host), PATIENCE_S)
            self.absent = None

    @contextmanager
    def partitioned_without_server(self, host: Host, *, is_frozen: bool = False) -> Iterator[None]:
        """Its server is killed or frozen first, which must stop nothing."""

        def send_signal(name: str) -> None:
            subprocess.run(host.inside("sh", "-c", f"kill -{name} $(cat {host.folder}/data-8000/lock)"), check=True)

        containers = host.docker("ps", "--quiet")
        send_signal("STOP" if is_frozen else "KILL")
        time.sleep((STOP_MS + LOST_MS) / 1_000)
        assert host.docker("ps", "--quiet") == containers
        with self.partitioned(host):
            try:
                yield
            finally:
                if is_frozen:
                    send_signal("CONT")
                else:
                    self.serve(host, "serve")

    @contextmanager
    def shut_down(self, host: Host) -> Iterator[None]:
        """As with systemd, its server knows of the shutdown, and stops before everything else."""
        self._system_state.write_text("stopping")
        self.stop(host)
        self._system_state.write_text("running")
        with self.rebooting(host):
            yield

    def upgrade(self, host: Host, program: str | None = None) -> None:
        """Later restarts of this host keep the version."""
        self._programs[host] = program
        super().upgrade(host, program)

    def upgrade_all_at_once(self, *, with_reboot: bool = False) -> None:
        assert not with_reboot, "the disks would not be mounted"
        self._programs = dict.fromkeys(self.hosts)
        super().upgrade_all_at_once()

    def serve(self, host: Host, *words: str) -> None:
        self.program = self._programs[host]
        super().serve(host, *words)


class Order(NamedTuple):
    key: str
    host: Host
    sent_s: float
    answered_s: float
    status: str
    answer: str


class Customers:
    """In each round, one orders through every host, whether or not the earlier ones have been served."""

    def __init__(self, hosts: list[Host], domain: str, round_s: float) -> None:
        self._hosts, self._domain, self._round_s = hosts, domain, round_s
        self._orders: list[Future[Order]] = []
        self._ended, self._threads = Event(), ThreadPoolExecutor(200)
        self._thread = Thread(target=self._arrive)
        self._thread.start()

    def close(self) -> None:
        self._ended.set()
        self._thread.join()
        self._threads.shutdown()

    def list_acknowledged(self) -> list[Order]:
        answered = [order.result() for order in self._orders if order.done()]
        return sorted([order for order in answered if order.status == "200"], key=lambda order: order.answered_s)

    def count_failures(self, without: Host | None = None) -> Counter[str]:
        """Wait for the orders so far. `without` is a host that could not answer."""
        failed = [order for order in map(Future.result, list(self._orders)) if order.status != "200"]
        return Counter(f"{order.status} at {order.host.address}" for order in failed if order.host is not without)

    def wait_until_served(self, hosts: list[Host]) -> None:
        now_s = time.time()
        until(lambda: {one.host for one in self.list_acknowledged() if one.sent_s > now_s} >= set(hosts), PATIENCE_S)

    def _arrive(self) -> None:
        while not self._ended.wait(self._round_s):
            self._orders += [self._threads.submit(self._order, host) for host in self._hosts]

    def _order(self, host: Host) -> Order:
        key, sent_s = os.urandom(8).hex(), time.time()
        response = request(host.address, self._domain, ORDERS, f"key={key}")
        return Order(key, host, sent_s, time.time(), *response)


class CopiedSite:
    """The blog or the kiosk. Commands and their output are printed."""

    def __init__(self, cluster: DiskCluster, stack: str, round_s: float) -> None:
        self.cluster, self.stack, self._round_s = cluster, stack, round_s
        self.domain, self.volume = f"{stack}.example.com", f"{stack}_db"
        self.hosts = {
            node["id"]: host
            for node in self.ask("stats")["nodes"]
            for host in cluster.hosts
            if node["address"].startswith(f"{host.address}:")
        }
        self.nodes = {host: node for node, host in self.hosts.items()}
        self.stored: set[str] = set()
        """The orders at the last check."""

    def ask(self, path: str) -> Any:
        return self.cluster.ask(self.cluster.present[0], "GET", path)

    def run(self, *words: str, may_fail: bool = False) -> str:
        server = {"RAFTYARD_API": f"http://{self.cluster.present[0].address}:8000", "TOKEN": "benchmark"}
        print(time.strftime("%T"), "$ raftyard", *words, flush=True)
        command = [self.cluster.program or RAFTYARD, *words]
        ran = subprocess.run(command, env=os.environ | server, input="", capture_output=True, text=True, check=False)
        print(ran.stdout + ran.stderr, end="", flush=True)
        assert may_fail or ran.returncode == 0
        return ran.stdout + ran.stderr

    def deploy(self, additions: dict[str, Any]) -> None:
        override = self.cluster.backups.with_name(f"{self.stack}.json")
        override.write_text(json.dumps({"services": {}} | additions))
        files = "-f", str(MONTH / self.stack / "compose.yaml"), "-f", str(override)
        self.run("stack", "deploy", *files, self.stack, "--yes", "--wait")
        share_processors(3)

    def show_status(self) -> str:
        return self.run("status", may_fail=True) + self.run("volume", "list")

    def wait_for(self, condition: Callable[[], Any]) -> Any:
        try:
            return until(condition, PATIENCE_S)
        except AssertionError:
            self.show_status()
            raise

    def has_problem(self, kind: str) -> bool:
        return any(problem["kind"] == kind for problem in self.ask("health")["problems"])

    def find_source(self) -> Host:
        [address] = self.ask(f"volumes/{self.volume}")["nodes"]
        return next(host for host in self.cluster.hosts if address.startswith(f"{host.address}:"))

    def wait_for_heir(self) -> Host:
        """Wait until the only copy is ready to take over, and has everything that was written before this call."""
        began_s = time.time()

        def find_heir() -> Host | None:
            max_age_s = time.time() - began_s
            match self.ask(f"volumes/{self.volume}").get("pool"):
                case {"copies": [copy]} if copy["takes_over"] and copy["age_s"] < max_age_s:
                    return self.hosts[copy["node"]]
            return None

        return self.wait_for(find_heir)

    def is_protected(self) -> bool:
        return any(copy["takes_over"] for copy in self.ask(f"volumes/{self.volume}")["pool"]["copies"])

    def wait_until_well(self) -> None:
        self.wait_for(lambda: self.ask("health")["level"] == "ok")

    def list_containers(self, host: Host) -> list[str]:
        return host.docker("ps", "--quiet", "--filter", f"label=raftyard.stack={self.stack}").split()

    def list_kept_volumes(self) -> list[str]:
        names = [volume["name"] for volume in self.ask("volumes")["results"]]
        return [name for name in names if name.startswith(f"{self.stack}_") and ".replaced-" in name]

    def remove_kept_volumes(self) -> None:
        for name in self.list_kept_volumes():
            self.run("volume", "remove", name, "--accept-loss")

    def list_kept_files(self, host: Host, volume: str, folder: str = "") -> set[str]:
        """List a folder of the data that a takeover has replaced."""
        [name] = self.wait_for(lambda: host.docker("volume", "ls", "-qf", f"name={volume}.replaced-").split())
        options = "--rm", "--network=none", f"--volume={name}:/kept:ro"
        return set(host.docker("run", *options, "busybox:1", "ls", f"/kept/{folder}").split())

    @contextmanager
    def visited(self) -> Iterator[Customers]:
        customers = Customers(self.cluster.hosts, self.domain, self._round_s)
        try:
            customers.wait_until_served(self.cluster.hosts)
            yield customers
        finally:
            customers.close()

    def read_orders(self) -> set[str]:
        """Let the application check its data, and return the keys of its orders."""

        def fetch_report() -> Any:
            status, body = request(self.cluster.present[0].address, self.domain, ORDERS)
            return status == "200" and json.loads(body)

        report = self.wait_for(fetch_report)
        assert not report["damage"], report["damage"]
        return set(report["keys"])

    def find_lost_orders(self, customers: Customers) -> list[Order]:
        """Return the acknowledged orders that are missing. Those of the previous check have to be there."""
        acknowledged, before = customers.list_acknowledged(), self.stored
        self.stored = self.read_orders()
        assert not before - self.stored
        return [order for order in acknowledged if order.key not in self.stored]


@contextmanager
def losing_nothing(site: CopiedSite, event: str) -> Iterator[Customers]:
    with site.visited() as customers:
        yield customers
        customers.wait_until_served(site.cluster.hosts)
    print(f"{event}: longest pause {measure_outage_s(customers, [site.find_source()]):.1f} s")
    assert not site.find_lost_orders(customers)


@contextmanager
def undisturbed(site: CopiedSite, event: str, without: Host | None = None) -> Iterator[None]:
    """The same containers answer every request, and the copy catches up afterwards."""
    source = site.find_source()
    containers = site.list_containers(source)
    with losing_nothing(site, event) as customers:
        yield
        site.wait_for_heir()
    assert site.list_containers(source) == containers
    assert not customers.count_failures(without), customers.count_failures(without)


class Takeover(NamedTuple):
    """It began with a fault of `source`. `others` are the remaining hosts."""

    source: Host
    others: list[Host]
    began_s: float
    started_s: float
    """When the first replica started on the next host."""


def cause_takeover(
    site: CopiedSite, customers: Customers, fault: Callable[[Host], AbstractContextManager[None]]
) -> Takeover:
    """Keep up a fault of the source until another host serves the customers."""
    source, began_s = site.find_source(), time.time()
    with fault(source):
        site.wait_for(lambda: site.find_source() is not source)
        others, heir = site.cluster.present, site.find_source()
        customers.wait_until_served(others)
        starts = heir.docker("inspect", "--format", "{{.State.StartedAt}}", *site.list_containers(heir)).split()
    return Takeover(source, others, began_s, min(map(datetime.fromisoformat, starts)).timestamp())


def measure_gap_s(kiosk: CopiedSite, customers: Customers, takeover: Takeover, until_s: float = float("inf")) -> float:
    """Return the time from the old source's last acknowledgement to the start on the next host. The kiosk answers
    with the name of its node."""
    own = [order for order in customers.list_acknowledged() if order.answer == kiosk.nodes[takeover.source]]
    return takeover.started_s - max(order.answered_s for order in own if order.answered_s < until_s)


def measure_outage_s(customers: Customers, hosts: list[Host]) -> float:
    """Return the longest time between two acknowledgements through the same one of these hosts."""
    orders = customers.list_acknowledged()
    times_s = [[order.answered_s for order in orders if order.host is host] for host in hosts]
    return max(end_s - start_s for times in times_s for start_s, end_s in pairwise(times))


def measure_loss_s(lost: list[Order]) -> float:
    return lost[-1].answered_s - lost[0].answered_s if lost else 0.0


def count_received_mib(host: Host) -> float:
    """Count all traffic to a host since it was turned on."""
    counters = Path(f"/proc/{host.pid}/net/dev").read_text().partition(" lan:")[2]
    return int(counters.split()[0]) / 2**20
