"""Chooses the backup that is restored if nobody names one. The log only records the result."""

from collections.abc import Sequence
from typing import NamedTuple

from ...state.specs.backups import VolumeBackup
from ...state.tables.volume_backups import BackupRecord
from ...state.values.volume_backups import EMPTY, Snapshot
from ..services.cron_schedules import WrongSchedule, due_before

MAX_MANUAL_AGE_MS = 48 * 3_600_000
"""Without a schedule, a backup is overdue at this age, as with a nightly one."""


class RestoreChoice(NamedTuple):
    """The backup to restore.

    `other` is the backup that a user may prefer: a newer one that was skipped, or an older one with fewer flaws."""

    backup: Snapshot | None = None
    other: Snapshot | None = None

    @property
    def id(self) -> str:
        return "" if self.backup is None else self.backup.id


def choose_backup(record: BackupRecord, settings: VolumeBackup, wall_ms: int) -> RestoreChoice:
    """Choose the newest backup with files. If that is incomplete, prefer a complete one that is not overdue. A restore
    that has gone back has given up the newer ones. A cut backup is only chosen if no other has files, and its restore
    then needs consent. A backup without its pause is not skipped, because it is usually fine, whereas an older one
    surely lacks data."""
    filled = [backup for backup in record.snapshots or () if not backup.is_replaced and backup.history != EMPTY]
    if not filled:
        return RestoreChoice(record.newest)
    filled = [backup for backup in filled if not backup.is_cut] or filled
    if (restored := _find_returned_to(record)) and restored != filled[-1] and not restored.is_cut:
        return RestoreChoice(restored, filled[-1])
    complete = next((backup for backup in reversed(filled) if not backup.lacks), None)
    if complete is None or complete == filled[-1]:
        skipped = None if record.newest == filled[-1] else record.newest
        return RestoreChoice(filled[-1], skipped or _find_paused_alternative(filled))
    if _is_too_old(complete, filled, settings, wall_ms):
        return RestoreChoice(filled[-1], complete)
    return RestoreChoice(complete, filled[-1])


def _find_paused_alternative(backups: Sequence[Snapshot]) -> Snapshot | None:
    """Find the last backup that did not have to do without its pause, if the newest one did."""
    if not backups[-1].is_unpaused:
        return None
    return next((backup for backup in reversed(backups) if not backup.is_unpaused), None)


def _find_returned_to(record: BackupRecord) -> Snapshot | None:
    """Find the earlier backup with files that was restored last, unless another has been made since."""
    if not record.has_gone_back or record.restored is None or record.restored.history == EMPTY:
        return None
    return next((backup for backup in record.snapshots or () if backup.id == record.restored.id), None)


def _is_too_old(backup: Snapshot, backups: Sequence[Snapshot], settings: VolumeBackup, wall_ms: int) -> bool:
    if settings.schedule and has_missed_two(settings, backup.time_ms, wall_ms):
        return True
    if not settings.schedule and wall_ms - backup.time_ms > MAX_MANUAL_AGE_MS:
        return True
    # Whoever makes further backups by hand has data that is worth it, whatever the schedule says.
    return backup not in backups[-3:]


def has_missed_two(settings: VolumeBackup, last_ms: int, wall_ms: int) -> bool:
    """Whether the schedule has been due at least twice since `last_ms`."""
    if not settings.schedule:
        return False
    try:
        newest_ms = due_before(settings, wall_ms)
        before_ms = None if newest_ms is None else due_before(settings, newest_ms - 1)
    except WrongSchedule:
        return False
    return before_ms is not None and before_ms > last_ms
