"""Opens a sample with the storage of the installed Raftyard, replays its logs, and describes all that results.

A sample is an archive with up to three parts: `data`, the data directory of a server; `backup.raftyard`, a backup of
its clusters; and `bank`, the data directory of a user's state machine. The same code describes it when it is recorded
and when it is tested.
"""

import ast
import lzma
import shutil
from collections.abc import Callable, Iterator
from contextlib import closing
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import msgspec
import numpy as np
from plain_values import to_plain

from raftyard.actors.member.state_machine import VersionedMachine, opened
from raftyard.actors.node_parts.machine import ClusterMachine
from raftyard.actors.raft import sessions
from raftyard.actors.raft.core import Restored
from raftyard.actors.raft.events import FIRST_APPLICATION
from raftyard.actors.replicas.desired_replicas import RuntimeOffer, replicas_of
from raftyard.actors.state import snapshots
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.tables.tasks import COLUMNS
from raftyard.actors.state.values import commands
from raftyard.actors.state.values.records import AssignedTasks, Assignments, Template
from raftyard.actors.storage.folder import ClusterFolder, DataFolder, node_file
from raftyard.cli.backups.files import restore

SAMPLES = Path(__file__).with_name("samples")
REPLICA_FIELDS = ("service", "slot", "version", "kind", "image", "digest", "number", "expected_volumes")
"""What decides whether a host keeps a replica that runs, and which data the replica gets."""


class BankAccounts:
    """The state machine that has written `bank`."""

    def __init__(self) -> None:
        self.balances: dict[str, int] = {}

    def apply(self, command: tuple[str, int]) -> int:
        name, amount = command
        self.balances[name] = self.balances.get(name, 0) + amount
        return self.balances[name]

    def read(self, query: None) -> dict[str, int]:
        return self.balances

    def snapshot(self) -> bytes:
        return repr(self.balances).encode()

    def restore(self, data: bytes) -> None:
        self.balances = ast.literal_eval(data.decode())


def list_samples() -> list[str]:
    return [file.name.removesuffix(".tar.xz") for file in sorted(SAMPLES.glob("*.tar.xz"))]


def unpack_sample(name: str, folder: Path) -> None:
    shutil.unpack_archive(SAMPLES / f"{name}.tar.xz", folder)


def read_pinned(name: str) -> dict[str, Any]:
    return msgspec.json.decode(lzma.decompress((SAMPLES / f"{name}.json.xz").read_bytes()))


def describe_sample(name: str, folder: Path) -> dict[str, Any]:
    """Describe each part of a sample, which this unpacks into an empty folder."""
    unpack_sample(name, folder)
    parts = {"data": _describe_directory(folder / "data", _replay_cluster)}
    if (folder / "backup.raftyard").exists():
        restore(folder / "backup.raftyard", folder / "restored")
        parts["backup"] = _describe_directory(folder / "restored", _replay_cluster)
    if (folder / "bank").exists():
        parts["bank"] = _describe_directory(folder / "bank", _replay_bank)
    return to_plain(parts)


def load_logs(cluster: ClusterFolder) -> Iterator[tuple[str, Restored]]:
    """Load the log of each node whose files are there, with the checks of a server that starts."""
    home = cluster.read()
    for node in home.made:
        if node_file(cluster.path, node).exists():
            least = cluster.counts.get(node, 0)
            with closing(cluster.storage(home.spec.cluster, node, None, least=least)) as storage:
                log = storage.load()
            yield node, log


def _describe_directory(directory: Path, replay: Callable[[Restored], dict[str, Any]]) -> dict[str, Any]:
    clusters = {}
    for cluster in DataFolder(directory).clusters():
        node, log = next(load_logs(cluster))
        stored = msgspec.structs.replace(log, payloads=(), snapshot=None)
        snapshot = log.snapshot and msgspec.structs.replace(log.snapshot, data=b"")
        clusters[cluster.path.name] = {"home": cluster.read(), "node": node, "log": stored, "snapshot": snapshot}
        clusters[cluster.path.name] |= replay(log)
    return clusters


