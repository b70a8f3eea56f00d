"""Applies commands about the copies of a volume: which one is used, and which are deleted."""

from shlex import quote

import msgspec

from ..rules import Rules
from ..specs.directories import is_directory
from ..specs.volumes import Volume
from ..standbys import standbys
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.volume_places import forget_copy, tasks_with, tell_engines
from ..values.changes import Change
from ..values.commands import ForgetVolume, UseVolume
from ..values.records import Outcome, Refused
from .anonymous_data import bring_empty_volumes
from .known_data import record_data
from .ranks import raise_ranks
from .undone_jobs import mark_undone_jobs


def use_volume(tables: ClusterTables, change: Change, command: UseVolume) -> Outcome:
    """Continue with the data that an engine has. The proposer of the command has already told the user which data that
    is."""
    nodes, volumes, name = tables.nodes, tables.volumes, command.name
    engine, known = nodes.engine_of(nodes.known(command.node).number), volumes.places.get(name)
    volumes.moving.check_volume_is_idle(name)
    is_missing = name in volumes.without_data
    if not volumes.copies(name) and not is_missing:
        raise Refused("unknown-volume", f"there is no volume {name}")
    volumes.moving.check_deleted(engine, name, command.node)
    database = tables.databases.with_volume(name)
    if database is not None and not command.accepts_loss:
        why = f"the other hosts of {database.service} may have commits that {command.node} lacks"
        raise Refused("only-copy", f"{why}; wait until one of them is back, or add --accept-loss to do without these")
    is_chosen = known is not None and known.engines == (engine,) and known.is_chosen and not known.has_data
    if is_chosen and not is_missing and database is None:
        return Outcome(duplicate=True)
    elsewhere = tasks_with(tables, name).on(~nodes.using(engine))
    if database is not None and database.group.primary is None:
        elsewhere = elsewhere.on(~nodes.ready)  # Its members serve nobody, and end with their group.
    for task in elsewhere.on(nodes.ready):
        service = tables.services.all[task.service].name
        raise Refused("in-use", f"{service} uses {name} {volumes.where(name)}; scale it to 0 first")
    if is_missing or (known is not None and engine not in known.engines):
        mark_undone_jobs(tables, (name,), age_ms=float("inf"))
    raise_ranks(tables, change, (name,), engine)
    volumes.places[name] = Volume(name=name, engines=(engine,), is_used=True, is_chosen=True)
    volumes.moving.leftovers.pop((engine, name), None)
    bring_empty_volumes(tables, name, engine)
    if name in tables.backups:
        tables.backups[name] = tables.backups[name].with_other_data()
    tables.lose(change, elsewhere.desired())
    if known is not None and known.has_data:
        record_data(tables, tasks_with(tables, name))
        tell_engines(tables, change, engine)  # A replica may be waiting for data that has vanished.
    standbys.begin_again(tables, change, name)
    change.emit("volume-used", volume=name, name=command.node)
    return Outcome(services=True)


def forget_volume(tables: ClusterTables, change: Change, command: ForgetVolume) -> Outcome:
    """Forget a copy that an engine is about to remove. Refused if a replica uses it, or if replicas would continue with
    its data, unless the user accepts that loss."""
    nodes, volumes, name = tables.nodes, tables.volumes, command.name
    engine = nodes.engine_of(nodes.known(command.node).number)
    volumes.moving.check_volume_is_idle(name)
    leftover = volumes.moving.leftovers.get((engine, name))
    if engine not in volumes.copies(name) and leftover is None:
        raise Refused("unknown-volume", f"{command.node} has no volume {name}")
    for task in tasks_with(tables, name).on(nodes.using(engine)):
        service = tables.services.all[task.service].name
        raise Refused("in-use", f"{service} uses {name} on {command.node}; scale it to 0 first")
    _check_pool_source(tables, name, engine)
    others = [other for other in volumes.copies(name) if other != engine and nodes.is_reachable(other)]
    known = volumes.places.get(name)
    is_newest = known is not None and engine in known.engines
    if tables.rules >= Rules.VOLUMES_ARE_LISTED and volumes.is_undecided(name) and not command.accepts_loss:
        why = f"{command.node} may have the newest data of {name}; choose a copy with `raftyard volume use`"
        raise Refused("only-copy", f"{why}, or add --accept-loss to delete this one")
    is_discarded = leftover is not None and (not leftover.is_kept or is_directory(name))
    if (is_newest or not others) and not is_discarded and not command.accepts_loss:
        what = "the only copy" if not others else "the newest data"
        how = "forget it, which leaves its files where they are" if is_directory(name) else "delete it"
        raise Refused("only-copy", f"{command.node} has {what} of {name}; add --accept-loss to {how}")
    volumes.moving.leftovers.pop((engine, name), None)
    if known is not None and is_newest:
        left = tuple([other for other in known.engines if other != engine])
        if left:
            volumes.places[name] = msgspec.structs.replace(known, engines=left)
        else:
            del volumes.places[name]
            volumes.moving.reinstate_old_copies(name)
    forget_copy(tables, engine, name)
    change.emit("volume-removed", volume=name, name=command.node)
    return Outcome(services=True)


def _check_pool_source(tables: ClusterTables, name: str, engine: str) -> None:
    """Refuse to forget the volume of a lost host if that would also delete the copies in its pool, which the user does
    not intend."""
    nodes, pool = tables.nodes, tables.volumes.pool_with(name)
    if pool is not None and engine == pool.source and not nodes.is_reachable(engine):
        for node in nodes.with_engine(*[target.engine for target in pool.targets if target.has_copy]):
            advice = f"continue there first with `raftyard volume use {quote(name)} {quote(node.name)} --accept-loss`"
            raise Refused("other-copy", f"this would also delete the copy on {node.name}; {advice}")


def other_copy_refusal(volume: str, node: str) -> Refused:
    """Build the refusal for an operation that would replace this node's copy of a volume."""
    found = f"{node} has another copy of {volume}, which may contain data that exists nowhere else"
    how = "delete its files there, and forget it" if is_directory(volume) else "delete it"
    remove = f"{how} with `raftyard volume remove {quote(volume)} --node {quote(node)}`"
    return Refused("other-copy", f"{found}; choose another node, or {remove}")


HANDLERS: Handlers = {ForgetVolume: forget_volume}
