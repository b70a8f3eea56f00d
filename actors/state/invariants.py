"""Conditions that hold for the replicated state after every command. Tests and simulations check them each time."""

import numpy as np

from .specs.volumes import LOST, Volume, is_anonymous
from .tables.cluster_tables import ClusterTables
from .tables.tasks import Rows
from .tables.volumes import VolumeTable
from .tasks.plans import MAX_SLOT
from .values.copies import Pool
from .values.number_runs import distinct
from .values.standbys import MEMBERS, Database
from .values.task_states import TaskState


def check(tables: ClusterTables) -> None:
    """Raises AssertionError if the state is inconsistent. For tests and invariant checkers."""
    t, nodes = tables.tasks, tables.nodes
    live = np.flatnonzero(t.service >= 0)
    assert np.all(np.diff(t.id) > 0), "task ids are not in ascending order"
    assert len(t) == live.size, f"{len(t)} tasks counted, {live.size} found"
    assert np.all(t.state[live] < TaskState.COMPLETE), "a task that has ended is still kept"
    wanted = live[t.desired[live] == TaskState.RUNNING]
    _check_versions(tables)
    _check_capacity(tables, wanted)
    _check_devices(tables, wanted)
    removed = np.array([record.status == "removed" for record in nodes.records], dtype=bool)
    assert not np.any(removed[t.node[live]]), "a task is on a node that was removed"
    places = t.service[wanted].astype(np.int64) * (MAX_SLOT + 1) + t.slot[wanted]
    # Sorting is many times as fast as np.unique.
    assert np.all(np.diff(np.sort(places)) > 0), "two tasks are wanted running in one slot"
    ready = nodes.ready[t.node[wanted]]
    _check_counts(tables, wanted[ready], wanted[~ready])
    _check_indexes(tables)
    _check_data(tables)


def _check_capacity(tables: ClusterTables, wanted: Rows) -> None:
    t, nodes = tables.tasks, tables.nodes
    units = {name: np.zeros(len(tables.needs.all), dtype=np.int64) for name in nodes.resources}
    for kind in distinct(t.needs[wanted]):
        for name, many in (("slots", tables.needs.all[kind].slots), *tables.needs.all[kind].more):
            units[name][kind] += many
    found = {}
    for name, of_kind in units.items():
        sums = np.zeros(nodes.size, dtype=np.int64)
        np.add.at(sums, t.node[wanted], of_kind[t.needs[wanted]])
        found[name] = sums.tolist()
    assert found == nodes.used_columns(), f"taken: counted {nodes.used_columns()}, found {found}"
    assert not nodes.overdrawn(), f"over capacity: {nodes.overdrawn()}"
    assert np.array_equal(
        nodes.open, [r.status == "ready" and r.availability == "active" and r.health != "broken" for r in nodes.records]
    )


def _check_devices(tables: ClusterTables, wanted: Rows) -> None:
    """Check that devices have been selected for each task with GPUs. `_check_capacity` checks how much of them is in
    use."""
    kinds = [tables.needs.all[kind] for kind in distinct(tables.tasks.needs[wanted])]
    assert not any(kind.gpus for kind in kinds), "a task has devices that were never chosen"


def _check_counts(tables: ClusterTables, placed: Rows, lost: Rows) -> None:
    t, many = tables.tasks, tables.services.next_number
    on_ready, on_down = (
        np.bincount(t.service[placed], minlength=many),
        np.bincount(t.service[lost], minlength=many),
    )
    running = np.bincount(t.service[placed[t.state[placed] == TaskState.RUNNING]], minlength=many)
    found_running = {number: int(running[number]) for number in np.flatnonzero(running).tolist()}
    assert dict(sorted(tables.running.items())) == found_running, f"{found_running} run, {tables.running} counted"
    for service in tables.services.all.values():
        found = (int(on_ready[service.number]), int(on_down[service.number]))
        assert found == (service.placed, service.lost), f"{service.name}: {found} found, {service} counted"
        if not service.is_removed:
            belonging = tables.belonging(service)
            assert belonging == (service.replicas, service.misplaced), f"{service}: {belonging} found"
    unsettled = [service.number for service in tables.services.unsettled()]
    assert unsettled == [s.number for s in tables.services if not s.is_settled], f"unsettled: {unsettled}"


