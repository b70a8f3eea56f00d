"""Decides which volume leaves a draining node next, and where it goes, if the user has asked to move volumes."""

from collections.abc import Iterator

from ..specs.directories import is_directory
from ..values.records import NodeRecord, Refused
from .move_targets import connected
from .moves import planned_move
lazy from ..tables.cluster_tables import ClusterTables


def drained(tables: ClusterTables) -> Iterator[tuple[str, str] | None]:
    """Yield (volume, node) for each volume that has to leave, where the node is the possible target with the most free
    slots. Yield None for a volume that cannot leave now. This takes long if there are many volumes, so the caller may
    do other work between items."""
    nodes, volumes = tables.nodes, tables.volumes
    engines = _leaving(tables)
    if not engines:
        return
    targets = nodes.emptiest_first(nodes.open)
    mounted = {name: None for service in tables.services for name in service.volumes}
    # A directory that keeps no replica here is the user's business, and may be a network drive.
    for volume in sorted([name for name in volumes.places if name in mounted or not is_directory(name)]):
        # One that could not be moved waits for the user.
        is_there = volume in volumes.places and volumes.engines_with(volume)[0] in engines
        if is_there and not volumes.moving.move_of(volume):
            yield _target(tables, volume, targets)
            engines = _leaving(tables)


def _leaving(tables: ClusterTables) -> tuple[str, ...]:
    """The engines of draining nodes that respond."""
    nodes = tables.nodes
    leaving = [node.number for node in nodes.present() if node.moves_volumes and node.status == "ready"]
    # Replicas can continue on another node of the same host without moving any data.
    stays = nodes.with_open_neighbour()
    return tuple([nodes.engine_of(number) for number in leaving if not stays[number]])


def _target(tables: ClusterTables, volume: str, targets: list[NodeRecord]) -> tuple[str, str] | None:
    together = connected(tables, volume)
    if (pool := tables.volumes.pool_with(volume)) is not None:
        targets = sorted(targets, key=lambda node: tables.nodes.engine_of(node.number) not in pool.target_engines)
    for target in targets:
        record = tables.nodes.records[target.number]  # It may have changed since.
        try:
            planned_move(tables, volume, record, together=together)
        except Refused:
            continue
        return volume, record.name
    return None
