"""A database with standbys on simulated hosts, whose clients write all the time. Each write is checked."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, identity

from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.requests import BackUpVolume, ChangeSettings, ChangeStack, UpdateNodeRequest
from raftyard.actors.runtimes.simulated.database_data import Records
from raftyard.actors.runtimes.simulated.database_network import DatabaseNetwork
from raftyard.actors.runtimes.simulated.member import SimulatedMember
from raftyard.actors.runtimes.simulated.repositories import SimulatedRepositories
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values.standbys import Database
from raftyard.actors.units import ns_from_s

SERVICE, VOLUME = "shop_db", "shop_data"
BACKUP = {"to": "sftp:nas:/srv", "password": "secret"}
WRITE_EVERY_S = 0.1


def shop(
    standbys: int = 2, backup: Any = None, more: Any = None, own: Any = None, on_loss: Any = None, **db: Any
) -> dict[str, Any]:
    """A Compose file. `db` are keys of the database, `own` those below its `x-raftyard`, and `more` other services."""
    service = {"image": "postgres:17", "volumes": ["data:/var/lib/postgresql/data"]} | db
    service["x-raftyard"] = ({"standbys": standbys} if standbys else {}) | (own or {})
    volume = None if backup is None else {"x-raftyard": {"backup": BACKUP | backup}}
    if volume and on_loss:
        volume["x-raftyard"]["on_loss"] = on_loss
    return {"services": {"db": service} | (more or {}), "volumes": {"data": volume}}


def variants(first: Any, *others: Any) -> list[Any]:
    """Parameters, of which all but the first wait for a release."""
    return [first, *[pytest.param(one, marks=pytest.mark.release("simulated-standbys")) for one in others]]


class DatabaseHosts(ClusterHosts):
    """Host `a` has node_0, `b` node_1, and so on. Nothing is deployed yet. `cut_off` is a fault, too."""

    step_s = 0.01

    def __init__(self, count: int = 3) -> None:
        self.network = DatabaseNetwork(self._reaches)
        self._isolated: set[str] = set()
        self.ledger = self.network.ledgers[VOLUME]
        self.repositories = SimulatedRepositories()
        self.is_writing = True
        self.longest_pause_s = 0.0
        """The longest time between two acknowledged writes. Tests may reset it."""
        self._written_s = self._acknowledged_s = 0.0
        self._acknowledged = 0
        super().__init__(count, has_engines=True)
        self.repositories.epoch_ns = self.system("a").wall_ns
        self.until(lambda: len(self.voters("a")) >= min(count, 3) - (count == 2))
        self.until(lambda: self.state().node_table().is_real.sum() == count)

    def start(self, name: str, table: HostTable | None = None) -> None:
        super().start(name, table)
        if table is not None:
            self.engine(name).databases.join(self.network, name)
            self.engine(name).volumes.repositories = self.repositories

    def _reaches(self, one: str, other: str) -> bool:
        return not (self._cut_off | self._isolated) & {identity(one), identity(other)}

    def step(self) -> None:
        """Containers keep running without their server."""
        super().step()
        for name in [name for name, host in self.hosts.items() if host.system is None]:
            self.engine(name).advance(self.engine(name)._now_ns + ns_from_s(self.step_s))
        if self.is_writing and self.now_s - self._written_s >= WRITE_EVERY_S:
            self._written_s = self.now_s
            for name in self.hosts:
                self.engine(name).databases.write(VOLUME)
        if self.ledger.acknowledged > self._acknowledged:
            pause_s = self.now_s - self._acknowledged_s if self._acknowledged else 0.0
            self.longest_pause_s = max(self.longest_pause_s, pause_s)
            self._acknowledged, self._acknowledged_s = self.ledger.acknowledged, self.now_s
        assert not self.ledger.broken, self.ledger.broken[0]

    # -- what users do

    def request(self, message: Any) -> Any:
        """Ask a host that runs, and is not cut off."""
        return self.ask(self.up()[0], message)

    def deploy(self, standbys: int = 2, **changes: Any) -> Any:
        """See `shop`. This does not wait for the replicas."""
        return self.request(ChangeStack(stack="shop", body=shop(standbys, **changes)))

    def protect(self, **changes: Any) -> str:
        """Deploy the database, wait until it is complete, and return the host of its primary."""
        self.deploy(**changes)
        return self.until_complete()

    def update_node(self, name: str, **body: Any) -> None:
        self.request(UpdateNodeRequest(node=self.node_of(name), body=body))

    def replace_after(self, seconds: float) -> None:
        self.request(ChangeSettings(body={"replace_after_s": seconds}))

    # -- what is the case

    def up(self) -> list[str]:
        """The hosts whose servers run, and are not cut off."""
        return [name for name, host in self.hosts.items() if host.system and identity(name) not in self._cut_off]

    def engine(self, name: str) -> SimulatedEngine:
        engine = self.hosts[name].engine
        assert engine is not None
        return engine

    def node_of(self, name: str) -> str:
        return f"node_{'abcdefg'.index(name)}"

    def leading_host(self) -> str | None:
        return next((name for name in self.up() if self.leader(name) == self.node_of(name)), None)

    def state(self) -> ClusterState:
        """That of the node that has applied the most."""
        nodes = filter(None, [self.node(name, self.node_of(name)) for name in self.up()])
        return max(nodes, key=lambda node: node.applied).state

    def database(self) -> Database:
        return self.state().database_table()[SERVICE]

    def place_of_volume(self) -> str:
        nodes = self.state().node_table()
        [node] = nodes.with_engine(*self.state().volume_table().engines_with(VOLUME))
        return next(name for name in self.hosts if self.node_of(name) == node.name)

    def members(self) -> dict[str, SimulatedMember]:
        """Those that run, by host."""
        return {name: one for name in self.hosts for one in self.engine(name).databases.members.values()}

    def primary(self) -> str | None:
        """The host of the serving member with the highest epoch."""
        serving = {one.data.epoch: name for name, one in self.members().items() if one.state == "serving"}
        return serving[max(serving)] if serving else None

    def standbys(self) -> list[str]:
        """The hosts of the members that stream."""
        return [name for name, one in self.members().items() if "streams=1" in one.report()]

    def running(self, service: str = SERVICE) -> dict[str, str]:
        """The IDs of its containers, by host."""
        seen = [(name, one) for name in self.hosts for one in self.engine(name).seen()]
        return {name: one.id for name, one in seen if one.service == service and one.state == "running"}

    def is_complete(self) -> bool:
        """Whether a primary serves with two standbys, and the log knows that."""
        primary = self.primary()
        if primary is None or len(self.standbys()) != 2:
            return False
        database, data = self.state().database_table().get(SERVICE), self.members()[primary].data
        is_current = database is not None and (database.id, database.group.epoch) == (data.group, data.epoch)
        return is_current and database.group.founder is None and len(self.state().desired_tasks(SERVICE).running()) == 3

    # -- waiting

    def soon(self, holds: Callable[[], Any], within_s: float = 30.0) -> Any:
        """Like `until`, but only looks ten times a second, and says how the members are if it fails."""
        end = self.now_s + within_s
        while not (value := holds()):
            reports = {name: one.report() for name, one in self.members().items()}
            assert self.now_s < end, f"stuck for {within_s} s: {reports} {self.state().database_table()}"
            self.run(0.1)
        return value

    def until_complete(self, within_s: float = 30.0) -> str:
        """Returns the host of the primary."""
        self.soon(self.is_complete, within_s)
        self.until_written()
        return self.soon(self.primary)

    def until_written(self, within_s: float = 30.0) -> None:
        """Until a write that begins from now on is acknowledged."""
        self.run(WRITE_EVERY_S)
        before = self.ledger.acknowledged
        self.soon(lambda: self.ledger.acknowledged > before + 2, within_s)

    def takes_writes(self, for_s: float = 1.0) -> bool:
        before = self.ledger.acknowledged
        self.run(for_s)
        return self.ledger.acknowledged > before

    # -- faults

    def power_off(self, name: str) -> None:
        """Its containers end, too, and nobody is told. `start` brings it back."""
        engine = self.engine(name)
        engine.restart(engine._now_ns, 0, loses_replicas=True, exit_code=255)
        self.kill(name, closes_connections=False)

    @contextmanager
    def dead_host(self, name: str) -> Iterator[None]:
        self.power_off(name)
        yield
        self.start(name)

    @contextmanager
    def dead_server(self, name: str) -> Iterator[None]:
        """Its connections close, and its containers keep running."""
        self.kill(name)
        yield
        self.start(name)

    @contextmanager
    def isolated_containers(self, name: str) -> Iterator[None]:
        """They reach no other host, while its server does."""
        self._isolated.add(identity(name))
        yield
        self._isolated.remove(identity(name))

    def crash_member(self, name: str) -> None:
        engine = self.engine(name)
        engine.kill(engine._now_ns, len(engine.seen()))

    def lose_disk(self, name: str) -> None:
        """Its containers and volumes are gone. Its server keeps its own data."""
        engine = self.engine(name)
        while engine.lose(engine._now_ns):
            pass
        engine._replicas = {id: one for id, one in engine._replicas.items() if one.state != "created"}
        engine.volumes.named.clear()


def back_up(hosts: DatabaseHosts) -> tuple[str, Records]:
    """The node and the content of a new backup."""

    def is_idle() -> bool:
        record = hosts.state().volumes.backups().get(VOLUME)
        return record is not None and record.job is None

    hosts.soon(is_idle)
    made = hosts.repositories.backups["sftp:nas:/srv", VOLUME]
    before = set(made)
    hosts.request(BackUpVolume(volume=VOLUME))
    [snapshot] = hosts.soon(lambda: is_idle() and made.keys() - before, 60)
    return snapshot.node, made[snapshot].database.records
