"""Answers questions about the backups of volumes, and finds what is wrong with them."""

from collections.abc import Iterable, Iterator, Mapping

from ...problems.kinds import problem
from ...problems.lasting import NOTIFIED_S
from ...problems.words import sentence, some, span
from ...responses import BackupSummary, ProblemView, VolumeBackups, VolumeSnapshot, VolumeSummary
from ...state.machine import ClusterState
from ...state.specs.backups import Keep, VolumeBackup
from ...state.specs.credentials import hidden_text
from ...state.specs.directories import is_directory
from ...state.tables.volume_backups import BackupRecord
from ...state.values.volume_backups import EMPTY
from ...state.volumes.backed_up import BackedUp
from ...state.volumes.problems import with_login_hint
from ..services.cron_schedules import due_after, shown
from .backup_gaps import find_gaps
from .backups import waiting_for
from .repository_losses import find_losses
from .restore_choice import choose_backup, has_missed_two

SHOWN_MS = 24 * 3_600_000
"""How long the status says that data was restored from a backup, or that a restore has failed."""


def backups_view(
    state: ClusterState, volume: str, wall_ms: int | None, stuck: Mapping[str, str]
) -> VolumeBackups | None:
    """The backups of a volume, the newest first. None if it has neither backups nor settings. Only a leader knows the
    time of day, and which jobs are stuck."""
    backup = _collect_settings(state).get(volume)
    if backup is None:
        return None
    records = state.volumes.backups()
    record = records.get(volume) or BackupRecord(volume=volume, handled_ms=0)
    record = record.without_outdated_problem(backup.settings)
    job = record.job
    key = state.volumes.backup_key() if backup.settings.is_sftp else None
    is_due = (record.must_list or (volume not in records and state.node_table().has_real)) and not record.problem
    under_way = ""
    if job:
        under_way = job.kind
    elif is_due and backup.service:
        under_way = "list"
    view: VolumeBackups = {
        "name": volume,
        "service": backup.service,
        "to": hidden_text(backup.settings.to),
        "under_way": under_way,
        "problem": with_login_hint(record.problem, key),
        "restore_problem": with_login_hint(record.restore_problem, key),
        "next_backup": None if state.is_trial() else _next(backup, record),
        "results": _snapshots(record, backup.settings.time_zone, wall_ms),
    }
    held = state.list_kept_snapshots(volume)
    releases = {snapshot.id: snapshot.release for snapshot in record.snapshots or ()}
    for result in view["results"]:
        if result["id"] in held:
            result["release"] = releases[result["id"]]
    if restored := (job and job.snapshot) or (record.restored and record.restored.id):
        view["restored_from"] = restored
    last_ms = record.newest.time_ms if record.newest else 0
    choice = choose_backup(record, backup.settings, wall_ms or last_ms)
    if choice.backup is not None:
        view["to_restore"] = choice.backup.id
    if choice.other is not None:
        view["other_choice"] = choice.other.id
    if other := waiting_for(records.values()).get(volume):
        view["waits_for"] = other
    if volume in stuck:
        view["stuck"] = stuck[volume]
    if key is not None:
        view["authorized_key"] = key.authorized_line
    if record.unlisted:
        view["unlisted"] = record.unlisted
    if cleanup_problem := _find_cleanup_problem(backup, record):
        view["cleanup_problem"] = cleanup_problem
    return view


def _collect_settings(state: ClusterState) -> dict[str, BackedUp]:
    """Collect the backup settings of all volumes. If the service that defined the settings is gone, its backups remain,
    but only their repository is known."""
    former = {
        name: BackedUp(name, "", VolumeBackup(volume=name, to=record.to))
        for name, record in state.volumes.backups().items()
        if record.snapshots
    }
    return former | {backup.volume: backup for backup in state.volumes.backed_up()}


def _find_cleanup_problem(backup: BackedUp, record: BackupRecord) -> str:
    return "" if backup.settings.keep == Keep() else record.cleanup_problem


