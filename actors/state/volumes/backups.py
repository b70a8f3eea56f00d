"""Records the backups of volumes: what engines should do, and what they have done."""

from shlex import quote

import msgspec

from ..rules import Rules
from ..specs.directories import is_directory
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.volume_backups import BackupJob, BackupRecord
from ..tables.volume_places import tell_engines
from ..values.changes import Change
from ..values.commands import CancelBackupJob, EndBackupJob, StartBackupJob
from ..values.records import Outcome, Refused
from ..values.releases import ReleaseBackup
from ..values.volume_backups import IN_TRIAL
from .backed_up import backed_up
from .restores import check_no_backup_or_restore, continue_restore, end_restore


def start_job(tables: ClusterTables, change: Change, command: StartBackupJob) -> Outcome:
    """Order an engine to back up a volume, or to run another job on its backups."""
    nodes, name = tables.nodes, command.volume
    known = {backup.volume: backup.settings for backup in backed_up(tables.services)}
    if name not in known:
        hint = "add x-raftyard: {backup: ...} to the volume in the Compose file"
        raise Refused("no-backups", f"{name} has no backups; {hint}")
    if tables.is_trial and command.kind == "backup":
        raise Refused("no-backups", IN_TRIAL)
    record = tables.backups.get(name) or BackupRecord(volume=name, handled_ms=command.handled_ms)
    check_no_backup_or_restore(record)
    if record.to != known[name].to:
        record = msgspec.structs.replace(record, to=known[name].to, snapshots=None, problem="", check_problem="")
        if tables.rules >= Rules.CHECKS_ARE_REMEMBERED:
            record = msgspec.structs.replace(record, checked_ms=0, passed_before_ms=0, cleanup_problem="")
    if tables.rules >= Rules.NEW_VOLUMES_AWAIT_DECISIONS:
        record = _with_access(record, known[name].access)
    if command.kind == "backup":
        engine = _engine_with_data(tables, name)
    else:
        engine = nodes.engine_of(nodes.known(command.node).number)
    prepares = tables.rules >= Rules.BACKUPS_HAVE_STEPS and command.kind == "backup" and bool(known[name].before)
    job = BackupJob(
        id=change.index,
        kind=command.kind,
        engine=engine,
        release=command.release,
        follows_restore=command.follows_restore,
        author=change.job_author,
    )
    if prepares:
        job = msgspec.structs.replace(job, step="copy" if command.skips_before else "before")
    tables.backups[name] = msgspec.structs.replace(record, handled_ms=command.handled_ms or record.handled_ms, job=job)
    tell_engines(tables, change, engine)
    return Outcome(services=True)


def _with_access(record: BackupRecord, access: str) -> BackupRecord:
    """Record the credentials in use. If they have changed, discard earlier failures, and any finding that the
    repository has no backups."""
    if record.access not in ("", access):
        snapshots = record.snapshots if record.may_have_backups else None
        record = msgspec.structs.replace(record, snapshots=snapshots, problem="")
    return msgspec.structs.replace(record, access=access)


def _engine_with_data(tables: ClusterTables, name: str) -> str:
    nodes, volumes = tables.nodes, tables.volumes
    if name in volumes.without_data:
        if is_directory(name) and name in volumes.places:
            raise Refused("no-data", f"{name} is missing or empty; mount its disk, or restore it if the data is lost")
        raise Refused("no-data", f"{name} has no data, and waits for `raftyard volume restore {quote(name)}`")
    if name in volumes.moving.held:
        volumes.moving.check_volume_is_idle(name)
    if not volumes.copies(name):
        raise Refused("no-data", f"{name} has no data yet")
    engines = volumes.engines_with(name)
    if len(engines) != 1 or not nodes.is_reachable(engines[0]):
        has = "is" if engines[:1] == engines else "has different data"
        raise Refused("elsewhere", f"the data of {name} cannot be reached: it {has} {volumes.where(name)}")
    return engines[0]


