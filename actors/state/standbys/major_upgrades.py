"""Upgrades a database with standbys to a new major version, and reverts that.

A temporary service, the successor, builds a complete group on a new volume. One log entry then gives that group to the
database. Until that entry, the old group has every commit and the new one has no clients, so failing is always safe.
"""

from shlex import quote

from msgspec.structs import replace

from ..access import owners
from ..services import commands as service_commands
from ..services.stopping import stop_replicas
from ..services.volume_sharing import declare_volumes
from ..specs.service import ServiceSpec
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import Service
from ..tables.volume_moves import Leftover
from ..tables.volume_places import places_changed
from ..values import commands as c
from ..values.changes import Change
from ..values.major_upgrades import NEXT_PHASE, Edition, Switch, Upgrade, major_version
from ..values.records import Outcome, Refused
from ..values.standbys import MEMBERS, Database, Decision, Group, apply
from . import standbys
from .upgrade_specs import current_edition, new_edition, successor_spec, with_edition


def begin_upgrade(tables: ClusterTables, change: Change, command: c.UpgradeDatabase) -> Outcome:
    """Start the successor on the hosts of the database."""
    service, database = _resting_database(tables, command.name)
    _check_upgrade(service, database, command.image)
    last = tables.upgrades.get(service.name)
    upgrade = Upgrade(
        service=service.name,
        number=change.index,
        phase="checking",
        target=new_edition(tables, service, command.image, command.mount),
        template=service.template,
        group=database.number,
        # The founder is beside the primary, so the dump stays on one host.
        engines=tuple(
            sorted(
                [engine for engine in database.engines if engine is not None],
                key=lambda engine: engine not in tables.volumes.engines_with(database.volume),
            )
        ),
        switch=None if last is None else last.switch,
    )
    if tables.services.find(upgrade.successor) is not None:
        raise Refused("exists", f"the upgrade needs the name {upgrade.successor}; rename that service first")
    tables.upgrades[service.name] = upgrade
    successor = tables.add_service(upgrade.successor)
    successor.stack = service.stack
    spec = successor_spec(service, upgrade.target)
    _declare(tables, change, successor, spec)
    service_commands.set_spec(tables, change, successor, spec)
    tables.databases[successor.name] = Database(
        service=successor.name,
        volume=upgrade.target.volume,
        number=change.index,
        group=Group(),
        engines=upgrade.engines,
        secret=database.secret,  # With the same password, it can read the old primary.
    )
    standbys.place_volume(tables.volumes, tables.databases[successor.name], upgrade.engines[0])
    places_changed(tables, change)
    return Outcome(services=True)


def _resting_database(tables: ClusterTables, name: str) -> tuple[Service, Database]:
    service, database = tables.services.known(name), tables.databases.get(name)
    if database is None:
        raise Refused("invalid", f"{name} has no standbys; name a database that has `standbys: 2`")
    for upgrade in tables.upgrades.active():
        if name in (upgrade.service, upgrade.successor):
            cancel = f"raftyard service upgrade {quote(upgrade.service)} --cancel"
            raise Refused("invalid", f"{upgrade.service} is being upgraded; wait for that, or run `{cancel}`")
    tables.volumes.moving.check_volume_is_idle(database.volume)
    return service, database


def _check_upgrade(service: Service, database: Database, image: str) -> None:
    name, old, new = service.name, major_version(service.spec.image), major_version(image)
    if 0 < new <= old:
        advice = "for a minor version, change the image and deploy it" if new == old else "choose a newer image"
        raise Refused("invalid", f"{name} already has PostgreSQL {old}; {advice}")
    if database.group.founder is not None or None in database.engines or database.data_mount:
        raise Refused("invalid", f"{name} is not ready for an upgrade; wait until `raftyard status` says all is well")
    if current_edition(service).mount.driver_opts:
        why = f"a second volume with the driver_opts of {database.volume} would have the same files"
        raise Refused("invalid", f"{why}; restore a dump into a new service instead")


