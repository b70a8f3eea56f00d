"""Handles the anonymous volumes of services whose other volumes have backups.

A backup contains the anonymous volumes below its volume (`backup_users.py`), and checks whether the others have files.
Only files that no backup has may tie a service to a lost host.
"""

from collections.abc import Iterator
from posixpath import normpath

from ..specs.directories import contains
from ..specs.volumes import Volume, is_among, is_anonymous, name_of, slot_with
from ..values.volume_backups import AnonymousPath
from .move_targets import connected
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.services import Service


def list_anonymous_paths(tables: ClusterTables, volume: str) -> tuple[AnonymousPath, ...]:
    """List the anonymous volumes of all services that use a volume."""
    users = [service for service in tables.services if is_among(volume, service.volumes)]
    return tuple([path for service in users for path in _list_paths(service, volume)])


def _list_paths(service: Service, volume: str) -> Iterator[AnonymousPath]:
    spec = service.spec
    mounts = {normpath(mount.target): mount for mount in spec.volumes}
    for path, mount in mounts.items():
        # Whoever writes such a mount, as for node_modules, wants these files apart from the volume around them.
        if mount.type == "volume" and not mount.source:
            yield AnonymousPath(service=service.name, path=path)
    if not service.has_volumes:
        return
    for path in service.volume_paths:
        if path in mounts:
            continue
        around = [target for target in mounts if contains(target, path)]
        is_below = bool(around) and is_among(volume, (name_of(mounts[max(around, key=len)], service.stack),))
        yield AnonymousPath(service=service.name, path=path, is_below=is_below and not spec.is_job)


def bring_empty_volumes(tables: ClusterTables, volume: str, engine: str) -> None:
    """Let services create their anonymous volumes on the engine that now has the data of `volume`.

    This only applies if they were empty, or part of the last backup. Nothing is deleted on the former engine."""
    if volume not in tables.backups or not tables.backups[volume].empty:
        return
    group = connected(tables, volume)
    for name in filter(is_anonymous, group):
        service = tables.services.find(slot_with(name)[0])
        if service is not None and is_among(volume, service.volumes) and _was_empty(tables, service, group):
            tables.volumes.places[name] = Volume(name=name, engines=(engine,), is_used=True)


def _was_empty(tables: ClusterTables, service: Service, volumes: tuple[str, ...]) -> bool:
    """Check whether the latest backup of any of these volumes lacks no file of the service's anonymous volumes."""
    records = [tables.backups[name] for name in volumes if name in tables.backups and is_among(name, service.volumes)]
    latest = max(records, key=lambda record: record.newest.time_ms if record.newest else 0)
    are_paths_known = bool(service.volume_paths) or not service.has_volumes
    return are_paths_known and all(path in latest.empty for path in _list_paths(service, latest.volume))