def end_job(tables: ClusterTables, change: Change, command: EndBackupJob) -> Outcome:
    """Record that an engine's job has ended, successfully or not."""
    record = tables.backups.get(command.volume)
    if record is None or record.job is None or record.job.id != command.id:
        return Outcome(duplicate=True)
    job, problem = record.job, command.problem
    change.author = job.author
    tables.backup_key = tables.backup_key or command.ssh_key
    has_steps, was_problem = tables.rules >= Rules.BACKUPS_HAVE_STEPS, record.problem
    if job.kind == "restore" and job.step == "before" and not problem:
        return continue_restore(tables, change, record, job, command)
    if job.step == "before" and not problem:
        # With a new ID, it takes its place in the queue of the repository.
        copy = msgspec.structs.replace(job, id=change.index, step="copy")
        tables.backups[command.volume] = msgspec.structs.replace(record, job=copy)
        tell_engines(tables, change, job.engine)
        return Outcome(services=True)
    if command.snapshots is not None:
        if has_steps and not record.is_listed:
            record = msgspec.structs.replace(record, problem="")
        snapshots, unlisted = command.snapshots, command.unlisted
        record = msgspec.structs.replace(record, snapshots=snapshots, unlisted=unlisted, must_list=False)
    if job.kind == "restore":
        return end_restore(tables, change, record, job, command)
    if job.release:
        tables.releases.record_backup(_describe_result(job, command))
    if job.kind == "check":
        if tables.rules >= Rules.CHECKS_ARE_REMEMBERED:
            record = msgspec.structs.replace(record, passed_before_ms=record.passed_ms)
        record = msgspec.structs.replace(record, checked_ms=command.now_ms, check_problem=problem)
    elif job.release and job.is_cancelled:
        pass  # The release reports that itself, and the repository may be well.
    elif job.kind == "backup" or problem:
        record = _with_problem(record, job, problem, tables.rules)
    if job.kind == "backup" and not problem:
        record = msgspec.structs.replace(record, empty=command.empty, has_gone_back=False)
        if tables.rules >= Rules.BACKUPS_END_RESTORE_PROBLEMS:
            record = msgspec.structs.replace(record, restore_problem="")
        if not (job.release or job.follows_restore):  # These delete nothing.
            record = msgspec.structs.replace(record, cleanup_problem=command.cleanup_problem)
    tables.backups[command.volume] = msgspec.structs.replace(record, job=None, ended_ms=command.now_ms)
    is_repeated = has_steps and job.kind == "list" and problem == was_problem
    if problem and not is_repeated:
        what = "the newest backup cannot be restored: " if job.kind == "check" else ""
        change.emit("volume-backup-failed", volume=command.volume, reason=what + problem)
    elif job.kind == "backup":
        change.emit("volume-backup", volume=command.volume)
    tell_engines(tables, change, job.engine)
    return Outcome(services=True)


def _with_problem(record: BackupRecord, job: BackupJob, problem: str, rules: int) -> BackupRecord:
    """Record a job's problem, or that it had none. An ordinary backup that has failed before is still repeated."""
    has_ordinary_failed = bool(record.problem) and not record.failed_for_release
    is_of_release = bool(problem and job.release) and not has_ordinary_failed and rules >= Rules.RESTORES_HAVE_STEPS
    return msgspec.structs.replace(record, problem=problem, failed_for_release=is_of_release)


def _describe_result(job: BackupJob, command: EndBackupJob) -> ReleaseBackup:
    made = [snapshot for snapshot in command.snapshots or () if snapshot.release == job.release]
    if command.problem or not made:
        problem = command.problem or "the repository does not list it"
        return ReleaseBackup(volume=command.volume, state="failed", time_ms=command.now_ms, problem=problem)
    return ReleaseBackup(volume=command.volume, state="made", snapshot=made[-1].id, time_ms=made[-1].time_ms)


def cancel_job(tables: ClusterTables, change: Change, command: CancelBackupJob) -> Outcome:
    """Order the engine to cancel a backup, check or restore. It still finishes a restore that has begun to replace
    files."""
    record = tables.backups.get(command.volume)
    if record is None or record.job is None or record.job.kind == "list":
        raise Refused("no-job", f"{command.volume} is neither being backed up nor restored")
    job = msgspec.structs.replace(record.job, is_cancelled=True)
    tables.backups[command.volume] = msgspec.structs.replace(record, job=job)
    tell_engines(tables, change, job.engine)
    return Outcome(services=True)


HANDLERS: Handlers = {StartBackupJob: start_job, EndBackupJob: end_job, CancelBackupJob: cancel_job}