def advance_upgrade(tables: ClusterTables, change: Change, command: c.AdvanceUpgrade) -> Outcome:
    upgrade = tables.upgrades.get(command.service)
    if upgrade is None or (upgrade.number, upgrade.phase) != (command.number, command.phase):
        return Outcome(duplicate=True)
    if command.failure:
        _fail(tables, change, upgrade, command.failure)
        return Outcome(services=True)
    tables.upgrades[upgrade.service] = replace(upgrade, phase=NEXT_PHASE[upgrade.phase])
    successor = tables.services.known(upgrade.successor)
    if upgrade.phase == "checking":
        tables.databases[upgrade.service] = _in_next_epoch(tables.databases[upgrade.service])
    elif upgrade.phase == "copying":
        stop_replicas(tables, change, successor)
    else:
        group = _in_next_epoch(tables.databases.pop(successor.name))
        edition = replace(upgrade.target, pinned=current_edition(successor).pinned)
        service_commands.remove_service(tables, change, c.RemoveService(name=successor.name))
        _switch(tables, change, tables.services.known(upgrade.service), edition, is_revert=False)
        tables.databases[upgrade.service] = replace(group, service=upgrade.service)
    return Outcome(services=True)


def _in_next_epoch(database: Database) -> Database:
    """Begin the next epoch, which ends all sessions. If possible, the same primary is elected again, because ALTER
    SYSTEM only applies to that member."""
    group = database.group
    others = () if group.primary is None else tuple([member for member in range(MEMBERS) if member != group.primary])
    return replace(database, group=apply(group, Decision("begin", group.epoch)), passed_over=others, rebuilding=None)


def _switch(tables: ClusterTables, change: Change, service: Service, edition: Edition, *, is_revert: bool) -> None:
    """Switch a service to another edition, replacing all members at once. This is not an update, so it is never rolled
    back."""
    upgrade, former = tables.upgrades[service.name], current_edition(service)
    earlier = () if upgrade.switch is None else upgrade.switch.retired
    retired = tuple([volume for volume in (*earlier, former.volume) if volume != edition.volume])
    switch = Switch(former=former, current=edition, retired=retired, at_ms=change.at_ms, is_revert=is_revert)
    tables.upgrades[service.name] = replace(upgrade, switch=switch)
    tables.stop_or_lose(change, tables.replicas_of(service))
    spec = with_edition(service.spec, edition)
    _declare(tables, change, service, spec)
    service.become(spec, change.index)
    service.previous = service.update = None
    service_commands.finish_change(tables, change, service)
    if edition.pinned:
        service.pin(service.template, edition.pinned)
    places_changed(tables, change)


def _declare(tables: ClusterTables, change: Change, service: Service, spec: ServiceSpec) -> None:
    owners.record(tables, service.stack, (spec,))
    declare_volumes(tables, change, service, spec)


def cancel_upgrade(tables: ClusterTables, change: Change, command: c.CancelUpgrade) -> Outcome:
    service_commands.check_version(command.name, tables.services.known(command.name), command.version)
    upgrade = tables.upgrades.get(command.name)
    if upgrade is None or not upgrade.is_active:
        raise Refused("no-update", f"{command.name} is not being upgraded")
    _fail(tables, change, upgrade, "it was cancelled")
    return Outcome(services=True)


def review(tables: ClusterTables, change: Change) -> None:
    """Fail the upgrades that the last command has interfered with."""
    for upgrade in tables.upgrades.active():
        if reason := _find_interference(tables, upgrade):
            _fail(tables, change, upgrade, reason)


