"""Replaces a volume's data with a backup.

Its replicas are stopped once the engine has found the backup, and none starts before the restore has succeeded or
failed. Engines replace data only once all of the backup has arrived, so after a failure, replicas continue with what
they had.
"""

from shlex import quote

import msgspec

from ..rules import Rules
from ..specs.directories import is_directory
from ..specs.volumes import Volume
from ..standbys import standbys
from ..tables.volume_backups import BackupJob, BackupRecord, restoring
from ..tables.volume_moves import Leftover
from ..tables.volume_places import places_changed, tasks_with
from ..values.changes import Change
from ..values.commands import EndBackupJob, RestoreVolume
from ..values.records import Outcome, Refused
from ..values.volume_backups import CANCELLED, Snapshot
from .anonymous_data import bring_empty_volumes
from .backed_up import backed_up
from .commands import other_copy_refusal
from .move_targets import connected, why_not_there
from .ranks import raise_ranks
from .undone_jobs import mark_undone_jobs, repeat_jobs
lazy from ..tables.cluster_tables import ClusterTables


def restore_volume(tables: ClusterTables, change: Change, command: RestoreVolume, *, is_found: bool = False) -> Outcome:
    """Begin to restore a volume. If that would stop replicas, the engine first has to find the backup, unless it
    `is_found`. The data is replaced as soon as no replica uses it any more."""
    nodes, volumes, name = tables.nodes, tables.volumes, command.volume
    record = tables.backups.get(name)
    snapshot = None if record is None else record.find(command.snapshot)
    if record is not None and not record.is_listed:
        is_read = "they are being read; try again in a moment"
        why = f"they cannot be read: {record.problem}" if record.problem else is_read
        raise Refused("unknown-backups", f"the backups of {name} are not known yet: {why}")
    if record is None and name in volumes.without_data:
        raise Refused("unknown-backups", f"the backups of {name} are not known yet; try again in a moment")
    if record is None or snapshot is None:
        which = f"no backup {command.snapshot} of {name}" if command.snapshot else f"no backup of {name}"
        raise Refused("no-backup", f"there is {which}; list them with `raftyard volume backups {quote(name)}`")
    if tables.rules >= Rules.BACKUPS_KNOW_THEIR_GAPS and all(
        backup.volume != name for backup in backed_up(tables.services)
    ):
        raise Refused("no-backups", f"no service has the backup settings of {name}; deploy its stack with them first")
    ends_backup = tables.rules >= Rules.BACKUPS_HAVE_STEPS and record.job is not None and record.job.kind == "backup"
    if record.job is not None and nodes.is_reachable(record.job.engine) and not ends_backup:
        check_no_backup_or_restore(record)
    if record.job is None or not record.job.holds_replicas:
        volumes.moving.check_volume_is_idle(name)
    node = command.node or _node_with_data(tables, name)
    engine = nodes.engine_of(nodes.known(node).number)
    if not nodes.is_reachable(engine):
        raise Refused("unreachable", f"{node} is down; choose another node")
    database = tables.databases.with_volume(name)
    is_member = database is not None and engine in database.engines
    is_other_copy = engine in volumes.copies(name) and engine not in volumes.engines_with(name)
    if is_other_copy and not is_member and not volumes.is_lost(name):
        raise other_copy_refusal(name, node)
    volumes.moving.check_deleted(engine, name, node)
    if record.job is not None:
        _discard(tables, record.job, name)
    job = BackupJob(
        id=change.index,
        kind="restore",
        engine=engine,
        snapshot=snapshot.id,
        node=node,
        is_automatic=command.is_automatic,
        accepts_loss=command.accepts_loss,
        author=change.job_author,
    )
    is_in_use = bool(tasks_with(tables, name).desired().on(nodes.ready))
    if is_in_use and not is_found and tables.rules >= Rules.RESTORES_HAVE_STEPS:
        finding = msgspec.structs.replace(job, step="before")
        _keep(tables, change, msgspec.structs.replace(record, job=finding, restore_problem=""), engine)
        return Outcome(services=True)
    # What a move has left there may be the newest data, and stays if this fails. So does whatever a restored
    # cluster finds.
    is_gone = record.is_missing and engine == record.seen_on and not is_directory(name)
    is_new = (engine not in volumes.copies(name) or is_gone) and not volumes.is_lost(name)
    if is_new and not volumes.moving.has_leftover(engine, name):
        volumes.moving.leftovers[engine, name] = Leftover(id=change.index, engine=engine, volume=name, is_kept=True)
    _keep(tables, change, msgspec.structs.replace(record, job=job, restore_problem=""), engine)
    tables.stop_or_lose(change, tasks_with(tables, name).desired())
    return Outcome(services=True)


