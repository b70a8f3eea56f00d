"""Keeps the record of each pool in line with the services of its stack, and with the places of its volumes."""

from msgspec.structs import replace

from ..specs.service import is_temporary, runtime_of
from ..specs.volumes import SLOT, name_of, staying_mounts
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service
from ..tables.volume_places import places_changed, store_pool, tasks_with
from ..tables.volumes import VolumeTable
from ..values.changes import Change
from ..values.copies import Pool, Target


def review_pools(tables: ClusterTables, change: Change) -> None:
    """Update the records of all pools after a command has changed the state."""
    pools, index = tables.volumes.pools, change.index
    stacks = [service.stack for service in tables.services.with_copies()]
    if not (pools or stacks or tables.volumes.moving.held):
        return
    for stack in sorted({*pools, *filter(None, stacks)}):
        pool = _follow_places(tables, change, pools[stack]) if stack in pools else None
        pool = _follow_services(tables, pool or Pool(stack=stack, id=index, epoch=index, revision=index, count=1))
        store_pool(tables, change, _follow_work(tables, _follow_hosts(tables, pool)))
    if (held := find_held(tables.volumes)) != tables.volumes.moving.held:
        tables.volumes.moving.held = held
        places_changed(tables, change)


def find_held(volumes: VolumeTable) -> dict[str, str]:
    """Find the volumes whose replicas wait for a pool, each with a phrase that follows "it is"."""
    held: dict[str, str] = {}
    if not volumes.awaits_answers:
        return held
    for pool in volumes.pools.values():
        new = [name for name in pool.entering if not volumes.copies(name) and name not in volumes.without_data]
        held |= dict.fromkeys([*new, *pool.converting], "being prepared for copies")
        held |= {name: "being made an ordinary volume" for name in pool.converting if name in pool.volumes}
        if pool.handover is not None and pool.source is not None and volumes.nodes.is_reachable(pool.source):
            held |= dict.fromkeys(pool.volumes, "being handed over to another host")
        if pool.is_chosen:
            held |= dict.fromkeys(pool.volumes, "failing over to another host")
    return held


def with_source(pool: Pool, engine: str, epoch: int, handed_over: int = 0) -> Pool:
    """Exchange the roles of the source and a target. No target is an heir until it has a copy from the new source."""
    assert pool.source is not None
    others = [replace(target, heir_since=0, handed_over=0) for target in pool.targets if target.engine != engine]
    targets = *others, Target(engine=pool.source, has_copy=True, handed_over=handed_over)
    if pool.takeovers:
        known = [
            replace(takeover, has_returned=takeover.has_returned or takeover.former_engine == engine)
            for takeover in pool.takeovers
        ]
        pool = replace(pool, takeover=known[-1], earlier_takeovers=tuple(known[:-1]))
    ended = replace(pool, successor=None, is_chosen=False, converting=(), handover=None)
    return replace(ended, source=engine, epoch=epoch, targets=targets)


def _follow_places(tables: ClusterTables, change: Change, pool: Pool) -> Pool | None:
    """Update a pool for volumes that were removed, and for moves that have finished. Return None if a user has chosen
    other data, for example with a restore."""
    places = tables.volumes.places
    pool = replace(pool, volumes=tuple([name for name in pool.volumes if name in places]))
    engines = tuple(dict.fromkeys([engine for name in pool.volumes for engine in places[name].engines]))
    if engines in ((), (pool.source,)):
        return pool
    has_moved = any(pool.move_round) and len(engines) == 1 and engines[0] in pool.target_engines
    return with_source(pool, engines[0], change.index) if has_moved else None


def _follow_services(tables: ClusterTables, pool: Pool) -> Pool:
    """Adapt a pool to its stack's services. Volumes outlive their services, so they only leave the pool if the stack
    continues without copies."""
    services = [service for service in tables.services.of_stack(pool.stack) if not is_temporary(service.spec)]
    count = max([service.spec.copies for service in services], default=pool.count)
    names = [name for service in services for name in _list_copied(tables.volumes, service)]
    others = [other for other in tables.volumes.pools.values() if other.stack != pool.stack]
    taken = [name for other in others for name in (*other.wanted, *other.volumes)]
    taken += [database.volume for database in tables.databases.values()]
    wanted = sorted({*pool.volumes, *names}.difference(taken)) if count > 1 else []
    users = [service.name for service in tables.services if any(name in pool.volumes for name in service.volumes)]
    users += [tables.services.all[number].name for number in tasks_with(tables, *pool.volumes).service_numbers()]
    return replace(pool, count=count, wanted=tuple(wanted), services=tuple(sorted(set(users))))


def _list_copied(volumes: VolumeTable, service: Service) -> list[str]:
    """List the volumes that a service wants copied. A volume that does not exist yet is only listed if replicas are to
    run."""
    spec = service.spec
    if spec.copies < 2 or spec.is_global or runtime_of(spec, ("container",)) != "container":
        return []
    names = [name_of(mount, service.stack) for mount in staying_mounts(spec.volumes) if mount.type == "volume"]
    may_run = spec.replicas and not service.is_stopped
    return [name for name in names if SLOT not in name and (may_run or name in volumes.places)]


def _follow_hosts(tables: ClusterTables, pool: Pool) -> Pool:
    exists = tables.nodes.with_engine
    if not (pool.wanted or pool.volumes or pool.converting):
        pool = replace(pool, source=None, targets=(), retired=pool.engines)
    elif not pool.volumes and pool.source is not None and not exists(pool.source):
        pool = replace(pool, source=None, converting=())
    targets = tuple([target for target in pool.targets if exists(target.engine)])
    pool = replace(pool, targets=targets, retired=tuple(filter(exists, pool.retired)))
    return pool if pool.successor in pool.target_engines else replace(pool, successor=None, is_chosen=False)


def _follow_work(tables: ClusterTables, pool: Pool) -> Pool:
    moving, move = tables.volumes.moving, tables.volumes.move_of_pool(pool)
    is_unused = False
    if pool.converting and pool.source is not None:
        is_unused = not tasks_with(tables, *pool.converting).on(tables.nodes.using(pool.source))
    is_restoring = any(name in moving.restoring for name in pool.volumes)
    handover = pool.handover if pool.volumes else None
    return replace(
        pool,
        is_unused=is_unused,
        is_restoring=is_restoring,
        handover=replace(handover, stopped_since=0) if handover and is_restoring else handover,
        move_round=(0, 0) if move is None else (move.id, move.round),
    )