def _find_interference(tables: ClusterTables, upgrade: Upgrade) -> str:
    for name, group in ((upgrade.service, upgrade.group), (upgrade.successor, upgrade.number)):
        database = tables.databases.get(name)
        if database is None or database.number != group or database.volume in tables.volumes.moving.restoring:
            return f"{name} was removed, or given other data"
        if set(database.engines) != set(upgrade.engines):
            return f"{name} has left one of its hosts"
    service = tables.services.known(upgrade.service)
    if service.template != upgrade.template or not service.replicas:
        return f"{service.name} was changed or stopped"
    if tables.services.known(upgrade.successor).version > 1:
        return f"{upgrade.successor} was changed"
    # The successor's members must be known to have ended before others use their volumes.
    down = [engine for engine in upgrade.engines if not tables.nodes.is_reachable(engine)]
    return f"{tables.nodes.with_engine(down[0])[0].name} is down" if down else ""


def _fail(tables: ClusterTables, change: Change, upgrade: Upgrade, reason: str) -> None:
    """Mark an upgrade as failed, and schedule the deletion of its new volume, which no client has used."""
    abandon_upgrade(tables, change, upgrade, reason)
    volume = upgrade.target.volume
    if any(volume in service.volumes for service in tables.services):
        return
    tables.volumes.places.pop(volume, None)
    for member, engine in enumerate(upgrade.engines):
        if tables.nodes.with_engine(engine):
            # Each engine reports the removal by an ID of its own.
            leftover = Leftover(id=change.index - member, engine=engine, volume=volume, is_kept=False)
            tables.volumes.moving.leftovers[engine, volume] = leftover
    places_changed(tables, change, *upgrade.engines)


def abandon_upgrade(tables: ClusterTables, change: Change, upgrade: Upgrade, reason: str) -> None:
    """Remove the successor. The leader's next order lets the old primary admit clients again."""
    tables.upgrades[upgrade.service] = replace(upgrade, phase="failed", reason=reason)
    tables.databases.pop(upgrade.successor, None)
    if tables.services.find(upgrade.successor) is not None:
        service_commands.remove_service(tables, change, c.RemoveService(name=upgrade.successor))


def revert_upgrade(tables: ClusterTables, change: Change, command: c.RevertUpgrade) -> Outcome:
    """Begin a new group with the data of the old version's last primary. The new version's volume stays."""
    service_commands.check_version(command.name, tables.services.known(command.name), command.version)
    (service, database), upgrade = _resting_database(tables, command.name), tables.upgrades.get(command.name)
    switch = None if upgrade is None else upgrade.switch
    if upgrade is None or switch is None or switch.is_revert or switch.current.volume != database.volume:
        raise Refused("no-update", f"{command.name} has no upgrade to revert")
    _check_old_data(tables, switch.former.volume)
    if not command.accept_loss:
        loss = f"{command.name} would return to {switch.former.image}, and lose all writes since its upgrade"
        raise Refused("invalid", f"{loss}; add --accept-loss to give them up")
    tables.upgrades[service.name] = replace(upgrade, phase="reverted", target=switch.current, reason="")
    _switch(tables, change, service, switch.former, is_revert=True)
    standbys.begin(tables, change, service)
    return Outcome(services=True)


def _check_old_data(tables: ClusterTables, volume: str) -> None:
    volumes = tables.volumes
    volumes.moving.check_volume_is_idle(volume)
    for user in [service.name for service in tables.services if volume in service.volumes]:
        raise Refused("in-use", f"{user} uses {volume}; remove that service first")
    copies = [engine for engine in volumes.copies(volume) if volume in volumes.found.get(engine, ())]
    if not copies:
        raise Refused("unknown-volume", f"the old data in {volume} has been removed, so there is no way back")
    if not any(engine in copies and tables.nodes.is_reachable(engine) for engine in volumes.engines_with(volume)):
        advice = (
            f"wait for its host, or choose another copy with `raftyard volume use {quote(volume)} NODE --accept-loss`"
        )
        raise Refused("invalid", f"the last primary's copy of {volume} is not available; {advice}")


HANDLERS: Handlers = {
    c.UpgradeDatabase: begin_upgrade,
    c.AdvanceUpgrade: advance_upgrade,
    c.CancelUpgrade: cancel_upgrade,
    c.RevertUpgrade: revert_upgrade,
}
