"""Lets a release wait while its data is backed up.

A deployment that allows time for backups holds back every service that it has changed, if the stack has backups. The
previous release serves meanwhile. That is all that `apply` decides: the leader says which volumes are backed up, if
any, and when the wait is over (`leader/volumes/release_backups.py`). The results become part of the release.

If a backup fails, the wait ends, but its services keep `awaits_backup`. The next deployment makes them wait for
another attempt, unless it skips the backups. A job that has failed without a backup waits likewise.
"""

from collections.abc import Iterable

from msgspec.structs import replace

from ..rules import Rules
from ..services.outcomes import record_failure
from ..services.running_jobs import runs_once
from ..specs.backups import VolumeBackup
from ..specs.service import is_temporary
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.releases import ReleaseHistory, Subject, subject_of
from ..tables.services import Service, is_completed
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused
from ..values.releases import BackupWait, ReleaseBackup
from ..volumes.backups import cancel_job, start_job

SKIPPED = "a later change did not wait for it"


def review_wait(
    tables: ClusterTables, change: Change, command: c.Command, subject: Subject, services: list[Service]
) -> None:
    """Hold back the services of a log entry for backups, or let them start, once its release has been recorded."""
    history = tables.releases.histories[subject]
    if isinstance(command, c.RestoreRelease):
        history.backup_within_s = 0.0
        _let_go(tables, change, subject, services)
        return
    if isinstance(command, c.PutStack | c.PutService) and command.backup_within_s is not None:
        history.backup_within_s, deployed_at = command.backup_within_s, change.index
        # The deployment may also have returned to what still runs.
        unchanged = [service for service in services if service.awaits_backup and _has_started(tables, service)]
        _let_go(tables, change, subject, unchanged if command.backup_within_s else services)
        is_scaling = isinstance(command, c.PutService) and command.scales
        if command.backup_within_s and not is_scaling:
            _hold_retries(tables, change, subject, history, services)
    elif isinstance(command, c.Observe):
        deployed_at = history.last_change.index  # A host has found an image that this deployment asked for.
    else:
        return
    # A first release has none to return to.
    is_released = len(history.releases) > 1 and history.releases[-1].origin.index == deployed_at
    if not (is_released and history.backup_within_s and _list_settings(tables, subject)):
        return
    if changed := [service for service in services if _has_new_version(tables, change, service)]:
        _hold(tables, change, subject, history, changed)


def _hold_retries(
    tables: ClusterTables, change: Change, subject: Subject, history: ReleaseHistory, services: list[Service]
) -> None:
    """Hold back what a deployment tries again, until the release has its backups."""
    newest = history.releases[-1]
    is_backed_up = bool(newest.backups) and all(backup.state == "made" for backup in newest.backups)
    retried = [service for service in services if tables.releases.lacks_backup(service)]
    needed = _list_settings(tables, subject)
    if tables.rules < Rules.RETRIED_JOBS_NEED_BACKUPS:
        needed = [settings for settings in needed if settings.required_for_release]
    if needed and not is_backed_up and len(history.releases) > 1:
        retried += [service for service in services if _is_due_job(service) and not service.awaits_backup]
    if not retried:
        return
    # After a failure, all backups are made again, because they would lack the latest writes. Complete ones stay,
    # because a part of the release may have changed the data since.
    if not is_backed_up and subject not in tables.releases.backup_waits:
        tables.releases.store_wait(subject, BackupWait(release=newest.number))
    _hold(tables, change, subject, history, retried)


def _is_due_job(service: Service) -> bool:
    return runs_once(service) and not service.placed and service.done < service.replicas


def _list_settings(tables: ClusterTables, subject: Subject) -> list[VolumeBackup]:
    """List the settings of the volumes that are backed up before releases."""
    own = [service for service in tables.services.backed_up() if subject_of(service.stack, service.name) == subject]
    return [settings for service in own for settings in service.spec.backups if settings.before_release]


def _has_new_version(tables: ClusterTables, change: Change, service: Service) -> bool:
    """Check whether this entry has given a service a version that has not started yet."""
    if service.updated_index != change.index or service.spec.is_cron or is_temporary(service.spec):
        return False
    return bool(service.replicas or service.spec.is_global) and not _has_started(tables, service)


def _has_started(tables: ClusterTables, service: Service) -> bool:
    return is_completed(service) or bool(tables.replicas_of(service).of_version(service.template))


def _hold(
    tables: ClusterTables, change: Change, subject: Subject, history: ReleaseHistory, services: list[Service]
) -> None:
    """Make these services wait for the release's backups. A release that overtakes a waiting release shares its
    backups, because the earlier release has not changed any data yet."""
    newest = history.releases[-1]
    wait = tables.releases.backup_waits.get(subject) or BackupWait(release=newest.number, backups=newest.backups)
    names = tuple(dict.fromkeys([*wait.services, *[service.name for service in services]]))
    for service in services:
        service.awaits_backup = True
    wait = replace(wait, index=change.index, services=names, within_s=history.backup_within_s)
    tables.releases.store_wait(subject, wait)


def _let_go(tables: ClusterTables, change: Change, subject: Subject, services: list[Service]) -> None:
    for service in services:
        if service.awaits_backup:
            service.awaits_backup = False
    wait = tables.releases.backup_waits.get(subject)
    if wait is not None and not any(service.awaits_backup for service in _find_services(tables, wait.services)):
        _end_wait(tables, change, subject, SKIPPED)


def decide(tables: ClusterTables, change: Change, command: c.DecideReleaseBackups) -> Outcome:
    """Carry out the leader's next step for a release that waits."""
    subject = subject_of(command.stack, command.service)
    wait = tables.releases.backup_waits.get(subject)
    if wait is None or wait.index != command.index:
        return Outcome(duplicate=True)
    backups = {backup.volume: backup for backup in (*wait.backups, *command.backups)}
    for start in command.starts:
        try:
            start_job(tables, change, start)
            backups[start.volume] = ReleaseBackup(volume=start.volume, state="running")
        except Refused as refusal:
            backups[start.volume] = ReleaseBackup(volume=start.volume, state="failed", problem=refusal.outcome.reason)
    tables.releases.store_wait(subject, replace(wait, until_ms=command.until_ms, backups=tuple(backups.values())))
    if command.is_over:
        _end_wait(tables, change, subject, command.problem, fails_release=command.fails_release)
    return Outcome(services=True)


def _end_wait(
    tables: ClusterTables, change: Change, subject: Subject, problem: str, *, fails_release: bool = False
) -> None:
    """Let all services start, or fail. Backups that have not ended are cancelled, and have failed with this problem."""
    wait, backups = tables.releases.backup_waits[subject], []
    for backup in wait.backups:
        record = tables.backups.get(backup.volume)
        if backup.state == "running" and record is not None and record.job is not None and record.job.release:
            cancel_job(tables, change, c.CancelBackupJob(volume=backup.volume))
        backups.append(backup if backup.has_ended else replace(backup, state="failed", problem=problem))
    tables.releases.store_wait(subject, replace(wait, backups=tuple(backups)))
    del tables.releases.backup_waits[subject]
    for service in _find_services(tables, wait.services):
        if fails_release and service.awaits_backup:
            record_failure(tables, service)
        else:
            service.awaits_backup = False


def _find_services(tables: ClusterTables, names: Iterable[str]) -> list[Service]:
    return [service for name in names if (service := tables.services.find(name)) is not None]


HANDLERS: Handlers = {c.DecideReleaseBackups: decide}
