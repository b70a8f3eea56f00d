"""Finds the volumes that have backup settings."""

from typing import NamedTuple

from ..specs.backups import VolumeBackup
from ..specs.volumes import SLOT, name_of, of_slot
from ..tables.services import Service, ServiceTable


class BackedUp(NamedTuple):
    """A volume with the service that has its settings."""

    volume: str
    service: str
    settings: VolumeBackup


def backed_up(services: ServiceTable) -> tuple[BackedUp, ...]:
    """All volumes with backups, with the names that they have on their engines."""
    found = {backup.volume: backup for service in services.backed_up() for backup in _of_service(service)}
    return tuple(found.values())


def _of_service(service: Service) -> list[BackedUp]:
    mounts = {mount.source: mount for mount in service.spec.volumes}
    found = []
    for settings in service.spec.backups:
        if settings.volume not in mounts:
            continue
        name = name_of(mounts[settings.volume], service.stack)
        names = [of_slot((name,), slot + 1)[0] for slot in range(service.replicas)] if SLOT in name else [name]
        found += [BackedUp(name, service.name, settings) for name in names]
    return found