def _check_indexes(tables: ClusterTables) -> None:
    t = tables.tasks
    for service in tables.services.all.values():
        found = t.of_service(service.number).rows
        assert np.array_equal(found, np.flatnonzero(t.service == service.number)), f"{service.name}: tasks not found"
    for node in tables.nodes.records:
        found = t.of_node(node.number).rows
        assert np.array_equal(found, np.flatnonzero(t.node == node.number)), f"{node.name}: tasks not found"


def _check_versions(tables: ClusterTables) -> None:
    """Check what `Service` states about its version numbers, and `UpdateStatus` about its end."""
    for service in tables.services.all.values():
        templates = (service.template, service.admitted or 0, service.last_started, service.last_listened)
        newest = max(*templates, service.pulls, service.simulated_until)
        assert newest <= service.version, f"{service.name} refers to version {newest}, but is at {service.version}"
        if (update := service.update) is not None:
            is_unfinished = update.is_active or update.is_paused
            assert is_unfinished == (update.completed_ms is None), f"{service.name} has an inconsistent {update}"


def _check_data(tables: ClusterTables) -> None:
    """Check what the records of volumes, backups, pools, moves and standbys state about themselves."""
    volumes = tables.volumes
    for volume in volumes.places.values():
        _check_volume(volume)
    for record in tables.backups.values():
        assert record.seen_on is not None or not record.is_missing, f"{record.volume} is missing on no engine"
    for pool in volumes.pools.values():
        _check_pool(pool, volumes)
    if volumes.moving.moves:
        _check_moves(volumes)
    for database in tables.databases.values():
        _check_database(database)


def _check_volume(volume: Volume) -> None:
    assert volume.engines, f"{volume} is nowhere"
    assert LOST not in volume.engines or len(volume.engines) == 1, f"{volume} is both lost and on an engine"
    assert volume.is_used or not volume.has_data, f"{volume} has data, but was never used"
    assert not volume.is_spare or is_anonymous(volume.name), f"{volume} is spare, but has a name"


def _check_pool(pool: Pool, volumes: VolumeTable) -> None:
    assert pool.id <= pool.epoch <= pool.revision, f"{pool} has its log entries out of order"
    assert len(set(pool.engines)) == len(pool.engines), f"{pool} gives an engine two roles"
    for name in pool.volumes:
        place = volumes.places.get(name)
        assert place is not None and place.engines == (pool.source,), f"{place} is not at the source of {pool}"
    for target in pool.targets:
        assert target.has_copy or not target.heir_since, f"{pool} has an heir without a copy"
    assert pool.successor is None or pool.successor in pool.target_engines, f"the successor of {pool} is no target"
    assert pool.successor is not None or not pool.is_chosen, f"{pool} is chosen without a successor"
    assert pool.converting or not pool.is_unused, f"{pool} is unused, but converts nothing"
    assert pool.handover is None or pool.volumes, f"{pool} hands over no volumes"


def _check_moves(volumes: VolumeTable) -> None:
    moving: list[str] = []
    for move in volumes.moving.moves.values():
        assert move.source != move.target, f"{move} leads to its source"
        assert move.first_round <= move.round, f"{move} is before its first round"
        if move.problem:
            continue
        for name in move.volumes:
            place = volumes.places.get(name)
            assert place is None or move.source in place.engines, f"{place} has left the source of {move}"
            assert name not in moving, f"{name} is in two moves"
            moving.append(name)


def _check_database(database: Database) -> None:
    service, group = database.service, database.group  # The record itself has a secret.
    engines = [engine for engine in database.engines if engine is not None]
    assert len(database.engines) == MEMBERS, f"{service} has {len(database.engines)} members"
    assert len(set(engines)) == len(engines), f"members of {service} share an engine: {engines}"
    assert group.primary is None or group.line[-1][0] == group.epoch, f"the primary of {service} has another epoch"
    assert group.primary is None or group.founder in (None, group.primary), f"{service} has not elected its founder"