def continue_restore(
    tables: ClusterTables, change: Change, record: BackupRecord, job: BackupJob, command: EndBackupJob
) -> Outcome:
    """Stop the replicas for a restore whose backup was found, unless something has got in its way meanwhile."""
    problem = CANCELLED
    if not job.is_cancelled:
        tables.backups[record.volume] = msgspec.structs.replace(record, job=None)
        restore = RestoreVolume(
            volume=record.volume,
            snapshot=job.snapshot,
            node=job.node,
            is_automatic=job.is_automatic,
            accepts_loss=job.accepts_loss,
        )
        try:
            return restore_volume(tables, change, restore, is_found=True)
        except Refused as refusal:
            problem = refusal.outcome.reason
    return end_restore(tables, change, record, job, msgspec.structs.replace(command, problem=problem))


def check_no_backup_or_restore(record: BackupRecord) -> None:
    """Raise Refused if a backup or restore is under way. Jobs that nobody has asked for can be abandoned instead."""
    if record.job is not None and record.job.kind in ("backup", "restore") and not record.job.follows_restore:
        what = f"a {record.job.kind} of {record.volume} is under way"
        cancel = f"`raftyard volume {record.job.kind} {quote(record.volume)} --cancel`"
        raise Refused("busy", f"{what}; try again when it has ended, or end it with {cancel}")


def target_after_loss(tables: ClusterTables, name: str) -> str:
    """A node on which the replicas with a lost volume could continue: where their other volumes are, or the one with
    the most free slots. Empty if there is none."""
    nodes, volumes, group = tables.nodes, tables.volumes, connected(tables, name)
    others = [engine for member in group for engine in volumes.engines_with(member) if nodes.is_reachable(engine)]
    possible = nodes.open & (nodes.using(*others) if others else ~nodes.using(*volumes.copies(name)))
    leftovers = volumes.moving.leftovers.values()
    possible &= ~nodes.using(
        *[leftover.engine for leftover in leftovers if leftover.volume == name and not leftover.is_kept]
    )
    for node in nodes.emptiest_first(possible):
        if not why_not_there(tables, group, node):
            return node.name
    return ""


def _discard(tables: ClusterTables, job: BackupJob, name: str) -> None:
    """Order the deletion of what the job has copied to a new place."""
    new = tables.volumes.moving.leftovers.get((job.engine, name))
    if new is not None and new.id == job.id:
        tables.volumes.moving.leftovers[job.engine, name] = msgspec.structs.replace(new, is_kept=False)


def _node_with_data(tables: ClusterTables, name: str) -> str:
    nodes, volumes = tables.nodes, tables.volumes
    there = nodes.among(nodes.using(*volumes.engines_with(name)) & nodes.ready)
    if not there and name in volumes.without_data and (target := target_after_loss(tables, name)):
        return target
    if not there:
        where = f"the data of {name} is {volumes.where(name)}" if volumes.copies(name) else f"no node has {name}"
        raise Refused("unreachable", f"{where}; choose where to restore it: --to NODE")
    return there[0].name


def end_restore(
    tables: ClusterTables, change: Change, record: BackupRecord, job: BackupJob, command: EndBackupJob
) -> Outcome:
    """End a restore, and let replicas continue: with the restored data, or with what they had."""
    nodes, volumes, name, problem = tables.nodes, tables.volumes, record.volume, command.problem
    there = [node.name for node in nodes.with_engine(job.engine)]
    node = job.node if job.node in there or not there else there[0]
    problem = problem or ("" if there else f"{node} has left")
    if problem:
        _discard(tables, job, name)
        failed_ms = command.now_ms if tables.rules >= Rules.FAILED_RESTORES_EXPIRE else 0
        record = msgspec.structs.replace(record, restore_problem=problem, restore_failed_ms=failed_ms)
        change.emit("volume-restore-failed", volume=name, name=node, reason=problem)
    else:
        # After a loss, the user may prefer what the former host still has.
        is_chosen = not job.is_automatic
        volumes.moving.leftovers.pop((job.engine, name), None)
        volumes.moving.reinstate_old_copies(name)
        raise_ranks(tables, change, (name,), job.engine)
        volumes.places[name] = Volume(name=name, engines=(job.engine,), is_used=True, is_chosen=is_chosen)
        bring_empty_volumes(tables, name, job.engine)
        restored = record.find(job.snapshot) or Snapshot(id=job.snapshot, time_ms=0)
        age_ms, record = command.now_ms - restored.time_ms, record.with_other_data()
        jobs = repeat_jobs(tables, change, (name,), age_ms) if job.is_automatic else ()
        if not job.is_automatic:
            mark_undone_jobs(tables, (name,), age_ms)
        record = msgspec.structs.replace(record, restored=restored, restored_ms=command.now_ms, repeated_jobs=jobs)
        if tables.rules >= Rules.RESTORES_HAVE_STEPS:
            record = msgspec.structs.replace(record, has_gone_back=restored != record.newest)
        standbys.begin_again(tables, change, name)
        change.emit("volume-restored", volume=name, name=node)
    _keep(tables, change, msgspec.structs.replace(record, job=None, ended_ms=command.now_ms), job.engine)
    return Outcome(services=True)


def _keep(tables: ClusterTables, change: Change, record: BackupRecord, engine: str) -> None:
    tables.backups[record.volume] = record
    tables.volumes.moving.restoring = restoring(tables.backups.values())
    places_changed(tables, change, engine)
