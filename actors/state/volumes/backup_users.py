"""What a backup has to know of the services that use its volume. None of this is used in `apply`."""

from collections.abc import Iterator

from ..specs.databases.backups import holds_database
from ..specs.directories import contains, normalized
from ..specs.volumes import has_no_name, is_among, name_of, of_slot, written_mounts
from ..tables.volume_places import list_slots_with_data
from ..values.volume_backups import ReplicaMount, is_enclosed
from .anonymous_data import list_anonymous_paths
from .backed_up import BackedUp, backed_up
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.services import Service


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


def map_enclosed_services(tables: ClusterTables) -> dict[str, list[str]]:
    """Find the services whose anonymous volumes are all below volumes with backups, and name these volumes."""
    enclosing: dict[str, dict[str, str]] = {}
    for backup in backed_up(tables.services):
        mounts = [*list_replica_mounts(tables, backup.volume)]
        for anonymous in list_anonymous_paths(tables, backup.volume):
            paths = enclosing.setdefault(anonymous.service, {})
            paths.setdefault(anonymous.path, "")
            if is_enclosed(anonymous, mounts):
                paths[anonymous.path] = backup.volume
    return {service: [*paths.values()] for service, paths in enclosing.items() if all(paths.values())}


def _list_slots(tables: ClusterTables, service: Service) -> list[int]:
    """List the slots in which the replicas run, or would run. A service without replicas keeps the data of one."""
    count = max(service.replicas, 1)
    with_data = list_slots_with_data(tables, service.name)
    return [*dict.fromkeys([*with_data, *range(1, count + 1)])][:count]


def _describe_mount(service: Service, slot: int, target: str) -> ReplicaMount:
    others = [normalized(mount.target) for mount in service.spec.volumes if not has_no_name(mount)]
    inner = tuple([path for path in others if path != target and contains(target, path)])
    return ReplicaMount(service=service.name, number=service.data_number, slot=slot, target=target, inner=inner)
