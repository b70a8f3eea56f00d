"""Finds data that a user expects in the backups of a volume, but that is missing from them."""

from __future__ import annotations

from collections.abc import Iterator

from ...problems.kinds import problem
from ...problems.volumes import unpaused_problems
from ...responses import ProblemView
from ...state.machine import ClusterState
from ...state.specs.databases.backups import find_data_mount
from ...state.specs.databases.images import REDIS, find_database
from ...state.specs.directories import normalized
from ...state.tables.volume_backups import BackupRecord
from ...state.values.volume_backups import EMPTY, AnonymousPath
from ...state.volumes.backed_up import BackedUp


def find_gaps(state: ClusterState, backed_up: tuple[BackedUp, ...]) -> Iterator[ProblemView]:
    """Find the gaps of all volumes. An empty backup is only reported if nothing else explains it."""
    records, reported = state.volumes.backups(), set[str]()
    for backup in backed_up:
        record = records.get(backup.volume)
        anonymous = [path for path in state.volumes.anonymous_paths(backup.volume) if _may_have_files(path, record)]
        gaps = [
            *_find_hidden_data(backup.volume, anonymous),
            *_find_misplaced_databases(state, backup.volume, anonymous),
        ]
        yield from gaps
        reported.update(state.volumes.services_with(backup.volume))
        newest = None if record is None else record.newest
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


def _may_have_files(path: AnonymousPath, record: BackupRecord | None) -> bool:
    """Check whether an anonymous volume may contain files. It is assumed to, until a backup has found it empty."""
    return record is None or path not in record.empty


def _find_hidden_data(volume: str, anonymous: list[AnonymousPath]) -> Iterator[ProblemView]:
    paths: dict[str, list[str]] = {}
    for path in anonymous:
        if path.is_below:
            paths.setdefault(path.service, []).append(path.path)
    for service, hidden in paths.items():
        yield problem("backup-incomplete", service=service, volume=volume, paths=" and ".join(hidden))


def _find_misplaced_databases(
    state: ClusterState, volume: str, anonymous: list[AnonymousPath]
) -> Iterator[ProblemView]:
    """Find databases that do not write to the path at which the backed-up volume is mounted."""
    for path in anonymous:
        service = state.service(path.service)
        mount = None if service is None or path.is_below else find_data_mount(service.spec, [path.path])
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
