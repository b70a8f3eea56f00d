"""Turns the section `cluster` of a scenario into the settings of its servers."""

from random import Random
from typing import Any

from msgspec.structs import replace

from ..messages import LinkPolicy
from ..orchestrator import OrchestratorSettings
from ..raft.config import RAFT_BETWEEN_HOSTS, RaftConfig
from ..runtimes.interface import Kind, Runtime
from ..runtimes.simulated.database_network import DatabaseNetwork
from ..runtimes.simulated.repositories import SimulatedRepositories
from ..runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from ..storage.simulated import DiskFaults
from .format import ClusterShape, DiskShape, EngineShape, RaftShape
from .quantities import ns_of, share_of

ENGINE_OF_HOSTS = EngineShape(call="100ms")
"""Docker needs a few tenths of a second to create and start a container, which takes three calls."""


def make_settings(
    shape: ClusterShape, nodes: int | None, capacity: int | None, observe: Any, seed: int
) -> OrchestratorSettings:
    """Make the settings of the only server, or the settings that all separate hosts share."""
    count = shape.count_nodes() if nodes is None else nodes
    has_hosts = shape.hosts is not None
    engines: dict[Kind, Runtime | SimulatedEngine] = {}
    node_engines: dict[str, SimulatedEngine] = {}
    if shape.engine is not None and not has_hosts:
        faults = make_engine_faults(shape.engine)
        engines["container"] = SimulatedEngine(Random(f"engine/{seed}"), faults)
        node_engines = _make_node_engines(count, faults, seed) if shape.engine.per_node else {}
    disks = shape.disks or (DiskShape() if has_hosts else None)
    return OrchestratorSettings(
        engines=engines,
        node_engines=node_engines,
        nodes=count,
        capacity=shape.capacity if capacity is None else capacity,
        observe=observe,
        link=LinkPolicy(
            delay_s=ns_of(shape.links.delay) / 1e9,
            jitter_s=ns_of(shape.links.jitter) / 1e9,
            loss=share_of(shape.links.loss),
            duplicate=share_of(shape.links.duplicate),
            reorder=share_of(shape.links.reorder),
        ),
        raft=_make_raft_config(shape.raft, has_hosts=has_hosts),
        disks=None if disks is None else _make_disk_faults(disks),
    )


def make_engine_faults(shape: EngineShape) -> EngineFaults:
    """Describe how an engine behaves while it has no fault."""
    return EngineFaults(call_ms=ns_of(shape.call) / 1e6, pull_ms=ns_of(shape.pull) / 1e6)


def _make_disk_faults(shape: DiskShape) -> DiskFaults:
    return DiskFaults(sync_ms=ns_of(shape.sync) / 1e6, jitter_ms=ns_of(shape.jitter) / 1e6)


def _make_node_engines(count: int, faults: EngineFaults, seed: int) -> dict[str, SimulatedEngine]:
    network, repositories = DatabaseNetwork(), SimulatedRepositories()
    engines = {}
    for number in range(count):
        engine = engines[f"0/node_{number}"] = SimulatedEngine(Random(f"engine/{seed}/{number}"), faults)
        engine.databases.join(network, f"node_{number}")
        engine.volumes.share_remote_repositories(repositories)
    return engines


def _make_raft_config(raft: RaftShape, *, has_hosts: bool) -> RaftConfig:
    """Build the Raft configuration. Separate hosts use the timeouts of real servers, unless the scenario sets any
    timeout."""
    config = RaftConfig(
        pre_vote=raft.pre_vote,
        check_quorum=raft.check_quorum,
        lease_reads=raft.lease_reads,
        storage_patience_ms=_ms(raft.storage_patience),
        snapshot_entries=raft.snapshot_entries,
        snapshot_bytes=raft.snapshot_bytes,
        keep_entries=raft.keep_entries,
        keep_bytes=raft.keep_bytes,
    )
    times, real = _list_timeouts_ms(raft), RAFT_BETWEEN_HOSTS
    if has_hosts and times == _list_timeouts_ms(RaftShape()):
        times = real.heartbeat_ms, real.election_min_ms, real.election_max_ms
    return replace(config, heartbeat_ms=times[0], election_min_ms=times[1], election_max_ms=times[2])


def _list_timeouts_ms(raft: RaftShape) -> tuple[int, int, int]:
    return _ms(raft.heartbeat), _ms(raft.election_min), _ms(raft.election_max)


def _ms(time: str) -> int:
    return ns_of(time) // 1_000_000
