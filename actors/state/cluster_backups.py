"""Applies commands about the backups of the cluster itself."""

from msgspec.structs import replace

from .tables.cluster_tables import ClusterTables, Handlers
from .values.changes import Change
from .values.cluster_backups import ClusterBackups
from .values.commands import RecordClusterBackup, StopClusterBackups
from .values.records import Outcome


def record_backup(tables: ClusterTables, change: Change, command: RecordClusterBackup) -> Outcome:
    """Record an attempt to back up the cluster. New settings only take effect once a backup with them has succeeded, so
    a mistake cannot disable working backups."""
    tables.backup_key = tables.backup_key or command.ssh_key
    known, settings = tables.cluster_backups, command.settings
    is_current = known is not None and known.settings == settings
    if command.snapshot is not None and (is_current or command.is_new):
        tables.cluster_backups = ClusterBackups(settings=settings, newest=command.snapshot, tried_ms=command.began_ms)
    elif known is not None and is_current:
        tables.cluster_backups = replace(known, tried_ms=command.began_ms, problem=command.problem)
    return Outcome()


def stop_backups(tables: ClusterTables, change: Change, command: StopClusterBackups) -> Outcome:
    """Forget the settings. The repository keeps its backups."""
    known, tables.cluster_backups = tables.cluster_backups, None
    return Outcome(duplicate=known is None)


HANDLERS: Handlers = {RecordClusterBackup: record_backup, StopClusterBackups: stop_backups}
