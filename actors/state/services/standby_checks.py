"""Refuses deployments that would break the guarantees of a database with standbys."""

from collections.abc import Collection, Mapping
from shlex import quote

from ..rules import Rules
from ..specs.service import ServiceSpec, is_temporary
from ..specs.volumes import Owner, staying_mounts, volumes_of
from ..tables.cluster_tables import ClusterTables
from ..values.major_upgrades import major_version
from ..values.records import Refused
from ..values.standbys import MEMBERS


def check_standbys(
    tables: ClusterTables, stack: str, specs: Mapping[str, ServiceSpec], leaving: Collection[str] = ()
) -> None:
    """Raises Refused if services of a stack cannot have these specs. `leaving` are removed in the same command."""
    for name in [name for name in tables.upgrades if name in specs]:
        _check_edition(tables, stack, name, specs[name])
    if not tables.databases and not any(spec.standbys for spec in specs.values()):
        return
    for name, spec in specs.items():
        before = tables.databases.get(name)
        keeps_group = before is not None and spec.standbys and volumes_of(spec, Owner(name, stack)) == (before.volume,)
        if before is not None and before.data_mount and not keeps_group:
            why = f"the data of {name} is not in the volume {before.volume}, so this change would lose it"
            first = f"first mount that volume at {before.data_mount}, deploy it with its standbys"
            raise Refused("invalid", f"{why}; {first}, and wait until all is well")
        if spec.standbys:
            _check_database(tables, stack, name, spec)
        elif before is not None and before.has_lost_place:
            why = f"the last primary of {name} has lost its data, so it would start empty without its standbys"
            other = f"continue with one copy: raftyard volume use {quote(before.volume)} NODE --accept-loss"
            raise Refused("busy", f"{why}; wait until one of them is the primary, or {other}")
    others = [other for other in tables.services if other.name not in specs and other.name not in leaving]
    others = [other for other in others if not is_temporary(other.spec)]
    mounted = {other.name: other.volumes for other in others}
    mounted |= {name: volumes_of(spec, Owner(name, stack)) for name, spec in specs.items()}
    with_standbys = [other.name for other in others if other.spec.standbys] + [
        name for name in specs if specs[name].standbys
    ]
    for database in with_standbys:
        [volume] = mounted[database]
        for name in [name for name in mounted if name != database and volume in mounted[name]]:
            why = f"{name} mounts {volume}, the data of {database}, whose primary can change its host"
            raise Refused("invalid", f"{why}; remove that mount, and let {name} connect to the database")


def _check_database(tables: ClusterTables, stack: str, name: str, spec: ServiceSpec) -> None:
    nodes, service = tables.nodes, tables.services.find(name)
    if not stack and not spec.networks:
        raise Refused("invalid", f"the standbys of {name} need a network; deploy it as a stack, or give it `networks`")
    if service is not None and service.spec.standbys:
        before, now = major_version(service.spec.image), major_version(spec.image)
        # A founder that refuses its data needs the image of that data's version.
        is_unfounded = tables.databases[name].group.founder is not None and not tables.replicas_of(service).running()
        if before and now and before != now and not (is_unfounded and tables.rules >= Rules.DATABASES_ARE_UPGRADED):
            why = f"{name} cannot change from PostgreSQL {before} to {now} by a deployment"
            advice = (
                f"run `raftyard service upgrade {quote(name)} {quote(spec.image)}`"
                if now > before
                else f"keep version {before}"
            )
            raise Refused("invalid", f"{why}; {advice}")
        return
    able = nodes.among(nodes.suitable(spec) & nodes.is_present)
    hosts = len(dict.fromkeys([nodes.engine_of(node.number) for node in able]))
    if hosts < MEMBERS:
        why = f"{name} and its standbys need {MEMBERS} hosts, but can run on {hosts}"
        raise Refused("invalid", f"{why}; add hosts, relax its constraints, or remove `standbys`")
    for volume in volumes_of(spec, Owner(name, stack)):
        tables.volumes.moving.check_volume_is_idle(volume)


def _check_edition(tables: ClusterTables, stack: str, name: str, spec: ServiceSpec) -> None:
    """Raise Refused if a spec still describes the database as it was before a major upgrade or its revert, or if it
    already uses the new volume while the upgrade is in progress."""
    upgrade, volumes = tables.upgrades[name], volumes_of(spec, Owner(name, stack))
    if upgrade.is_active and upgrade.target.volume in volumes:
        raise Refused("invalid", f"{name} is still being upgraded; deploy this when the upgrade has finished")
    switch = upgrade.switch
    if switch is None or not tables.volumes.copies(switch.current.volume):
        return
    old, new, targets = switch.former, switch.current, [mount.target for mount in staying_mounts(spec.volumes)]
    if new.volume in volumes:
        is_outdated = spec.image == old.image != new.image or targets == [old.mount.target] != [new.mount.target]
    else:
        is_outdated = any(volume in switch.retired for volume in volumes)
    if is_outdated:
        why = f"{name} was {'reverted' if switch.is_revert else 'upgraded'} to {new.image}, and now uses {new.volume}"
        raise Refused("invalid", f"{why}; in your Compose file, {switch.describe_edits()}")
