"""Decides who may write to a volume beside a service. Hosts enforce it (`replicas/volumes/writer_checks.py`).

Two services of a stack share a volume if the user has given it to both at the same time. Their current specs cannot
tell: after a volume has passed from one service to another, a rollback of the first one would look like sharing.
"""

import re
from collections.abc import Sequence
from functools import cached_property

from msgspec.structs import replace

from ..specs.databases.files import find_database_files
from ..specs.directories import is_directory
from ..specs.service import ServiceSpec
from ..specs.volumes import SLOT, allows_outsiders, name_of, written_mounts
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service, ServiceTable
from ..tables.versions import earlier_specs, older_templates
from ..values.changes import Change
from ..values.records import Refused
from ..values.removals import RemovedService
from ..values.volume_sharing import AllowedWriters, DeclaredVolume


def declare_volumes(tables: ClusterTables, change: Change, service: Service, spec: ServiceSpec) -> None:
    """Record which volumes the user gives a service. Call this before `spec` replaces its current one."""
    if not (spec.volumes or service.spec.volumes or service.declared_volumes):
        return
    before, names = _declarations(service), written_volumes(spec, service.stack)
    restorable = [service.spec, *earlier_specs(service).values(), *older_templates(service).values()]
    restorable += [] if service.previous is None else [service.previous[1]]
    may_return = {name for older in restorable for name in written_volumes(older, service.stack)}
    after = {
        name: declared if name in names else replace(declared, until_index=declared.until_index or change.index)
        for name, declared in before.items()
        if name in names or name in may_return
    }
    for name in names:
        if name not in after or after[name].until_index is not None:
            after[name] = DeclaredVolume(name=name, since_index=change.index)
    if after != before:
        service.declared_volumes = tuple(after.values())
        # Replicas of other services that have not started yet need to know.
        change.touch([node.number for node in tables.nodes.among(tables.nodes.is_real)])


def volumes_from_before_checks(service: Service) -> tuple[str, ...]:
    """List the volumes that a service has had since before hosts looked for other writers."""
    return tuple([name for name, declared in _declarations(service).items() if declared == DeclaredVolume(name=name)])


def withdrawn_volumes(services: ServiceTable, service: Service, spec: ServiceSpec) -> tuple[str, ...]:
    """List the volumes in a spec of the service that the user has since given to another service instead."""
    names = written_volumes(spec, service.stack)
    ended = [own for own in service.declared_volumes if own.until_index is not None and own.name in names]
    others = services.of_stack(service.stack) if ended else ()
    current = [declared for other in others for declared in other.declared_volumes if declared.until_index is None]
    return tuple([own.name for own in ended if any(new.name == own.name and own.ended_before(new) for new in current)])


def withdraw_volumes(service: Service, names: tuple[str, ...]) -> None:
    """Keep a rollback from sharing these volumes with the services that have taken them over."""
    service.declared_volumes = tuple(
        replace(declared, until_index=1) if declared.name in names else declared
        for declared in service.declared_volumes
    )


def withdraw_forgotten_volumes(change: Change, service: Service, restored: ServiceSpec) -> None:
    """Like `withdraw_volumes`, for a spec so old that it is unknown which services shared its volumes."""
    known = _declarations(service)
    forgotten = [name for name in dict.fromkeys(written_volumes(restored, service.stack)) if name not in known]
    service.declared_volumes += tuple([DeclaredVolume(name=name, since_index=change.index) for name in forgotten])
    withdraw_volumes(service, tuple(forgotten))


def check_no_successor(removed: RemovedService, others: Sequence[Service]) -> None:
    """Raise Refused if another service has taken over a volume of the removed service, as after a rename. If the
    removed service returned, both would write to that volume."""
    for other in others:
        for volume in _volumes_taken_over(removed, other):
            advice = f"remove {other.name} first" + (", or roll back the whole stack" if removed.stack else "")
            raise Refused("in-use", f"{other.name} has taken over {volume} from {removed.definition.name}; {advice}")


def _volumes_taken_over(removed: RemovedService, other: Service) -> list[str]:
    """List the volumes of a removed service that another one only got with that removal, or later."""
    theirs = _declarations(other)
    return [
        name
        for name in written_volumes(removed.definition.spec, removed.stack)
        if name in theirs and theirs[name].until_index is None and theirs[name].since_index >= removed.index
    ]


class VolumeSharing:
    """Determines the allowed writers of volumes for many templates. An instance is only valid as long as no service
    changes."""

    def __init__(self, services: ServiceTable) -> None:
        self._services = services

    def allowed_writers(self, service: Service, template: ServiceSpec) -> tuple[AllowedWriters, ...]:
        """List who may write beside the replicas of a template, for each mount that is not open to everybody."""
        allowed, declarations = [], _declarations(service)
        # A template has no mode.
        files = None if service.spec.is_job else find_database_files(template, service.stack)
        for mount in written_mounts(template):
            is_database = files is not None and files.mount == mount
            if mount.shared and not is_database:
                continue
            name = name_of(mount, service.stack)
            own = declarations.get(name, DeclaredVolume(name=name))
            sharers = [
                other
                for other, theirs in self._by_family.get((service.stack, _family_of(name)), {}).items()
                if mount.shared
                or name not in theirs
                or not (own.ended_before(theirs[name]) or theirs[name].ended_before(own))
            ]
            # Nobody knows with whom a service shared its data before the upgrade.
            is_open = allows_outsiders(mount) or not own.since_index
            allowed.append(
                AllowedWriters(
                    target=mount.target, services=tuple(sharers), includes_outsiders=is_open, is_database=is_database
                )
            )
        return tuple(allowed)

    @cached_property
    def _by_family(self) -> dict[tuple[str, str], dict[str, dict[str, DeclaredVolume]]]:
        """Index the declarations of all services by (stack, family of volumes), service, and volume."""
        index: dict[tuple[str, str], dict[str, dict[str, DeclaredVolume]]] = {}
        for service in self._services:
            declarations = _declarations(service)
            for name in declarations:
                index.setdefault((service.stack, _family_of(name)), {})[service.name] = declarations
        return index


def _family_of(volume: str) -> str:
    """Group names that may mean the same data: `data-1` and `data-{{.Task.Slot}}`, or any two directories."""
    return "/" if is_directory(volume) else re.sub(r"\d", "", volume.replace(SLOT, ""))


def _declarations(service: Service) -> dict[str, DeclaredVolume]:
    unrecorded = {name: DeclaredVolume(name=name) for name in written_volumes(service.spec, service.stack)}
    return unrecorded | {declared.name: declared for declared in service.declared_volumes}


def written_volumes(spec: ServiceSpec, stack: str) -> list[str]:
    """List the volumes and directories to which a spec can write."""
    return [name_of(mount, stack) for mount in written_mounts(spec)]
