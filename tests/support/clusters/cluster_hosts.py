"""One cluster on several hosts in virtual time: each has a system of its own, and messages take a millisecond."""

import random
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from msgspec.structs import replace

from raftyard.actors import Virtual
from raftyard.actors.frontdoor.nodes.admission import JoinAttempt
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.member.home import Home
from raftyard.actors.messages import HOST, cluster_actor, node_actor
from raftyard.actors.orchestrator import OrchestratorSettings, find_homes, start_orchestrator
from raftyard.actors.other_hosts.codec import decode, encode
from raftyard.actors.other_hosts.host_table import HostLost, HostTable
from raftyard.actors.other_hosts.worker_limits import refusal
from raftyard.actors.raft.config import RaftConfig
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.nodes.hosts import HostRecord
from raftyard.actors.state.specs.constraints import Machine
from raftyard.actors.state.values.commands import RULES
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.storage.simulated import DiskFaults
from raftyard.actors.storage.simulated_disk import DiskFault, SimulatedDisk
from raftyard.actors.system import Promise

STEP_S = 0.001
DISK = DiskFaults(sync_ms=0.5)
SECRET = "the secret of the tests"


class OneHost:
    """A process: what it has on its disk outlasts its system, and so does its engine, if it has one."""

    def __init__(
        self,
        number: int,
        table: HostTable,
        folder: Path | None = None,
        engine: SimulatedEngine | None = None,
        proxy: SimulatedProxy | None = None,
    ) -> None:
        self.engine = engine
        self.table = table
        self.disk = SimulatedDisk() if engine is None else engine.disk
        table.first_port = 8001 + 100 * number
        self.settings = OrchestratorSettings(
            nodes=1,
            port=8000 + 100 * number,
            disks=None if folder else DISK,
            host_disk=self.disk,
            data=folder and DataFolder(folder),
            hosts=table,
            engines={} if engine is None else {"container": engine},
            home="" if engine is None else table.me,
            proxy=proxy,
        )
        self.homes: dict[str, Home] = find_homes(self.settings)
        self.system: Virtual | None = None