def add_backup_summaries(
    state: ClusterState, views: Iterable[VolumeSummary], wall_ms: int, stuck: Mapping[str, str]
) -> None:
    """Complete the views of those volumes that have backups, or settings for them."""
    records, settings = state.volumes.backups(), _collect_settings(state)
    for view in views:
        backup = settings.get(view["name"])
        if backup is None:
            continue
        record = records.get(backup.volume) or BackupRecord(volume=backup.volume, handled_ms=wall_ms)
        record = record.without_outdated_problem(backup.settings)
        newest, passed_ms = record.newest, record.passed_ms
        summary: BackupSummary = {
            "count": len(record.snapshots or ()) + record.unlisted,
            "age_s": None if newest is None else max(0, wall_ms - newest.time_ms) // 1_000,
            "is_overdue": _is_overdue(backup, record, wall_ms),
            "checked_age_s": max(0, wall_ms - passed_ms) // 1_000 if passed_ms else None,
            "under_way": record.job.kind if record.job else "",
            "problem": stuck.get(backup.volume) or record.problem,
            "check_problem": record.check_problem,
            "restore_problem": record.restore_problem,
            "to": hidden_text(backup.settings.to),
            "last_backup": None if newest is None else shown(newest.time_ms, backup.settings.time_zone),
            "next_backup": None if state.is_trial() else _next(backup, record),
            "lacks": [] if newest is None else list(newest.lacks),
            "cleanup_problem": _find_cleanup_problem(backup, record),
        }
        if newest is not None and newest.history == EMPTY:
            summary["is_empty"] = True
        if newest is not None and newest.is_unsaved:
            summary["is_unsaved"] = True
        if backup.service:
            view["backups"] = summary
        else:
            view["former_backups"] = summary


def _snapshots(record: BackupRecord, zone: str, wall_ms: int | None) -> list[VolumeSnapshot]:
    last = {snapshot.history: snapshot for snapshot in record.snapshots or () if not snapshot.is_replaced}
    views = []
    for snapshot in reversed(record.snapshots or ()):
        view: VolumeSnapshot = {
            "id": snapshot.id,
            "time": shown(snapshot.time_ms, zone),
            "node": snapshot.node,
            "size_mib": snapshot.size_mib,
            "is_replaced": snapshot.is_replaced,
        }
        if wall_ms is not None:
            view["age_s"] = max(0, wall_ms - snapshot.time_ms) // 1_000
        if snapshot.history == EMPTY:
            view["is_empty"] = True
        if last.get(snapshot.history) == snapshot != record.newest:
            view["ends_history"] = True
        if snapshot.lacks:
            view["lacks"] = list(snapshot.lacks)
        if snapshot.is_cut:
            view["is_damaged"] = True
        if snapshot.is_unsaved:
            view["is_unsaved"] = True
        if snapshot.no_copy_reason:
            view["no_copy_reason"] = snapshot.no_copy_reason
        if snapshot.is_unpaused:
            view["is_unpaused"] = True
        if snapshot.follows_repair:
            view["follows_repair"] = True
        views.append(view)
    return views


def _next(backup: BackedUp, record: BackupRecord) -> str | None:
    if not backup.settings.schedule or not record.handled_ms:
        return None
    due_ms = due_after(backup.settings, record.handled_ms)
    return None if due_ms is None else shown(due_ms, backup.settings.time_zone)


def list_first_backups(state: ClusterState, wall_ms: int) -> dict[str, float]:
    """List the volumes whose first backup is scheduled, with the seconds until then."""
    if state.is_trial():
        return {}
    records, first = state.volumes.backups(), {}
    for backup in state.volumes.backed_up():
        record = records.get(backup.volume)
        if record is None or record.newest is not None or not (backup.settings.schedule and record.handled_ms):
            continue
        if (due_ms := due_after(backup.settings, record.handled_ms)) is not None:
            first[backup.volume] = max(0, due_ms - wall_ms) / 1_000
    return first


