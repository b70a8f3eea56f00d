"""Finds the members of a database that should not be its primary, and the members that should move to another host."""

from ..state.machine import ClusterState
from ..state.standbys.standbys import free_places
from ..state.values.standbys import Database


def leaving_members(state: ClusterState, database: Database) -> list[int]:
    """List the members that should not be the primary: members on hosts that are being drained or no longer suitable,
    and the last member that an update has to replace. A user's switchover comes first."""
    if database.passed_over:
        return list(database.passed_over)
    nodes = state.node_table()
    record = state.service(database.service)
    assert record is not None
    tasks = state.desired_tasks(database.service)
    outdated = tasks.not_of_version(record.template)
    if len(outdated) == 1 and state.active_update(database.service) is not None:
        return [task.slot - 1 for task in outdated]
    unwanted = (nodes.draining & ~nodes.with_open_neighbour()) | ~nodes.suitable(record.spec)
    return [task.slot - 1 for task in tasks.on(unwanted)]


def next_to_move(state: ClusterState, database: Database) -> int | None:
    """Choose a standby whose host is no longer suitable, or is drained with its volumes, if another host has room for
    it."""
    nodes = state.node_table()
    record = state.service(database.service)
    assert record is not None
    unsuitable = ~nodes.suitable(record.spec)
    emptied = nodes.only([node.number for node in nodes.among(nodes.draining) if node.moves_volumes])
    moving = state.desired_tasks(database.service).on(unsuitable | (emptied & ~nodes.with_open_neighbour()))
    standbys = [task.slot - 1 for task in moving if task.slot - 1 != database.group.primary]
    if not standbys:
        return None
    has_room = nodes.room().fits(state.service_table().known(database.service).needs) > 0
    return standbys[0] if (free_places(state.volume_table(), database) & ~unsuitable & has_room).any() else None
