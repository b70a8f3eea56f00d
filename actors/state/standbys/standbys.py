"""Keeps a group for each service with standbys, assigns hosts to its members, and applies the leader's decisions.

A group ends when its service or the `standbys` setting is removed. The volume then stays on the host of the last
primary, which has every acknowledged commit, so the next group or a single replica continues with that data. Once that
host is known to have lost its disk, the setting cannot be removed until there is a new primary. A loss that nobody has
noticed yet is treated as if it had happened after the removal.
"""

from msgspec.structs import replace

from ..specs.volumes import Volume
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import Service
from ..tables.volume_places import places_changed
from ..tables.volumes import VolumeTable
from ..values.changes import Change
from ..values.commands import DecideStandbys, RebuildStandby, RecordDataMount, SwitchPrimary
from ..values.number_runs import Mask
from ..values.records import Outcome, Refused
from ..values.standbys import ADOPTED, MEMBERS, Database, Group, apply, with_item


def review(tables: ClusterTables, change: Change) -> None:
    """Update the groups after a command has changed services or nodes."""
    databases = tables.databases
    if not databases and not tables.services.is_watched:
        return
    for database in list(databases.values()):
        service = tables.services.find(database.service)
        if service is None or not service.spec.standbys or service.volumes != (database.volume,):
            del databases[database.service]
            _stop_replicas(tables, change, service)
        else:
            _forget_removed_hosts(tables, change, database)
    for service in tables.services.with_standbys():
        if service.name not in databases:
            begin(tables, change, service)


def begin(tables: ClusterTables, change: Change, service: Service) -> None:
    """Start a new group with the data that the volume has now. Standbys stay on their hosts, and copy it."""
    nodes, [volume] = tables.nodes, service.volumes
    before = tables.databases.get(service.name)
    former = [engine for engine in before.engines if engine is not None] if before else []
    kept = [
        engine for engine in former if engine not in tables.volumes.engines_with(volume) and nodes.with_engine(engine)
    ]
    engines = (None, *sorted(kept, key=lambda engine: not nodes.is_reachable(engine)), None, None)[:MEMBERS]
    database = Database(service=service.name, volume=volume, number=change.index, group=Group(), engines=engines)
    tables.databases[service.name] = database
    _stop_replicas(tables, change, service)


def begin_again(tables: ClusterTables, change: Change, volume: str) -> None:
    """Begin a database's group again if a user has chosen other data for its volume."""
    if (database := tables.databases.with_volume(volume)) is not None:
        begin(tables, change, tables.services.known(database.service))


def _stop_replicas(tables: ClusterTables, change: Change, service: Service | None) -> None:
    """Stop a service's replicas. Members and ordinary replicas never run side by side, because both would accept
    writes."""
    if service is not None:
        tables.stop_or_lose(change, tables.replicas_of(service))
    places_changed(tables, change)


def _forget_removed_hosts(tables: ClusterTables, change: Change, database: Database) -> None:
    engines = tuple(
        [engine if engine is not None and tables.nodes.with_engine(engine) else None for engine in database.engines]
    )
    if engines != database.engines:
        tables.databases[database.service] = replace(database, engines=engines)
        places_changed(tables, change)


def places_of(volumes: VolumeTable, database: Database, member: int) -> Mask:
    """Return the nodes on which a member can start: the nodes of its host or, if it has none yet, of any host without a
    member. The founder is placed before the other members."""
    nodes = volumes.nodes
    volume, engine, founder = database.volume, database.engines[member], database.group.founder
    if member == founder:
        return volumes.holding(volume)
    if volume in volumes.moving.restoring or (founder is not None and database.engines[founder] is None):
        return nodes.only([])
    if engine is not None:
        return nodes.using(engine)
    return free_places(volumes, database)


def free_places(volumes: VolumeTable, database: Database) -> Mask:
    """The nodes of hosts that could get a member."""
    taken = [engine for engine in database.engines if engine is not None]
    return ~volumes.nodes.using(*taken, *volumes.moving.engines_with_leftovers(database.volume))


def has_member_with_data(volumes: VolumeTable, volume: str) -> bool:
    """Whether a member of a database can be reached with its copy of this volume, which is newer than any backup."""
    database = volumes.databases.with_volume(volume)
    engines = () if database is None or database.group.founder is not None else database.engines
    reachable = [engine for engine in engines if engine is not None and volumes.nodes.is_reachable(engine)]
    return any(volume in volumes.found.get(engine, ()) for engine in reachable)


