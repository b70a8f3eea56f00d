"""Applies commands about moving volumes. A replica never starts before all of its data has arrived."""

from collections.abc import Iterator
from shlex import quote

import msgspec

from ..rules import Rules
from ..specs.directories import is_directory, overlap
from ..specs.volumes import Volume
from ..tables.cluster_tables import Handlers
from ..tables.volume_moves import Leftover, VolumeMove
from ..tables.volume_places import forget_copy, mounted_by, places_changed, tasks_with, tell_engines
from ..values.changes import Change
from ..values.commands import ContinueVolumeMove, EndVolumeMove, MoveVolume, VolumeRemoved
from ..values.records import NodeRecord, Outcome, Refused
from .commands import other_copy_refusal
from .move_targets import connected, why_not_there
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.tasks import Tasks


def move_volume(tables: ClusterTables, change: Change, command: MoveVolume) -> Outcome:
    """Begin to move a volume to the engine of a node, with all others that are used together with it."""
    nodes, volumes, name = tables.nodes, tables.volumes, command.name
    node = nodes.known(command.node)
    target, known = nodes.engine_of(node.number), volumes.moving.move_of(name)
    is_on_its_way = known is not None and not known.problem and known.target == target
    if is_on_its_way or volumes.engines_with(name) == (target,):
        return Outcome(duplicate=True)
    move = planned_move(tables, name, node, change.index)
    _forget_failed(tables, move.volumes)
    volumes.moving.moves[move.id] = move
    for volume in move.volumes:
        _leave(tables, change, target, volume, is_kept=True)
    places_changed(tables, change, move.source, move.target)
    _tell_users(change, "volume-moving", move)
    return Outcome(services=True)


def planned_move(
    tables: ClusterTables, name: str, node: NodeRecord, id: int = 0, together: tuple[str, ...] = ()
) -> VolumeMove:
    """The move of this volume to the engine of this node. Raises Refused if it is impossible. `together`: the volumes
    that are connected with it, if they are known."""
    nodes, volume_table, target = tables.nodes, tables.volumes, tables.nodes.engine_of(node.number)
    volume_table.moving.check_volume_is_idle(name)
    if not volume_table.copies(name):
        raise Refused("unknown-volume", f"there is no volume {name}")
    volumes = together or connected(tables, name)
    for volume in volumes:
        _check_volume(tables, volume, target, node.name)
    engines = dict.fromkeys([volume_table.engines_with(volume)[0] for volume in volumes])
    engines.pop(target, None)
    if len(engines) != 1:
        where = ", ".join([f"{volume} {volume_table.where(volume)}" for volume in volumes])
        raise Refused("several-hosts", f"services use {name} together with others: {where}; move those first")
    [source] = engines
    if not nodes.is_reachable(source):
        raise Refused("unreachable", f"the data of {name} is {volume_table.where(name)}")
    volumes = tuple([volume for volume in volumes if volume_table.engines_with(volume) == (source,)])
    why = why_not_there(tables, volumes, node)
    if why:
        raise Refused("unsuitable", why)
    return VolumeMove(id=id, volumes=volumes, source=source, target=target, node=node.name)


def _check_volume(tables: ClusterTables, volume: str, target: str, node: str) -> None:
    """Raises Refused if it is not clear which data would move, or if other data would be replaced."""
    volumes = tables.volumes
    if (database := tables.databases.with_volume(volume)) is not None:
        why = f"{volume} is on all three hosts of {database.service}"
        raise Refused("unsuitable", f"{why}; to leave one of them, use `raftyard node drain NODE --move-volumes`")
    if volume in volumes.without_data:
        raise Refused(
            "no-data", f"{volume} has no data; use `raftyard volume restore {quote(volume)} --to {quote(node)}`"
        )
    if len(volumes.engines_with(volume)) != 1:
        choose = f"choose one with `raftyard volume use {quote(volume)} NODE`"
        raise Refused("undecided", f"{volume} has different data {volumes.where(volume)}; {choose}")
    volumes.moving.check_volume_is_idle(volume)
    volumes.moving.check_deleted(target, volume, node)
    has_other = volumes.moving.has_leftover(target, volume) or target in volumes.copies(volume)
    if has_other and volumes.engines_with(volume) != (target,):
        raise other_copy_refusal(volume, node)
    for other in volumes.places:
        if overlap(volume, other) and volumes.engines_with(other) == volumes.engines_with(volume) != (target,):
            hint = f"mount the same one in all services, or forget it with `raftyard volume remove {quote(other)}`"
            raise Refused("overlapping", f"{volume} shares files with the directory {other}; {hint}")


