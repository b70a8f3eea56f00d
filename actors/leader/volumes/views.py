"""Answers questions about volumes from the state."""

from collections.abc import Callable, Collection, Iterable
from typing import Literal

from ... import responses
from ...standbys.view import Condition
from ...state.machine import ClusterState
from ...state.tables.volumes import VolumeTable
from .moves import VolumeMoves


def volume_names(state: ClusterState) -> list[str]:
    """All volumes that replicas have used, or that exist on an engine."""
    return sorted(state.volume_table().known_volumes())


def lost_with(state: ClusterState, nodes: tuple[str, ...]) -> list[str] | None:
    """List the volumes whose newest data could be lost if these nodes left the cluster. Returns None if no replica is
    real."""
    if not state.node_table().has_real:
        return None
    leaving = _find_leaving_engines(state, nodes)
    return [name for name in volume_names(state) if _leaves_with(state.volume_table(), name, leaving)]


def stopped_with(state: ClusterState, databases: Iterable[Condition], nodes: tuple[str, ...]) -> list[str]:
    """List the databases that would accept no writes if these nodes left the cluster."""
    engines = _find_leaving_engines(state, nodes)
    leaving = [record.name for record in state.node_table().with_engine(*engines)]
    return [database.service for database in databases if database.needs_members_on(leaving)]


def _find_leaving_engines(state: ClusterState, nodes: tuple[str, ...]) -> set[str]:
    """Find the engines of these nodes, except those that they share with a remaining node."""
    table = state.node_table()
    there = {record.name: table.engine_of(record.number) for record in table.present()}
    left = {engine for name, engine in there.items() if name not in nodes}
    return {engine for name, engine in there.items() if name in nodes} - left


def _leaves_with(volumes: VolumeTable, name: str, engines: Collection[str]) -> bool:
    table, pool = volumes.nodes, volumes.pool_with(name)
    has_copy = pool is not None and any(target.has_copy and target.engine in engines for target in pool.targets)
    if has_copy and not any(map(table.is_reachable, volumes.engines_with(name))):
        return True  # The stack may have to continue with that copy.
    leaving = [engine for engine in volumes.copies(name) if engine in engines]
    # If several copies are in use or undecided, their data differs.
    may_be_newest = volumes.is_undecided(name) or any(engine in volumes.engines_with(name) for engine in leaving)
    database = volumes.databases.with_volume(name)
    if database is not None and not any(map(table.is_reachable, volumes.engines_with(name))):
        may_be_newest |= any(engine in database.engines for engine in leaving)  # The next primary needs its standbys.
    is_last = not any(table.is_reachable(engine) for engine in volumes.copies(name) if engine not in leaving)
    return bool(leaving) and (may_be_newest or is_last)


def volume_view(
    state: ClusterState, name: str, users: list[str], address: Callable[[str], str], moves: VolumeMoves | None
) -> responses.VolumeSummary:
    """Describe where a volume's data is, and list all its copies. `users` are the services that mount it."""
    table, volumes = state.node_table(), state.volume_table()
    used = volumes.engines_with(name)
    copies: list[responses.VolumeCopy] = []
    old = volumes.moving.old_copies(name)
    database = state.database_table().with_volume(name)
    members = () if database is None else database.engines
    is_missing = name in volumes.without_data
    for engine in (*[engine for engine in volumes.copies(name) if not (is_missing and engine in used)], *old):
        names = [node.name for node in table.with_engine(engine)]
        # Clients of 0.9.0 fail on any further value.
        data: Literal["current", "other", "undecided", "old"] = "current" if engine in used else "other"
        if engine in old:
            data = "old"
        elif volumes.is_undecided(name):
            data = "undecided"
        copies.append({"nodes": names, "data": data, "is_reachable": table.is_reachable(engine)})
        if data == "other" and engine in members:
            copies[-1]["is_standby"] = True
    there = {node: None for copy in copies if copy["data"] == "current" for node in copy["nodes"]}
    view: responses.VolumeSummary = {
        "name": name,
        "nodes": [address(node) for node in there],
        "where": volumes.where(name),
        "services": users,
        "copies": copies,
        "move": _move_view(state, name, moves),
    }
    if database is not None:
        view["has_standbys"] = True
    return view


def _move_view(state: ClusterState, name: str, moves: VolumeMoves | None) -> responses.VolumeMoveView | None:
    move = state.volume_table().moving.move_of(name)
    if move is None:
        return None
    told = [None if moves is None else moves.status(move, volume) for volume in move.volumes]
    totals = [None if status is None else status.total_mib for status in told]
    services = [service for volume in move.volumes for service in state.volumes.services_with(volume)]
    return {
        "node": move.node,
        "state": "failed" if move.problem else move.phase,
        "round": move.round - move.first_round + 1,
        "done_mib": sum([status.done_mib for status in told if status is not None]),
        "total_mib": None if None in totals else sum([total for total in totals if total is not None]),
        "volumes": list(move.volumes),
        "services": list(dict.fromkeys(services)),
        "problem": move.problem,
    }
