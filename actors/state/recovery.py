"""Changes a copied state so that a single process can continue with it, which founds a cluster on new hosts."""

from __future__ import annotations

from collections.abc import Collection, Sequence

import msgspec

from .machine import ClusterState
from .nodes.hosts import Hosts
from .rules import Rules
from .specs.volumes import LOST, Volume
from .tables.volume_backups import BackupRecord
from .tables.volume_moves import MovingVolumes
from .tables.volume_places import tasks_with
from .values.commands import AddNode, Command, RemoveCluster, RemoveNode
from .values.records import NodeRecord
from .volumes.missing_data import find_waiting


def keep_one_host(
    state: ClusterState, clusters: Collection[str], replicas: Sequence[AddNode] = ()
) -> tuple[NodeRecord, ...]:
    """Forget all hosts, so that they have no access, and return the nodes that remain: those on the host of the first
    one. Others begin anew with the hosts that will join. The nodes of a nested cluster are these `replicas` of its
    service, which may be new. Of further clusters, only `clusters` are kept."""
    nodes, volumes = state._tables.nodes, state._tables.volumes
    first = nodes.present()[0].host_id
    kept = [spec.name for spec in replicas] or [one.name for one in nodes.present() if one.host_id == first]
    changes: list[Command] = [spec for spec in replicas if state.node(spec.name) is None]
    changes += [RemoveNode(name=record.name) for record in nodes.present() if record.name not in kept]
    changes += [RemoveCluster(id=id) for id in state._clusters if id not in clusters]
    for command in changes:
        state.apply(state.applied_index + 1, 0, command)
    for record in nodes.present():
        # Reports of the former agents do not concern the next ones.
        state._tables.set_node(msgspec.structs.replace(record, host_id="", incarnation=0))
    # Their data is not in the backup. As for a new service, it will be where the first replica starts, unless there are
    # backups of it, which have to be restored first.
    backed_up = {one.volume for one in state.volumes.backed_up()} & volumes.places.keys()
    # What moves have left here may be incomplete, old, or by now the newest data. A user decides whether to continue
    # with it.
    left = {name: None for engine, name in volumes.moving.leftovers if engine == first}
    volumes.moving = MovingVolumes(
        leftovers=tuple(
            [
                msgspec.structs.replace(one, engine="", is_kept=True)
                for one in volumes.moving.leftovers.values()
                if one.engine == first
            ]
        )
    )
    lost = sorted(backed_up | left.keys())
    volumes.places = {name: Volume(name=name, engines=(LOST,), is_used=True) for name in lost}
    state._tables.give_up(tasks_with(state._tables, *lost).desired())
    state._tables.backups = {
        name: _to_be_listed(record, state.rules) for name, record in state._tables.backups.items()
    }
    volumes.found.clear()
    volumes.directories.clear()
    volumes.without_data = find_waiting(state._tables)
    state.hosts = Hosts()
    for id, cluster in state._clusters.items():
        here = tuple([msgspec.structs.replace(node, host_id="") for node in cluster.nodes])
        state._clusters[id] = msgspec.structs.replace(cluster, nodes=here)
    return nodes.present()


def _to_be_listed(record: BackupRecord, rules: int) -> BackupRecord:
    """The repository may have newer backups. If it had any, it must not be taken for a new one."""
    record = msgspec.structs.replace(record.with_other_data(), job=None, ended_ms=0)
    if rules < Rules.VOLUMES_WAIT_FOR_BACKUPS:
        return msgspec.structs.replace(record, snapshots=None)
    return msgspec.structs.replace(record, must_list=True, problem="")