def continue_move(tables: ClusterTables, change: Change, command: ContinueVolumeMove) -> Outcome:
    """Take a move's next step, after a round or the replicas have ended. If the move is no longer possible, it
    fails."""
    nodes = tables.nodes
    move = tables.volumes.moving.moves.get(command.id)
    if move is None or move.problem or (move.phase, move.round) != (command.phase, command.round):
        return Outcome(duplicate=True)
    if command.begins_again:
        number = move.round + 1
        _go_on(tables, change, msgspec.structs.replace(move, phase="copying", round=number, first_round=number))
        return Outcome(services=True)
    users = tasks_with(tables, *move.volumes)
    if move.phase == "stopping" and users:
        raise Refused("in-use", f"replicas still use {' and '.join(move.volumes)}")
    if move.phase == "copying" and not command.is_enough:
        _go_on(tables, change, msgspec.structs.replace(move, round=move.round + 1))
        return Outcome(services=True)
    # Services may have changed since the last phase.
    together = _together(tables, move)
    node = nodes.find(move.node)
    has_left = node is None or nodes.engine_of(node.number) != move.target
    why = f"{move.node} has left" if node is None or has_left else why_not_there(tables, move.volumes, node)
    if together != move.volumes and not why:
        why = f"services now use {' and '.join(move.volumes)} together with other volumes; move them again"
    if why:
        return _fail(tables, change, move, why)
    if move.phase == "finishing":
        return _finish(tables, change, move)
    if move.phase == "copying":
        _go_on(tables, change, msgspec.structs.replace(move, phase="stopping"))
        tables.release(change, users.desired(), "tasks-stopped")
    else:
        _go_on(tables, change, msgspec.structs.replace(move, phase="finishing", round=move.round + 1))
    return Outcome(services=True)


def _together(tables: ClusterTables, move: VolumeMove) -> tuple[str, ...]:
    """The volumes at the source that have to move together now."""
    found = [other for volume in move.volumes for other in connected(tables, volume)]
    return tuple(sorted(dict.fromkeys([name for name in found if tables.volumes.engines_with(name) != (move.target,)])))


def _go_on(tables: ClusterTables, change: Change, move: VolumeMove) -> None:
    tables.volumes.moving.moves[move.id] = move
    places_changed(tables, change, move.source, move.target)


def _finish(tables: ClusterTables, change: Change, move: VolumeMove) -> Outcome:
    """Complete a move whose data is now on the target. The copy on the source is deleted once a replica runs with the
    new copy."""
    volumes = tables.volumes
    del volumes.moving.moves[move.id]
    for volume in move.volumes:
        known = volumes.places.get(volume)
        is_chosen = known is not None and known.is_chosen
        volumes.places[volume] = Volume(name=volume, engines=(move.target,), is_used=True, is_chosen=is_chosen)
        volumes.moving.leftovers.pop((move.target, volume), None)
        _leave(tables, change, move.source, volume, is_kept=True)
    places_changed(tables, change, move.source, move.target)
    _tell_users(change, "volume-moved", move)
    return Outcome(services=True)


def end_move(tables: ClusterTables, change: Change, command: EndVolumeMove) -> Outcome:
    """End a move, and let replicas continue where the data is. Without a problem in the command, a user has cancelled
    the move, or has read why it has failed."""
    move = tables.volumes.moving.move_of(command.volume)
    if move is None or (command.id and command.id != move.id) or (command.problem and move.problem):
        if command.id:
            return Outcome(duplicate=True)
        raise Refused("not-moving", f"{command.volume} is not being moved")
    if command.problem:
        return _fail(tables, change, move, command.problem)
    if not move.problem:
        _discard(tables, change, move)
        _tell_users(change, "volume-move-cancelled", move)
    if not move.problem and _is_drained(tables, move.source):
        # Otherwise, it would begin again.
        tables.volumes.moving.moves[move.id] = msgspec.structs.replace(move, problem="the move was cancelled")
    else:
        del tables.volumes.moving.moves[move.id]
    places_changed(tables, change, move.source, move.target)
    return Outcome(services=True)


