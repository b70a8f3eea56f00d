"""Decides the next step for a release that waits for its backups (`state/releases/backups.py`).

The wait is over once every endangered volume has a result, or the time is up. It only fails a release whose backup is
required.
"""

from __future__ import annotations

from ...state.machine import ClusterState
from ...state.tables.releases import Subject
from ...state.values.commands import DecideReleaseBackups, StartBackupJob
from ...state.values.releases import BackupWait, ReleaseBackup
from ...state.volumes.backed_up import BackedUp

SETTLING_SHARE = 1 / 3
"""The fraction of its time limit that a backup spends waiting for replicas that are starting."""


def decide_step(state: ClusterState, subject: Subject, wait: BackupWait, now_ms: int) -> DecideReleaseBackups | None:
    """Decide the next step for a release's backups, or return None if there is nothing to do but wait. `now_ms` is on
    the cluster clock."""
    until_ms = now_ms + round(wait.within_s * 1_000)
    if wait.until_ms:
        until_ms = min(until_ms, wait.until_ms)  # A later deployment can only shorten the time.
    is_late = now_ms >= until_ms
    is_patient = until_ms - now_ms > wait.within_s * 1_000 * (1 - SETTLING_SHARE)
    endangered = {backed.volume: backed for backed in state.list_endangered(subject, wait)}
    known = {backup.volume: backup for backup in wait.backups}
    backups = dict(known)
    for volume in endangered:
        backups.setdefault(volume, ReleaseBackup(volume=volume))
    starts = []
    for volume, backup in backups.items():
        if problem := _find_obstacle(state, backup, is_wanted=volume in endangered):
            backups[volume] = ReleaseBackup(volume=volume, state="failed", problem=problem)
        elif backup.state == "due" and not is_late and _can_start(state, endangered[volume], is_patient=is_patient):
            is_at_rest = not state.desired_tasks(endangered[volume].service)
            starts.append(StartBackupJob(volume=volume, kind="backup", release=wait.release, skips_before=is_at_rest))
    is_done = all(backup.has_ended for backup in backups.values()) and not _may_find_image(state, wait)
    required = [backups[volume] for volume, backed in endangered.items() if _is_required(state, backed)]
    has_failed = any(backup.state == "failed" or (is_late and backup.state != "made") for backup in required)
    problem = ""
    if is_late:
        problem = f"it did not end within {wait.within_s:g} s"
    elif has_failed:
        problem = "the backup of another volume has failed"
    is_over = is_done or is_late or has_failed
    if not (is_over or starts) and backups == known and until_ms == wait.until_ms:
        return None
    return DecideReleaseBackups(
        stack=subject[0],
        service=subject[1],
        index=wait.index,
        until_ms=until_ms,
        backups=tuple([backup for volume, backup in backups.items() if backup != known.get(volume)]),
        starts=() if has_failed else tuple(starts),
        is_over=is_over,
        problem=problem,
        fails_release=has_failed,
    )


def _is_required(state: ClusterState, backup: BackedUp) -> bool:
    return backup.settings.required_for_release and not state.is_trial()  # A trial can make no backups.


def _find_obstacle(state: ClusterState, backup: ReleaseBackup, *, is_wanted: bool) -> str:
    """Return why an unfinished backup can never finish, or an empty string if it still can."""
    record = state.volumes.backups().get(backup.volume)
    job = None if record is None else record.job
    if backup.has_ended:
        return ""
    if job is not None and job.kind == "restore":
        return "the volume was being restored"
    if backup.state == "running":
        return "it was interrupted" if job is None or not job.release else ""
    return "" if is_wanted else "a later change has made it unnecessary"


def _can_start(state: ClusterState, backup: BackedUp, *, is_patient: bool) -> bool:
    """Whether a release's backup can start. An earlier backup has to end first, because it lacks the latest writes. And
    a replica that is starting could neither run `before` nor be paused."""
    record, service = state.volumes.backups().get(backup.volume), state.service_table().known(backup.service)
    if record is not None and record.job is not None and record.job.kind == "backup" and not record.job.follows_restore:
        return False
    is_starting = state.running_count(service.name) < service.replicas - service.held and not service.awaits_backup
    return not (is_starting and is_patient)


def _may_find_image(state: ClusterState, wait: BackupWait) -> bool:
    """Check whether a host may still report that the tag of a waiting service means a new image."""
    services = [state.service_table().find(name) for name in wait.services]
    return any(service is not None and service.awaits_backup and service.is_looking for service in services)
