"""Replaces the data of a volume by a backup.

First all of the backup arrives beside the data. From then on, files are only renamed, which can be continued without
the repository. The anonymous volumes below the volume are replaced first, so the volume tells whether all is done.
"""

from contextlib import suppress

import msgspec

from ...state.values.volume_backups import CANCELLED, CUT_ADVICE, Snapshot, describe_cut
from ..interface import BackupTask, EngineConflict, EngineRefused
from ..shell_scripts import read_script
from . import output
from .backup import add_snapshot
from .commands import FINISHING
from .losses import make_index_readable
from .nested import NESTED, NestedVolume, choose_heirs, read_directories
from .repository import Repository

SPARE_MIB = 64

_STEPS = read_script(__file__, "restore.sh")


class _Size(msgspec.Struct):
    total_size: int


def _run_step(repository: Repository, directory: str, what: str, step: str) -> str:
    return repository.checked(repository.script(_STEPS, what, directory, step, limit=FINISHING))


def _free_mib(repository: Repository, directory: str) -> int | None:
    """Prepare a directory, and return its free space. Returns None if an earlier attempt has begun to replace the
    data."""
    words = _run_step(repository, directory, "preparing the volume", "begin").split()
    return None if words == ["replacing"] else int(words[-1])


def restore(repository: Repository) -> tuple[Snapshot, ...] | None:
    """Restore a backup, and return all backups of the volume, or None if the repository can no longer be read."""
    data = repository.place.data
    directories = *repository.place.nested, data
    free_mib = _free_mib(repository, data)
    if free_mib is not None:
        try:
            _fetch(repository, free_mib)
        except EngineConflict, EngineRefused:
            for directory in directories:
                repository.script(_STEPS, "cleaning up", directory, "discard_download", limit=FINISHING)
            raise
    repository.task.control.is_replacing = True
    try:
        _run_step(repository, data, "replacing the data", "commit")
        for directory in directories:
            _run_step(repository, directory, "replacing the data", "replace_data")
    except EngineRefused as error:
        raise EngineConflict(f"{error}; the data is incomplete until this succeeds") from None
    with suppress(EngineRefused):
        return _list_as_requested(repository)
    return None


def _list_as_requested(repository: Repository) -> tuple[Snapshot, ...]:
    """List all backups. The restored one keeps the ID by which the cluster knows it, and looks up its age."""
    id, listed = repository.task.snapshot, repository.snapshots().backups
    for restored in _match_id(listed, id):
        if not restored.id.startswith(id):
            restored.id = id
    return tuple(stored.as_backup() for stored in listed)


def _match_id(backups: list[output.Stored], id: str) -> list[output.Stored]:
    """Select the backups with this ID, or else the ones that had it until restic copied, retagged or repaired them."""
    found = [stored for stored in backups if stored.id.startswith(id)]
    return found or [stored for stored in backups if stored.original.startswith(id)]


def find_backup(repository: Repository) -> output.Stored:
    """Open the repository, and find the backup that the task restores or checks. Raises EngineRefused if restic has cut
    data out of that backup, unless the task accepts this."""
    task = repository.task
    listed: list[output.Stored] = []
    if repository.open():
        make_index_readable(repository)
        listed = repository.snapshots().backups
    found = _match_id(listed, task.snapshot)
    if len(found) != 1:
        raise EngineRefused(f"the repository has no backup {task.snapshot} of {task.name}")
    [backup] = found
    backup.is_cut = repository.cuts.is_cut(backup)
    if backup.is_cut and not task.accepts_loss:
        task.control.corrected_list = tuple(stored.as_backup() for stored in listed)
        raise EngineRefused(f"{describe_cut(backup.id[:8])}; {CUT_ADVICE}")
    return backup


def _fetch(repository: Repository, free_mib: int) -> None:
    task = repository.task
    if task.control.is_cancelled:
        raise EngineRefused(CANCELLED)
    backup = find_backup(repository)
    heirs = _provide_nested(repository, backup)
    needed_mib, options = _needs(repository, backup)
    if free_mib <= needed_mib and not repository.place.make_room(needed_mib):
        raise EngineRefused(f"the backup needs {needed_mib} MiB, and the disk of {task.node} has {free_mib} MiB free")
    # Whoever accepts a partial backup has not given up the present data, which may be better.
    if backup.is_cut or _find_homeless(task, backup):
        _save_present_data(repository, "a partial backup only replaces data that has a backup")
    elif not task.accepts_loss:
        _save_present_data(repository, "to replace it without a backup, add --accept-loss")
    downloads = {heir.directory: [stored.directory, "--include", stored.directory] for stored, heir in heirs.items()}
    others = ("--exclude", NESTED) if read_directories(backup.paths) else ()
    downloads[repository.place.data] = [backup.paths[0], *others]
    for directory, words in downloads.items():
        result = repository.script(_STEPS, "the download", directory, "download", backup.id, *words, *options)
        repository.checked(result)


def _find_homeless(task: BackupTask, backup: output.Stored) -> NestedVolume | None:
    """Find an anonymous volume of a backup that no replica would get."""
    for volume in read_directories(backup.paths):
        if not any(mount.encloses(volume.path) for mount in task.mounts):
            return volume
    return None


def _provide_nested(repository: Repository, backup: output.Stored) -> dict[NestedVolume, NestedVolume]:
    """Prepare the anonymous volumes that get files of a backup, and return them by their counterparts in it."""
    task, place = repository.task, repository.place
    if not task.accepts_loss and (homeless := _find_homeless(task, backup)):
        raise EngineRefused(
            f"the backup has the files of {homeless.service} in {homeless.path}, but no service mounts {task.name} "
            "above that path; mount it as before, or add --accept-loss to restore it without these files"
        )
    heirs = choose_heirs(read_directories(backup.paths), task.mounts)
    place.provide_nested([*heirs.values()])
    for directory in place.nested:
        _free_mib(repository, directory)
    return heirs


def _save_present_data(repository: Repository, advice: str) -> None:
    try:
        add_snapshot(repository, "replaced")
    except EngineRefused as error:
        if repository.task.control.is_cancelled:
            raise
        raise EngineRefused(f"the present data could not be backed up first: {error}; {advice}") from None


def _needs(repository: Repository, backup: output.Stored) -> tuple[int, tuple[str, ...]]:
    """Return the space that a backup needs in MiB, and the options for `restic restore`.

    restic 0.15 and later can restore sparse files. But that also turns zeros that a database has preallocated into
    holes, so it is only done if the volume had sparse files.
    """
    shown = repository.read("measuring the backup", "stats", backup.id, "--mode", "restore-size", "--json")
    length_mib = msgspec.json.decode(shown.strip().splitlines()[-1], type=_Size).total_size >> 20
    used_mib = backup.as_backup().size_mib
    has_holes = "sparse" in backup.tags or (used_mib is not None and used_mib < length_mib)
    if used_mib is not None and has_holes and "--sparse" in repository.read("asking restic", "restore", "--help"):
        return used_mib + SPARE_MIB, ("--sparse",)
    return length_mib + SPARE_MIB, ()