def _is_drained(tables: ClusterTables, engine: str) -> bool:
    """Check whether the engine is being drained with its volumes, so that they move automatically."""
    nodes = tables.nodes
    return any(node.moves_volumes and nodes.engine_of(node.number) == engine for node in nodes.present())


def _fail(tables: ClusterTables, change: Change, move: VolumeMove, why: str) -> Outcome:
    _discard(tables, change, move)
    tables.volumes.moving.moves[move.id] = msgspec.structs.replace(move, problem=why)
    places_changed(tables, change, move.source, move.target)
    _tell_users(change, "volume-move-failed", move, reason=why)
    return Outcome(services=True)


def _discard(tables: ClusterTables, change: Change, move: VolumeMove) -> None:
    """Order the deletion of a move's incomplete copies."""
    id = move.id if tables.rules >= Rules.MOVES_DISCARD_OWN_COPIES else 0
    for volume in move.volumes:
        _leave(tables, change, move.target, volume, is_kept=False, move=id)


def _leave(tables: ClusterTables, change: Change, engine: str, volume: str, *, is_kept: bool, move: int = 0) -> None:
    """Record a leftover, unless the volume is in a pool, where the data counts as one of the pool's copies."""
    if tables.nodes.with_engine(engine) and tables.volumes.pool_with(volume) is None:
        leftover = Leftover(id=change.index, engine=engine, volume=volume, is_kept=is_kept, move=move)
        tables.volumes.moving.leftovers[engine, volume] = leftover


def _forget_failed(tables: ClusterTables, volumes: tuple[str, ...]) -> None:
    """Forget the failed moves of these volumes, because they are being tried again."""
    for volume in volumes:
        move = tables.volumes.moving.move_of(volume)
        if move is not None:
            del tables.volumes.moving.moves[move.id]


def _tell_users(change: Change, kind: str, move: VolumeMove, **more: str) -> None:
    """An event for each volume that has a name."""
    for volume in move.named_volumes:
        change.emit(kind, volume=volume, name=move.node, **more)


def volume_removed(tables: ClusterTables, change: Change, command: VolumeRemoved) -> Outcome:
    """Forget a leftover that an engine has deleted."""
    volumes = tables.volumes
    found = [
        leftover
        for leftover in volumes.moving.leftovers.values()
        if (leftover.id, leftover.volume) == (command.id, command.volume)
    ]
    gone = [leftover for leftover in found if not leftover.is_kept]
    for leftover in gone:
        del volumes.moving.leftovers[leftover.engine, leftover.volume]
        forget_copy(tables, leftover.engine, leftover.volume)
        tell_engines(tables, change, leftover.engine)
    return Outcome(duplicate=not gone, services=bool(gone))


def take_report(tables: ClusterTables, change: Change, reported: Tasks) -> None:
    """Release the old copy of a volume once a replica runs with the new one."""
    leftovers = tables.volumes.moving.leftovers
    if not leftovers:
        return
    for task in reported.running():
        for leftover in _replaced(tables, mounted_by(tables, task), tables.nodes.engine_of(task.node)):
            leftovers[leftover.engine, leftover.volume] = msgspec.structs.replace(leftover, is_kept=False)
            tell_engines(tables, change, leftover.engine)


def _replaced(tables: ClusterTables, volumes: tuple[str, ...], engine: str) -> Iterator[Leftover]:
    """Yield the old copies of the volumes that a replica now uses on this engine.

    Volumes that are being restored are skipped: their replica is an old one that has not ended yet, and the new copy is
    still being made. Directories are skipped, too, because they belong to the user.
    """
    moving = tables.volumes.moving
    volumes = tuple([volume for volume in volumes if volume not in moving.restoring and not is_directory(volume)])
    for leftover in tuple(moving.leftovers.values()):
        if (
            leftover.is_kept
            and leftover.volume in volumes
            and leftover.engine != engine
            and not moving.is_arriving(leftover)
        ):
            yield leftover


HANDLERS: Handlers = {
    MoveVolume: move_volume,
    ContinueVolumeMove: continue_move,
    EndVolumeMove: end_move,
    VolumeRemoved: volume_removed,
}
