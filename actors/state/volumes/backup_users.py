"""What a backup has to know of the services that use its volume. None of this is used in `apply`."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from ..specs.databases.backups import holds_database
from ..specs.directories import contains, normalized
from ..specs.volumes import has_no_name, is_among, name_of, of_slot, written_mounts
from ..tables.volume_places import anonymous_places
from ..values.volume_backups import ReplicaMount

if TYPE_CHECKING:
    from ..tables.cluster_tables import ClusterTables
    from ..tables.services import Service
    from .backed_up import BackedUp


def needs_pause(tables: ClusterTables, backup: BackedUp) -> bool:
    """Check whether the writers of a volume are paused for its backups. A `before` command is taken to write a dump,
    which needs no pause unless the database is in the same volume."""
    settings = backup.settings
    if settings.states_pause or not settings.before:
        return not settings.never_pause
    owner = tables.services.known(backup.service)
    neighbours = tables.services.of_stack(owner.stack) if owner.stack else [owner]
    return holds_database(settings.volume, [service.spec for service in neighbours])


def list_replica_mounts(tables: ClusterTables, volume: str) -> Iterator[ReplicaMount]:
    """List the mounts through which replicas write to a volume, if they can keep anonymous volumes below it."""
    for service in tables.services:
        spec = service.spec
        if spec.is_job or spec.standbys:
            continue
        for mount in written_mounts(spec):
            name = name_of(mount, service.stack)
            if is_among(volume, (name,)) or contains(volume, name):
                slots = [slot for slot in _list_slots(tables, service) if contains(volume, *of_slot((name,), slot))]
                yield from (_describe_mount(service, slot, normalized(mount.target)) for slot in slots)


def _list_slots(tables: ClusterTables, service: Service) -> list[int]:
    """List the slots in which the replicas run, or would run. A service without replicas keeps the data of one."""
    places = anonymous_places(tables, service.name)
    count = max(service.replicas, 1)
    with_data = sorted(places, key=lambda slot: places[slot].is_spare)
    return [*dict.fromkeys([*with_data, *range(1, count + 1)])][:count]


def _describe_mount(service: Service, slot: int, target: str) -> ReplicaMount:
    others = [normalized(mount.target) for mount in service.spec.volumes if not has_no_name(mount)]
    inner = tuple([path for path in others if path != target and contains(target, path)])
    return ReplicaMount(service=service.name, number=service.data_number, slot=slot, target=target, inner=inner)