class ClusterHosts:
    """Hosts by their ids; `a` founds the cluster."""

    raft = RaftConfig()
    step_s = STEP_S
    keeps_history = False
    has_firewall = False

    def __init__(
        self,
        count: int = 3,
        folder: Path | None = None,
        rules: int = RULES,
        *,
        has_engines: bool = False,
        hostnames: dict[str, str] | None = None,
    ) -> None:
        self.folder = folder
        self.has_engines = has_engines
        self.rules = rules
        self.hostnames = hostnames or {}
        self.hosts: dict[str, OneHost] = {}
        self.under_way: list[tuple[str, str, bytes]] = []
        self.lost = ""
        """Messages to actors of the cluster with this ID do not arrive on other hosts."""
        self._cut_off: set[str] = set()
        self.now_s = 0.0
        self._chance = random.Random(0)
        founder = HostTable(record("a", rules))
        founder.secret = SECRET
        self.start("a", founder)
        for name in "bcdefg"[: count - 1]:
            self.join(name)

    def __enter__(self) -> ClusterHosts:
        return self

    def __exit__(self, *error: Any) -> None:
        for host in self.hosts.values():
            if host.system is not None:
                host.system.close()

    # -- hosts

    def start(self, name: str, table: HostTable | None = None) -> None:
        """For the first time with a table, then with what is on its disk."""
        if table is not None:
            engine = SimulatedEngine(random.Random(name)) if self.has_engines else None
            folder = self.folder and self.folder / name
            self.hosts[name] = OneHost("abcdefg".index(name), table, folder, engine, self.proxy_for(name))
            settings = self.hosts[name].settings
            self.hosts[name].settings = replace(
                settings, raft=self.raft, keeps_history=self.keeps_history, has_firewall=self.has_firewall
            )
        host = self.hosts[name]
        if name in self.hostnames:
            host.settings = replace(host.settings, machine=Machine(hostname=self.hostnames[name]))
        # One seed everywhere: whatever has to differ between hosts may not come from it.
        host.system = Virtual(seed=1, raise_crashes=True)
        if host.engine is not None:
            host.system.clock_ns = host.engine._now_ns  # Its replicas are older than this process.
        host.system.elsewhere = (lambda to, message: self._send(name, to, message),)
        start_orchestrator(host.system, host.settings, host.homes)
        self.step()

    def proxy_for(self, name: str) -> SimulatedProxy | None:
        """Without one, a host publishes no ports."""
        return None

    def join(self, name: str, by: str = "a", secret: str = SECRET) -> None:
        """A host with an empty disk asks another one to let it join, and begins with a node."""
        self.start(name, self.admit(name, by, secret))
        self.until(lambda: self.hosts[name].table.has_begun)

    def admit(self, name: str, by: str = "a", secret: str = SECRET) -> HostTable:
        """What a host knows once it is admitted, before it starts."""
        own = record(name, self.rules)

        def is_admitted() -> bool:
            self.system(by).send(cluster_actor("0"), JoinAttempt(host=own, secret=secret))
            return self.hosts[by].table.hosts.find(identity(name)) is not None

        self.until(is_admitted)
        hosts = self.hosts[by].table.hosts
        return HostTable(own, hosts.without_secrets() if own.id in hosts.workers else hosts)

    def kill(self, name: str, *, wipe: bool = False, closes_connections: bool = True) -> None:
        """Nothing of it goes on, and nothing is written any more."""
        host = self.hosts[name]
        host.system = None
        for home in host.homes.values():
            for storage in home._storages.values():
                storage.lose_power(self._chance)
            home.starts += 1
        self.under_way = [item for item in self.under_way if item[0] != name]
        for other in self.hosts.values():
            if other.system is not None and closes_connections:
                other.system.send(HOST, HostLost(host=identity(name)))
        if wipe:
            del self.hosts[name]

    @contextmanager
    def cut_off(self, name: str) -> Iterator[None]:
        """All messages from and to this host are lost, and no connection closes."""
        self._cut_off.add(identity(name))
        try:
            yield
        finally:
            self._cut_off.remove(identity(name))

    @contextmanager
    def broken_disk(self, name: str, fault: DiskFault) -> Iterator[None]:
        """The disk of a host is `full`, `exhausted`, `read-only` or `frozen`: see SimulatedDisk."""
        disk = self.hosts[name].disk
        disk.fault = fault
        try:
            yield
        finally:
            disk.fault = ""

    def stop_engine(self, name: str) -> None:
        """With its containers."""
        engine = self.hosts[name].engine
        engine.restart(engine._now_ns, 0, loses_replicas=True)
        engine.faults = replace(engine.good, is_away=True)

    def freeze_engine(self, name: str) -> None:
        engine = self.hosts[name].engine
        engine.faults = replace(engine.good, is_frozen=True)

    def repair_engine(self, name: str) -> None:
        engine = self.hosts[name].engine
        engine.faults = engine.good

    @contextmanager
    def stopped_engine(self, name: str) -> Iterator[None]:
        self.stop_engine(name)
        yield
        self.repair_engine(name)

    @contextmanager
    def frozen_engine(self, name: str) -> Iterator[None]:
        self.freeze_engine(name)
        yield
        self.repair_engine(name)

    def lose_files(self, name: str) -> None:
        """Of its clusters; it still knows who it is."""
        host = self.hosts[name]
        host.homes = find_homes(host.settings)

    def stop(self, name: str) -> OneHost:
        """As the program stops: what it has is complete on its disk."""
        host = self.hosts.pop(name)
        assert host.system is not None
        host.system.close()
        return host

    def change(self, name: str, **record: Any) -> None:
        """It will start with another address or version."""
        table = self.hosts[name].table
        assert table.own is not None
        table.own = replace(table.own, **record)

    def _send(self, sender: str, to: str, message: Any) -> bool:
        place = self.hosts[sender].table.get(to)
        if place is None:
            to, _, place = to.rpartition("@")
        known = self.hosts[sender].table.hosts.find(place)
        if known is None or place == identity(sender):
            return False
        there = next((host for name, host in self.hosts.items() if identity(name) == place), None)
        if there is None or there.table.own is None or there.table.own.address != known.address:
            return True  # Nobody listens where it was.
        if not self._cut_off & {identity(sender), place}:
            self.under_way.append((sender, place, encode(to, message)))
        return True

    # -- time

    def step(self) -> None:
        """A millisecond for everybody, unless a subclass has longer steps."""
        self.now_s += self.step_s
        arriving, self.under_way = self.under_way, []
        there = {identity(name): host for name, host in self.hosts.items()}
        for sender, place, frame in arriving:
            host = there.get(place)
            # A real transport refuses hosts that it does not know.
            if host is not None and host.system is not None and host.table.hosts.find(identity(sender)):
                to, message = decode(frame, identity(sender))
                if identity(sender) in host.table.hosts.workers:
                    assert not refusal(identity(sender), to, message, host.table.get)
                is_lost = self.lost and f"{to}/".startswith(f"cluster/{self.lost}/")
                if host.table.get(to) == place and not is_lost:  # Anything else is refused by a real transport.
                    host.system.send(to, message)
        for name, host in self.hosts.items():
            if host.system is not None:
                self._run_host(name, host.system)

    def _run_host(self, name: str, system: Virtual) -> None:
        system.run(self.step_s)

    def run(self, for_s: float) -> None:
        until = self.now_s + for_s
        while self.now_s < until:
            self.step()

    def until(self, holds: Callable[[], Any], within_s: float = 10.0) -> Any:
        end = self.now_s + within_s
        while not (value := holds()):
            assert self.now_s < end, f"not within {within_s} s"
            self.step()
        return value

    # -- asking

    def system(self, name: str) -> Virtual:
        system = self.hosts[name].system
        assert system is not None, f"{name} is down"
        return system

    def ask(self, name: str, message: Any, to: str = "0") -> Any:
        """Ask the front door of one host, while all go on."""
        promise = self.later(name, message, to)
        self.until(lambda: promise.kept, 15.0)
        return promise.result()

    def later(self, name: str, message: Any, to: str = "0") -> Promise:
        """Ask without waiting."""
        return self.system(name).ask_later(cluster_actor(to), message)

    def leader(self, name: str) -> str | None:
        """By the front door of a host."""
        front = self.system(name).peek(cluster_actor("0"))
        return None if front is None else front.leader

    def node(self, name: str, node: str) -> Any:
        return self.system(name).peek(node_actor("0", node))

    def voters(self, name: str) -> tuple[str, ...]:
        """By the leader's last word to the front door of a host."""
        front = self.system(name).peek(cluster_actor("0"))
        return () if front is None else tuple(front._voters())


def identity(name: str) -> str:
    """`a` is 0000000a."""
    return name.rjust(8, "0")


def record(name: str, rules: int = RULES) -> HostRecord:
    api = f"localhost:{8000 + 100 * 'abcdefg'.index(name)}"
    return HostRecord(id=identity(name), address=f"{name}:1", key=f"key of {name}", api=api, version="1.0", rules=rules)
