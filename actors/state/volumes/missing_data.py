"""Makes a volume that has backups but no data wait for a restore, or for a user's decision to start empty.

Otherwise, its service would start empty and look healthy, and the empty volume would become the newest backup. Whether
there are backups is only known once the repository has answered.

If a volume is new to this cluster, files in it do not prove that it has data: a clone of the project may have brought a
`.gitkeep`. Such a volume therefore waits, too, unless its service already runs.
"""

from msgspec.structs import replace

from ..rules import Rules
from ..specs.directories import is_directory
from ..specs.volumes import LOST, is_among
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.services import Service
from ..tables.volume_backups import BackupRecord
from ..tables.volume_moves import Leftover
from ..tables.volume_places import places_changed, tasks_with, tell_engines
from ..tables.volumes import VolumeTable
from ..values.changes import Change
from ..values.commands import SeeDirectory
from ..values.records import Outcome
from ..values.task_states import TaskState
from .backed_up import BackedUp, backed_up


def review(tables: ClusterTables, change: Change) -> None:
    """Update which volumes wait for data, after a command has changed volumes, their settings or their backups."""
    volumes = tables.volumes
    names = [backed.volume for backed in _protected(tables)] if tables.nodes.has_real else []
    if not names and not volumes.without_data:
        return
    for name in names:
        if name in tables.backups:
            _follow_data(tables, change, tables.backups[name])
    waiting = find_waiting(tables)
    if waiting != volumes.without_data:
        new = [name for name in waiting if name not in volumes.without_data]
        volumes.without_data = waiting
        unstarted = tasks_with(tables, *new).desired().before(TaskState.STARTING)
        change.touch(unstarted.node_numbers())
        tables.give_up(unstarted)
        places_changed(tables, change)


def find_waiting(tables: ClusterTables) -> tuple[str, ...]:
    """The volumes whose replicas must not start."""
    return tuple([backed.volume for backed in _protected(tables) if _waits(tables, backed)])


def _protected(tables: ClusterTables) -> tuple[BackedUp, ...]:
    if tables.rules < Rules.VOLUMES_WAIT_FOR_BACKUPS or not tables.nodes.has_real:
        return ()
    return backed_up(tables.services)


def _waits(tables: ClusterTables, protected: BackedUp) -> bool:
    volumes, name = tables.volumes, protected.volume
    record = tables.backups.get(name)
    needs_data = not volumes.copies(name) or _is_new(tables, name)
    if record is None:
        return volumes.awaits_answers and needs_data
    if not (needs_data or record.is_missing):
        return False
    if tables.rules >= Rules.NEW_VOLUMES_AWAIT_DECISIONS and not record.was_read_with(protected.settings):
        return volumes.awaits_answers or record.may_have_backups
    return record.may_have_backups


def _is_new(tables: ClusterTables, name: str) -> bool:
    """Check whether nothing has used or chosen the data of a volume, and none of its services has run without it."""
    if name in tables.volumes.places or tables.rules < Rules.NEW_VOLUMES_AWAIT_DECISIONS:
        return False
    return not any(_has_run(tables, service) for service in tables.services if is_among(name, service.volumes))


def _has_run(tables: ClusterTables, service: Service) -> bool:
    """Whether a service has ever run. An update may stop its replicas before the next ones start, so its earlier
    versions count, too."""
    if service.spec.is_job:
        return False
    if tables.replicas_of(service).running():
        return True
    versions = tables.releases.of_service(service).versions.get(service.name, ())
    return any(version.progress == "worked" and version.spec.replicas for version in versions)


def _follow_data(tables: ClusterTables, change: Change, record: BackupRecord) -> None:
    """Follow a volume's data. It is missing once the engine that had it no longer lists it, as after the loss of a
    disk."""
    volumes, name, engine, job = tables.volumes, record.volume, record.seen_on, record.job
    place = _place_of(volumes, name)
    if place is not None and name in volumes.found.get(place, ()) and not volumes.moving.has_leftover(place, name):
        _keep(tables, change, replace(record, seen_on=place, is_missing=False, must_list=False))
        return
    if engine is None:
        return
    is_gone = not is_directory(name) and name not in volumes.found.get(engine, (name,))
    if job is not None and job.kind == "restore":
        if is_gone and job.engine == engine and not record.is_missing:
            if job.holds_replicas:  # The restore will create the volume, which must not stay if it fails.
                volumes.moving.leftovers[engine, name] = Leftover(id=job.id, engine=engine, volume=name, is_kept=True)
            _keep(tables, change, replace(record, is_missing=True))
    elif place not in (engine, None) or (record.is_missing and not record.may_have_backups):
        _keep(tables, change, record.with_other_data())  # It has moved, or there is nothing to wait for.
    elif is_gone:
        _lose(tables, change, record)


def see_directory(tables: ClusterTables, change: Change, command: SeeDirectory) -> Outcome:
    """Record whether a directory with backups has data. No engine lists directories, so each is reported by itself."""
    record, volumes = tables.backups.get(command.path), tables.volumes
    if record is None or not is_news(volumes, record, command):
        return Outcome(duplicate=True)
    if command.identity:
        seen = replace(record, seen_on=command.engine, identity=command.identity, is_missing=False, must_list=False)
        if record.is_missing and tables.rules >= Rules.RETURNED_DATA_NEEDS_NO_RESTORE:
            seen = replace(seen, restore_problem="")
        _keep(tables, change, seen)
    else:
        _lose(tables, change, record)
    return Outcome(services=True)


def is_news(volumes: VolumeTable, record: BackupRecord, seen: SeeDirectory) -> bool:
    """Whether this command would change anything."""
    if seen.engine != _place_of(volumes, seen.path) or seen.path in volumes.moving.restoring:
        return False
    if not seen.identity:
        return record.seen_on == seen.engine and not record.is_missing
    return (record.seen_on, record.identity, record.is_missing) != (seen.engine, seen.identity, False)


def _place_of(volumes: VolumeTable, name: str) -> str | None:
    """The only engine with the data."""
    engines = volumes.engines_with(name)
    return engines[0] if len(engines) == 1 and engines != (LOST,) else None


def _lose(tables: ClusterTables, change: Change, record: BackupRecord) -> None:
    """Mark a volume's data as missing, and have its backups listed again, because the list may be as old as a restored
    backup of the cluster."""
    if not record.is_missing:
        _keep(tables, change, replace(record, is_missing=True, must_list=True, job=None, problem=""))
        change.emit("volume-missing", volume=record.volume)


def _keep(tables: ClusterTables, change: Change, record: BackupRecord) -> None:
    before, tables.backups[record.volume] = tables.backups[record.volume], record
    if record != before:
        tell_engines(tables, change, *[engine for engine in (before.seen_on, record.seen_on) if engine is not None])


HANDLERS: Handlers = {SeeDirectory: see_directory}