def claim(tables: ClusterTables, service: Service, slot: int, node: int) -> bool:
    """Decide whether a member may start in this slot on this node. If so, it stays on that engine."""
    nodes, volumes, member = tables.nodes, tables.volumes, slot - 1
    database = tables.databases.get(service.name)
    if database is None or not 0 <= member < MEMBERS or not places_of(volumes, database, member)[node]:
        return False
    engine = nodes.engine_of(node)
    if database.engines[member] is None and member == database.group.founder:
        if volumes.copies(database.volume):
            database = replace(database, group=ADOPTED)
        place_volume(volumes, database, engine)
    tables.databases[service.name] = replace(database, engines=with_item(database.engines, member, engine))
    return True


def place_volume(volumes: VolumeTable, database: Database, engine: str) -> None:
    volumes.places[database.volume] = Volume(name=database.volume, engines=(engine,), is_used=True, is_chosen=True)


def decide(tables: ClusterTables, change: Change, command: DecideStandbys) -> Outcome:
    """Apply a step of the protocol."""
    nodes, volumes, decision = tables.nodes, tables.volumes, command.decision
    before = tables.databases.get(command.service)
    is_current = before is not None and (before.number, before.group.epoch) == (command.number, decision.epoch)
    if before is None or not is_current or before.volume in volumes.moving.restoring:
        return Outcome(duplicate=True)
    engine = before.engines[decision.member]
    if decision.verb == "release":
        return _release(tables, change, before, decision.member)
    if decision.verb == "elect" and engine is None:
        return Outcome(duplicate=True)  # Its host has been removed.
    database = replace(before, group=apply(before.group, decision), secret=before.secret or decision.disk)
    if decision.address and database.group.primary == decision.member:
        database = replace(database, address=decision.address)
    if database.group.primary is not None:
        database = replace(database, has_lost_place=False)
    elif before.group.founder is None and engine in volumes.engines_with(before.volume):
        has_other_disk = database.group.disks[decision.member] != before.group.disks[decision.member]
        database = replace(database, has_lost_place=before.has_lost_place or has_other_disk)
    if database.group.epoch != before.group.epoch:
        database = replace(database, rebuilding=None)
    if before.group.primary is None and database.group.primary is not None:
        database = replace(database, passed_over=())
    tables.databases[command.service] = database
    if before.group.primary is None and database.group.primary is not None and engine is not None:
        place_volume(volumes, database, engine)
        places_changed(tables, change)
        node = nodes.with_engine(engine)[0].name
        change.emit("primary-elected", service=command.service, slot=decision.member + 1, name=node)
    return Outcome(services=True)


def _release(tables: ClusterTables, change: Change, database: Database, member: int) -> Outcome:
    """Release a standby from its host. Its copy of the volume stays there."""
    if database.group.founder is not None or database.group.primary in (None, member):
        return Outcome(duplicate=True)
    tables.databases[database.service] = replace(database, engines=with_item(database.engines, member, None))
    replicas = tables.replicas_of(tables.services.known(database.service))
    tables.release(change, replicas.in_slots([member + 1]), "tasks-stopped")
    places_changed(tables, change)
    return Outcome(services=True)


def record_data_mount(tables: ClusterTables, change: Change, command: RecordDataMount) -> Outcome:
    if (database := tables.databases.get(command.service)) is None:
        return Outcome(duplicate=True)
    tables.databases[command.service] = replace(database, data_mount=command.mount)
    return Outcome(services=True)


def switch_primary(tables: ClusterTables, change: Change, command: SwitchPrimary) -> Outcome:
    database = _with_standbys(tables, command.name, command.members)
    passed_over = tuple([member for member in range(MEMBERS) if member not in command.members])
    tables.databases[command.name] = replace(database, passed_over=passed_over)
    return Outcome(services=True)


def rebuild_standby(tables: ClusterTables, change: Change, command: RebuildStandby) -> Outcome:
    """Order a standby to copy its data again. Its container is replaced, because it may hang, or have a driver that
    does not know the order."""
    database = _with_standbys(tables, command.name, (command.member,))
    if database.rebuilding not in (None, command.member):
        raise Refused("busy", f"the other standby of {command.name} is being rebuilt; wait until it streams")
    tables.databases[command.name] = replace(database, rebuilding=command.member)
    replicas = tables.replicas_of(tables.services.known(command.name))
    tables.stop_or_lose(change, replicas.in_slots([command.member + 1]))
    return Outcome(services=True)


def _with_standbys(tables: ClusterTables, name: str, members: tuple[int, ...]) -> Database:
    """Return a database, or raise Refused unless these members are still its standbys."""
    database = tables.databases.get(name)
    if database is None or database.group.founder is not None or database.group.primary in (None, *members):
        raise Refused("busy", f"the primary of {name} is changing; try again in a moment")
    return database


HANDLERS: Handlers = {
    DecideStandbys: decide,
    RecordDataMount: record_data_mount,
    SwitchPrimary: switch_primary,
    RebuildStandby: rebuild_standby,
}