def _list_tail(log: Restored) -> Iterator[tuple[int, int, bytes]]:
    """Yield the index, term and payload of each entry that a member applies after it has restored the snapshot."""
    applied = log.snapshot.index if log.snapshot else 0
    for index, (term, payload) in enumerate(zip(log.terms, log.payloads, strict=True), log.first_index):
        if index > applied and payload >= FIRST_APPLICATION:
            yield index, term, payload


def _replay_bank(log: Restored) -> dict[str, Any]:
    machine = VersionedMachine(BankAccounts, raised=lambda _: None)
    clients = sessions.Sessions(machine)
    if log.snapshot:
        clients.restore(log.snapshot.data)
    entries = {}
    for index, _, payload in _list_tail(log):
        applied = clients.apply(index, payload)
        entries[index] = applied.result and opened(applied.result)
    return {"entries": entries, "sessions": _describe_sessions(clients), "state": machine.machine.read(None)}


def _replay_cluster(log: Restored) -> dict[str, Any]:
    state = ClusterState()
    node = SimpleNamespace(entry_term=0, own_rules=commands.RULES)
    machine = ClusterMachine(state, node)
    clients = sessions.Sessions(machine)
    if log.snapshot:
        clients.restore(log.snapshot.data)

    entries = {}
    for index, term, payload in _list_tail(log):
        node.entry_term = term
        machine.outcome = None  # A repeated command does not reach the machine.
        applied = clients.apply(index, payload)
        entries[index] = {"is_repeated": applied.duplicate, "refused": applied.refused, "outcome": machine.outcome}

    return {
        "entries": entries,
        "sessions": _describe_sessions(clients),
        "state": _describe_state(state),
        "replicas": {record.name: _describe_replicas(state, record.name, record.runtimes) for record in state.nodes()},
        "digests": _list_digests(state),
    }


def _describe_sessions(clients: sessions.Sessions) -> dict[str, Any]:
    """Describe which commands would be recognized if a client repeated them."""
    table, expired, _machine, *clock = msgspec.msgpack.decode(clients.snapshot())
    active = {}
    for name, last_index, acknowledged, results, *_ in table:
        answered = [sequence for sequence, *_ in results]
        active[name] = {"last_index": last_index, "acknowledged": acknowledged, "answered": answered}
    return {"active": active, "expired": expired, "clock": clock}


def _describe_state(state: ClusterState) -> Any:
    """Return all that a snapshot would contain, with a record for each task instead of packed columns."""
    saved = msgspec.msgpack.decode(state.snapshot(), type=snapshots._Snapshot)
    columns = {name: np.frombuffer(saved.tasks[name], dtype).tolist() for name, dtype in COLUMNS}
    tasks = {row[0]: dict(zip(columns, row, strict=True)) for row in zip(*columns.values(), strict=True)}
    node_versions = np.frombuffer(saved.node_versions, "<i8").tolist()
    # A later version may write the same state in another format.
    return msgspec.structs.replace(saved, format=None, tasks=tasks, node_versions=node_versions)


def _describe_replicas(state: ClusterState, node: str, runtimes: tuple[str, ...]) -> dict[int, Any]:
    """Describe the containers and processes that a node has to run, by task."""
    replicas, _ = replicas_of(_send(state.assignments(node)), RuntimeOffer(kinds=runtimes))
    return {replica.key.task: {field: getattr(replica, field) for field in REPLICA_FIELDS} for replica in replicas}


def _list_digests(state: ClusterState) -> dict[str, str]:
    """List the digest that a replica of each template would have on an engine, even if its nodes only simulate it."""
    digests = {}
    for service in state.service_table().all.values():
        for version in sorted({service.template, *dict(service.templates)}):
            spec = service.template_at(version)
            template = Template(service=service.name, number=service.number, version=version, spec=spec)
            run = AssignedTasks(
                service=service.name, first_slot=1, first_task=1, count=1, slots_per_replica=1, version=version
            )
            assignments = Assignments(node="node_0", version=1, runs=(run,), templates=(template,))
            replicas, _ = replicas_of(_send(assignments), RuntimeOffer(kinds=("container", "process")))
            for replica in replicas:
                digests[f"{service.name}, template {version}"] = replica.digest
    return digests


def _send(assignments: Assignments) -> Assignments:
    """Return assignments as another host receives them. Encoding decides which defaults count as stated."""
    return msgspec.msgpack.decode(msgspec.msgpack.encode(assignments), type=Assignments)
