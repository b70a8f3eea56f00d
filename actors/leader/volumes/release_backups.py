"""Decides the next step for a release that waits for its backups (`state/releases/backups.py`).

The release begins once every endangered volume has its backup. It fails as soon as one of them has failed or is stuck.
"""

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from ...state.machine import ClusterState
from ...state.specs.directories import is_directory
from ...state.tables.releases import Subject
from ...state.tables.volume_backups import BackupJob
from ...state.values.commands import DecideReleaseBackups, StartBackupJob
from ...state.values.releases import BackupWait, ReleaseBackup
from ...state.volumes.backed_up import BackedUp

MAX_SETTLING_S = 50.0
"""For how long a release waits for replicas that are starting, and for a stuck job to recover."""
MAX_LOOKUP_S = 150.0
"""For how long it waits for hosts to look up images. An image that they find later begins another wait."""


class Stall(NamedTuple):
    """Why a volume's job, or the job ahead of it, makes no progress."""

    reason: str
    has_own_limit: bool = False
    """The progress of a dump cannot be measured, so only its own time limit ends it."""


def decide_step(
    state: ClusterState, subject: Subject, wait: BackupWait, now_ms: int, stalls: Mapping[str, Stall]
) -> DecideReleaseBackups | None:
    """Decide the next step for a release's backups, or return None if there is nothing to do but wait. `now_ms` is on
    the cluster clock."""
    until_ms = now_ms + round(wait.within_s * 1_000)
    if wait.until_ms:
        until_ms = min(until_ms, wait.until_ms)  # A later deployment can only shorten the time.
    is_late = now_ms >= until_ms
    waited_s = wait.within_s - (until_ms - now_ms) / 1_000
    is_patient = waited_s < min(MAX_SETTLING_S, wait.within_s / 3)

    # A trial can make no backups, and only has a copy of the data.
    endangered = {} if state.is_trial() else {backed.volume: backed for backed in state.list_endangered(subject, wait)}
    known = {backup.volume: backup for backup in wait.backups}
    backups = dict(known)
    for volume in endangered:
        backups.setdefault(volume, ReleaseBackup(volume=volume))
    starts = []
    for volume, backup in backups.items():
        if problem := _find_obstacle(state, backup, is_wanted=volume in endangered):
            backups[volume] = ReleaseBackup(volume=volume, state="failed", problem=problem)
        elif backup.state == "due" and not is_late and _can_start(state, endangered[volume], is_patient=is_patient):
            skips_before = _is_at_rest(state, endangered[volume])
            starts.append(StartBackupJob(volume=volume, kind="backup", release=wait.release, skips_before=skips_before))

    missing = [backups[volume] for volume in endangered if backups[volume].state != "made"]
    problem = ""
    if is_late:
        problem = f"it did not end within {wait.within_s:g} s"
    elif any(backup.state == "failed" for backup in missing):
        problem = "the backup of another volume has failed"
    elif not is_patient:
        problem = _describe_stall(missing, stalls)
    has_failed = bool(missing and problem)
    awaits_image = waited_s < MAX_LOOKUP_S and _may_find_image(state, wait)
    is_done = all(backup.has_ended for backup in backups.values()) and not awaits_image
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


def is_progressing(state: ClusterState, volume: str, stalls: Mapping[str, Stall]) -> bool:
    """Check whether a volume's backup is making progress, or waits for another job that does."""
    return _find_job(state, volume) is not None and volume not in stalls


def _describe_stall(backups: Iterable[ReleaseBackup], stalls: Mapping[str, Stall]) -> str:
    """Say why these backups are given up, or return an empty string if they may still end."""
    for backup in backups:
        stall = stalls.get(backup.volume)
        if stall is not None and not stall.has_own_limit:
            return f"it got stuck at {backup.volume}: {stall.reason}"
    return ""


def _find_obstacle(state: ClusterState, backup: ReleaseBackup, *, is_wanted: bool) -> str:
    """Return why an unfinished backup can never finish, or an empty string if it still can."""
    if backup.has_ended:
        return ""
    job = _find_job(state, backup.volume)
    is_restoring = job is not None and job.kind == "restore"
    if is_wanted and backup.volume in state.volume_table().without_data and not is_restoring:
        return _describe_missing_data(backup.volume)
    if backup.state == "running":
        return "it was interrupted" if job is None or not job.release else ""
    return "" if is_wanted else "a later change has made it unnecessary"


def _describe_missing_data(volume: str) -> str:
    ways = "restore it, or start empty with `raftyard volume use`"
    if is_directory(volume):
        ways = f"mount its disk, {ways}"
    return f"its data is missing; {ways}, and then deploy again. To do without the backup, deploy with --no-backup"


def _can_start(state: ClusterState, backup: BackedUp, *, is_patient: bool) -> bool:
    """Whether a release's backup can start. A restore has to end first, and so does an earlier backup, because it lacks
    the latest writes. And a replica that is starting could neither run `before` nor be paused."""
    job, service = _find_job(state, backup.volume), state.service_table().known(backup.service)
    if job is not None and job.kind in ("backup", "restore") and not job.follows_restore:
        return False
    is_starting = state.running_count(service.name) < service.replicas - service.held and not service.awaits_backup
    return not (is_starting and is_patient)


def _is_at_rest(state: ClusterState, backup: BackedUp) -> bool:
    """Check whether a backup does without `before`, because its service is stopped, or is down and this release may
    repair it."""
    service = state.service_table().known(backup.service)
    if service.awaits_backup and not state.running_count(service.name):
        return True
    return not state.desired_tasks(service.name)


def _may_find_image(state: ClusterState, wait: BackupWait) -> bool:
    """Check whether a host may still report that the tag of a waiting service means a new image."""
    services = [state.service_table().find(name) for name in wait.services]
    return any(service is not None and service.awaits_backup and service.is_looking for service in services)


def _find_job(state: ClusterState, volume: str) -> BackupJob | None:
    record = state.volumes.backups().get(volume)
    return None if record is None else record.job
