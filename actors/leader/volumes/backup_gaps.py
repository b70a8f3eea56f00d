"""Finds data that a user expects in the backups of a volume, but that is missing from them."""

from collections.abc import Iterator

from ...problems.kinds import problem
from ...problems.volumes import unpaused_problems
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.specs.databases.backups import find_data_mount
from ...state.specs.databases.images import REDIS, find_database
from ...state.specs.directories import normalized
from ...state.tables.volume_backups import BackupRecord
from ...state.values.volume_backups import EMPTY, AnonymousPath, is_enclosed
from ...state.volumes.backed_up import BackedUp


def find_gaps(state: ClusterState, backed_up: tuple[BackedUp, ...]) -> Iterator[ProblemView]:
    """Find the gaps of all volumes. An empty backup is only reported if nothing else explains it."""
    records, reported = state.volumes.backups(), set[str]()
    for backup in backed_up:
        record = records.get(backup.volume)
        newest = None if record is None else record.newest
        gaps = list(_find_misplaced_databases(state, backup.volume, _list_left_out(state, backup.volume, record)))
        if newest is not None and newest.lacks:
            paths = " and ".join(newest.lacks)
            gaps.append(problem("backup-incomplete", service=backup.service, volume=backup.volume, paths=paths))
        yield from gaps
        reported.update(state.volumes.services_with(backup.volume))
        if newest is None or gaps or not state.volumes.is_in_use(backup.volume):
            continue
        if newest.is_unsaved:
            yield problem("backup-unsaved", service=backup.service, volume=backup.volume)
        elif newest.history == EMPTY:
            yield problem("backup-empty", service=backup.service, volume=backup.volume)
    yield from _find_forgotten_databases(state, backed_up, reported)
    yield from _find_unpaused_databases(state)


def _find_unpaused_databases(state: ClusterState) -> Iterator[ProblemView]:
    services = state.service_table()
    for stack in dict.fromkeys([service.stack for service in services.backed_up()]):
        if stack:
            yield from unpaused_problems([service.spec for service in services.of_stack(stack) if service.replicas])
    for service in services.backed_up():
        if not service.stack and service.replicas:
            yield from unpaused_problems([service.spec])


def _list_left_out(state: ClusterState, volume: str, record: BackupRecord | None) -> list[AnonymousPath]:
    """List the anonymous volumes that may have files, and are not part of a volume's backups. They are assumed to have
    files until a backup has found them empty."""
    mounts = state.volumes.replica_mounts(volume)
    paths = [path for path in state.volumes.anonymous_paths(volume) if record is None or path not in record.empty]
    return [path for path in paths if not is_enclosed(path, mounts)]


def _find_misplaced_databases(
    state: ClusterState, volume: str, anonymous: list[AnonymousPath]
) -> Iterator[ProblemView]:
    """Find databases that do not write to the path at which the backed-up volume is mounted."""
    for path in anonymous:
        service = state.service(path.service)
        mount = None if service is None else find_data_mount(service.spec, [path.path])
        if mount is not None and not mount.source and normalized(mount.target) == normalized(path.path):
            yield problem("database-not-backed-up", service=path.service, volume=volume, path=path.path)


def _find_forgotten_databases(
    state: ClusterState, backed_up: tuple[BackedUp, ...], reported: set[str]
) -> Iterator[ProblemView]:
    """Find databases without backups in stacks whose other volumes have backups. A Redis without a volume counts as a
    cache."""
    owners = {backup.service: backup.volume for backup in reversed(backed_up)}
    services = state.service_table()
    volumes = {service.stack: owners[service.name] for service in services.backed_up() if service.name in owners}
    for stack, volume in volumes.items():
        if not stack:
            continue
        for service in services.of_stack(stack):
            if service.name in reported or not service.replicas or find_database(service.spec.image) in (None, REDIS):
                continue
            mount = find_data_mount(service.spec, service.volume_paths if service.has_volumes else ())
            if mount is not None and not mount.source:
                yield problem("database-not-backed-up", service=service.name, volume=volume, path=mount.target)