def backup_problems(state: ClusterState, wall_ms: int, stuck: Mapping[str, str]) -> Iterator[ProblemView]:
    """Report backups that fail, are stuck, incomplete or too old, or cannot be restored."""
    records, backed_up = state.volumes.backups(), state.volumes.backed_up()
    if backed_up:
        yield from find_gaps(state, backed_up)
    yield from find_losses(state, backed_up)
    for backup in backed_up:
        record = records.get(backup.volume)
        if record is None:
            continue
        record = record.without_outdated_problem(backup.settings)
        if cleanup_problem := _find_cleanup_problem(backup, record):
            reason = sentence(cleanup_problem)
            yield problem("backup-cleanup-failed", service=backup.service, volume=backup.volume, reason=reason)
        is_restoring = record.job is not None and record.job.kind == "restore"
        if backup.volume in stuck:
            kind = "restore-stuck" if is_restoring else "backup-stuck"
            yield problem(kind, service=backup.service, volume=backup.volume, reason=sentence(stuck[backup.volume]))
        elif record.job is not None and is_restoring:
            yield problem("volume-restoring", service=backup.service, volume=backup.volume, node=record.job.node)
        newest = record.newest
        last_ms = newest.time_ms if newest else record.handled_ms
        age = f"{span((wall_ms - last_ms) / 1_000)} old" if newest else "missing"
        has_data = backup.volume not in state.volume_table().without_data
        is_gone = record.is_missing and is_directory(backup.volume) and not (has_data or is_restoring)
        if is_gone and not state.service_table().known(backup.service).pending:  # A waiting service reports it itself.
            unmounted = problem("volume-unmounted", service=backup.service, volume=backup.volume)
            del unmounted["fails_after_s"]  # It keeps no replica from starting.
            yield unmounted
        if has_data and record.problem:
            still = f" The newest one is {age}." if newest else " There is none yet."
            reason = with_login_hint(sentence(record.problem) + still, state.volumes.backup_key())
            yield problem("backup-failed", service=backup.service, volume=backup.volume, reason=reason)
        elif has_data and not (state.is_trial() or record.awaits_restore) and _is_overdue(backup, record, wall_ms):
            where = state.volume_table().where(backup.volume)
            yield problem("backup-old", service=backup.service, volume=backup.volume, age=age, where=where)
        if record.restore_problem and wall_ms - (record.restore_failed_ms or record.ended_ms) < SHOWN_MS:
            reason = sentence(record.restore_problem)
            yield problem("restore-failed", service=backup.service, volume=backup.volume, reason=reason)
        elif record.restored is not None and record.restored.time_ms and wall_ms - record.restored_ms < SHOWN_MS:
            yield problem(
                "volume-restored",
                service=backup.service,
                volume=backup.volume,
                age=span((record.restored_ms - record.restored.time_ms) / 1_000),
                time=shown(record.restored.time_ms, backup.settings.time_zone),
            )
        if record.repeated_jobs and wall_ms - record.restored_ms < NOTIFIED_S * 1_000:
            jobs = some(record.repeated_jobs, "job")
            yield problem("jobs-repeated", jobs=jobs, volume=backup.volume, time_ms=record.restored_ms)
        if newest is not None and newest.no_copy_reason and not backup.settings.never_pause:
            was_paused = (backup.settings.pause or newest.release) and not newest.is_unpaused
            kind = "backup-without-copy" if was_paused else "backup-without-pause"
            yield problem(kind, service=backup.service, volume=backup.volume, why=newest.no_copy_reason)
        if newest is not None and newest.is_cut:
            yield problem("backup-damaged", service=backup.service, volume=backup.volume)
        if record.check_problem:
            reason = sentence(record.check_problem)
            yield problem("backup-broken", service=backup.service, volume=backup.volume, reason=reason)


def _is_overdue(backup: BackedUp, record: BackupRecord, wall_ms: int) -> bool:
    """Whether a scheduled backup is overdue. The time during which the data was lost does not count."""
    last_ms = record.newest.time_ms if record.newest else record.handled_ms
    return has_missed_two(backup.settings, max(last_ms, record.restored_ms), wall_ms)
