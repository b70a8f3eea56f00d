"""Starts three hosts on the data that an earlier release has left behind. Never record that data again.

Each archive in `recorded_hosts/` was written by the simulated hosts of a released commit: aec7f83 for rules 6, and
9366b918 for rules 8. It has the data directories of the stopped hosts. Its file `hosts.json` says what they knew of
each other, and which replicas their engines ran.

- `rules_6_shop`: The shop of `database_shop.py` runs on hosts without engines.
- `rules_6_two_copies_running`: A database ran on `a`, which failed and returned. It now runs on `b`, with a new volume.
- `rules_6_two_copies_stopped`: The same database was then scaled to zero.
- `rules_8_directory`: A database runs on `a`, and writes to the directory `/srv/db`.
"""

import tarfile
from pathlib import Path
from random import Random

import msgspec
from cluster_hosts import ClusterHosts, OneHost, record

from raftyard.actors.messages import NodeSpec
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.runtimes.interface import DesiredReplica
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.steps import Step
from raftyard.actors.state.nodes.hosts import Hosts
from raftyard.actors.state.values.commands import OLDEST_RULES, RULES

ARCHIVES = Path(__file__).with_name("recorded_hosts")


class RecordedReplica(msgspec.Struct, frozen=True):
    wanted: DesiredReplica
    started_ns: int
    removed_ns: int | None
    """None if it still runs."""


class RecordedHost(msgspec.Struct, frozen=True):
    known: Hosts
    elsewhere: dict[str, tuple[NodeSpec, ...]]
    replicas: tuple[RecordedReplica, ...] | None
    """None if the host has no engine."""
    now_ns: int


class UpgradedHosts(ClusterHosts):
    """The hosts of an archive, once they run this version and its rules are in effect.

    Their data is in real files, so use `cut_off` instead of `kill`. The host `lost` never starts.
    """

    def __init__(self, archive_name: str, folder: Path, lost: str = "") -> None:
        self._lost = lost
        with tarfile.open(ARCHIVES / f"{archive_name}.tar.xz") as archive:
            archive.extractall(folder, filter="data")
        self._recorded = msgspec.json.decode((folder / "hosts.json").read_bytes(), type=dict[str, RecordedHost])
        super().__init__(len(self._recorded), folder)
        self.until(lambda: all(self._is_upgraded(name) for name in self.hosts))

    def start(self, name: str, table: HostTable | None = None) -> None:
        """Start a host with its recorded data instead of a new table."""
        if name not in self.hosts:
            recorded = self._recorded[name]
            table = HostTable(record(name), recorded.known)
            table.begun, table.elsewhere = ("0",), recorded.elsewhere
            engine = None if recorded.replicas is None else replay_engine(name, recorded.replicas, recorded.now_ns)
            self.hosts[name] = OneHost("abc".index(name), table, self.folder / name, engine)
        super().start(name)

    def join(self, name: str, by: str = "a", secret: str = "") -> None:
        """Only start a host, because it has joined before."""
        if name != self._lost:
            self.start(name)

    def _is_upgraded(self, name: str) -> bool:
        node = self.node(name, f"node_{'abc'.index(name)}")
        rules = OLDEST_RULES if self._lost else RULES  # Newer rules wait for every host.
        return len(self.voters(name)) == 3 and node is not None and node.state.rules == rules


def replay_engine(name: str, replicas: tuple[RecordedReplica, ...], now_ns: int) -> SimulatedEngine:
    """Return an engine on which these replicas have run, one after the other, and have written to their volumes."""
    engine = SimulatedEngine(Random(name))
    for replica in replicas:
        engine.advance(replica.started_ns)
        id = engine._carry_out(Step(kind="new", wanted=replica.wanted))
        engine._carry_out(Step(kind="complete", id=id))
        engine._carry_out(Step(kind="start", id=id))
        if replica.removed_ns is not None:
            engine.advance(replica.removed_ns)
            engine._carry_out(Step(kind="stop", id=id))
            engine._carry_out(Step(kind="remove", id=id))
    engine.advance(now_ns)
    return engine


def running(hosts: ClusterHosts) -> list[str]:
    """The hosts on which it runs."""
    return [name for name, host in hosts.hosts.items() if any(one.state == "running" for one in host.engine.seen())]
