"""Applies what the leader and users decide about pools."""

from shlex import quote

from msgspec.structs import replace

from ..specs.volumes import Volume
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.volume_places import places_changed, store_pool, tasks_with, tell_engines
from ..values.changes import Change
from ..values.commands import DecidePool, EndVolumeMove, UseVolume
from ..values.copies import Pool, PoolStep, Takeover, Target
from ..values.records import Outcome, Refused
from ..volumes.commands import use_volume
from ..volumes.moves import end_move
from ..volumes.ranks import raise_ranks
from ..volumes.undone_jobs import repeat_jobs
from .review import with_source
from .survey import list_convertible

MAX_EARLIER_TAKEOVERS = 4


def decide_pool(tables: ClusterTables, change: Change, command: DecidePool) -> Outcome:
    """Apply a step, unless the pool has changed since the leader looked."""
    pool = tables.volumes.pools.get(command.stack)
    if pool is None or pool.revision != command.revision:
        return Outcome(duplicate=True)
    store_pool(tables, change, _apply_step(tables, change, pool, command.step))
    return Outcome(services=True)


def _apply_step(tables: ClusterTables, change: Change, pool: Pool, step: PoolStep) -> Pool:
    match step.verb:
        case "place":
            retired = tuple([engine for engine in pool.engines if engine != step.engine])
            return replace(pool, source=step.engine, epoch=change.index, targets=(), retired=retired)
        case "convert":
            converting = list_convertible(tables, pool)
            tables.stop_or_lose(change, tasks_with(tables, *converting).desired())
            return replace(pool, converting=converting)
        case "settle":
            return _settle_volumes(tables, change, pool, step)
        case "seal":
            return replace(pool, successor=step.engine)
        case "unseal":
            return replace(pool, successor=None, is_chosen=False)
        case "take-over":
            return _take_over(tables, change, pool, step)
    return _change_target(pool, step, change.index)


def _change_target(pool: Pool, step: PoolStep, index: int) -> Pool:
    engine, targets = step.engine, {target.engine: target for target in pool.targets}
    retired = [other for other in pool.retired if other != engine]
    match step.verb:
        case "add":
            targets[engine] = Target(engine=engine)
        case "confirm" | "distrust":
            targets[engine] = Target(engine=engine, has_copy=True)
        case "trust":
            targets[engine] = Target(engine=engine, has_copy=True, heir_since=index)
        case "retire":
            del targets[engine]
            retired.append(engine)
    return replace(pool, targets=tuple(targets.values()), retired=tuple(retired))


def _settle_volumes(tables: ClusterTables, change: Change, pool: Pool, step: PoolStep) -> Pool:
    """Record which volumes the pool contains. Earlier copies may lack some of them, so there are no heirs."""
    assert pool.source is not None
    places = tables.volumes.places
    for name in step.volumes:
        has_data = name in places and places[name].has_data
        places[name] = Volume(name=name, engines=(pool.source,), is_used=True, is_chosen=True, has_data=has_data)
    places_changed(tables, change)
    targets = tuple([replace(target, heir_since=0) for target in pool.targets])
    return replace(pool, volumes=step.volumes, converting=(), failure=step.failure, targets=targets)


def stop_stack(tables: ClusterTables, change: Change, pool: Pool) -> None:
    """End the replicas that use a pool, and its move."""
    if (move := tables.volumes.move_of_pool(pool)) is not None:
        end_move(tables, change, EndVolumeMove(volume=move.volumes[0], id=move.id))
    tables.stop_or_lose(change, tasks_with(tables, *pool.volumes).desired())


def place_volumes(tables: ClusterTables, change: Change, pool: Pool, engine: str, event: str) -> None:
    """Let the replicas of a pool continue with the data on another engine."""
    stop_stack(tables, change, pool)
    for name in pool.volumes:
        tables.volumes.places[name] = Volume(name=name, engines=(engine,), is_used=True, is_chosen=True)
        if name in tables.backups:
            tables.backups[name] = replace(tables.backups[name].with_other_data(), job=None)
        change.emit(event, volume=name, name=tables.nodes.with_engine(engine)[0].name)
    places_changed(tables, change)


def _take_over(tables: ClusterTables, change: Change, pool: Pool, step: PoolStep) -> Pool:
    assert pool.source is not None
    nodes = tables.nodes
    node, former = nodes.with_engine(step.engine)[0].name, nodes.among(nodes.using(pool.source))[0].name
    raise_ranks(tables, change, pool.volumes, step.engine)
    place_volumes(tables, change, pool, step.engine, "volume-used")
    takeover = Takeover(
        node=node,
        former_node=former,
        former_engine=pool.source,
        former_epoch=pool.epoch,
        data_ms=step.data_ms,
        at_ms=step.at_ms,
        # A forecast has no times, and assumes a current copy.
        jobs=repeat_jobs(tables, change, pool.volumes, step.at_ms - step.data_ms) if step.at_ms else (),
    )
    pool = with_source(pool, step.engine, change.index)
    return replace(pool, takeover=takeover, earlier_takeovers=pool.takeovers[-MAX_EARLIER_TAKEOVERS:])


def use_volume_or_copy(tables: ClusterTables, change: Change, command: UseVolume) -> Outcome:
    """Make a target the source of a whole pool. Choosing any other data ends the pool, and a new one begins."""
    nodes, volumes, name, node = tables.nodes, tables.volumes, command.name, command.node
    pool, engine = volumes.pool_with(name), nodes.engine_of(nodes.known(node).number)
    if pool is None:
        return use_volume(tables, change, command)
    if (pool.is_chosen and engine == pool.successor) or (engine == pool.source and not command.accepts_loss):
        return Outcome(duplicate=True)
    for task in tasks_with(tables, *pool.volumes).running().on(nodes.ready & ~nodes.with_health("broken")):
        if engine == pool.source:
            return Outcome(duplicate=True)
        advice = f"`raftyard volume move {quote(name)} {quote(node)}` moves it without loss"
        raise Refused("in-use", f"{tables.services.all[task.service].name} runs {volumes.where(name)}; {advice}")
    has_copy = any(target.engine == engine and target.has_copy for target in pool.targets)
    if not command.accepts_loss:
        lack = "may lack the last writes" if has_copy else "has no copy"
        raise Refused("only-copy", f"{node} {lack} of {pool.stack}; add --accept-loss to continue there anyway")
    if not has_copy:
        outcome = use_volume(tables, change, command)
        tell_engines(tables, change, *volumes.pools.pop(pool.stack).engines)
        return replace(outcome, duplicate=False, services=True)
    if pool.is_restoring:
        for volume in pool.volumes:
            volumes.moving.check_volume_is_idle(volume)
    if not nodes.is_reachable(engine):
        raise Refused("unreachable", f"{node} is down; choose another node")
    store_pool(tables, change, replace(pool, successor=engine, is_chosen=True))
    return Outcome(services=True)


HANDLERS: Handlers = {DecidePool: decide_pool, UseVolume: use_volume_or_copy}
