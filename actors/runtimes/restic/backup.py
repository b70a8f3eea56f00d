"""Adds a backup to a repository, and makes sure that all of it has arrived."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from urllib.parse import quote

import msgspec

from ...state.values.volume_backups import EMPTY, Snapshot
from ..interface import EngineRefused
from ..shell_scripts import read_script
from . import output
from .cleanup import apply_retention, with_room
from .commands import FINISHING, PAUSED, PAUSED_FOR_RELEASE, TRANSFER, Limit, Result
from .repository import TIMED_OUT, Repository

SHORT_COPY_S = 20.0
MOST_EARLY_COPIES = 3
"""The maximum number of copies before a pause. The data is copied until a copy is quick, so that little is left to copy
during the pause."""
_SYNC = Limit(total_s=15 * 60, idle_s=15 * 60, stuck_s=5 * 60, is_blind=True)

_MEASURE = read_script(__file__, "measure.sh")


class _Pack(msgspec.Struct):
    id: str


class _Index(msgspec.Struct):
    packs: tuple[_Pack, ...] | None = None


def back_up(repository: Repository) -> tuple[Snapshot, ...]:
    """Back up the volume, and return all of its backups."""
    repository.open(may_create=True)
    with_room(repository, lambda: add_snapshot(repository, pauses=repository.task.settings.pause))
    if repository.task.release:  # A release is waiting, so the next ordinary backup deletes old ones.
        return tuple(snapshot.as_backup() for snapshot in repository.snapshots().backups)
    return apply_retention(repository)


def add_snapshot(repository: Repository, *tags: str, pauses: bool = False) -> None:
    """Add a snapshot of the volume. Raises an error unless the repository has gained a complete one."""
    history, size, *marks = repository.checked(repository.script(_MEASURE, "measuring the volume", EMPTY)).split()
    if "replaced" in tags and history == EMPTY:
        return
    if repository.task.is_read_only:
        raise EngineRefused("a trial does not write to the repository; delete that data, and restore the volume again")
    indexes = repository.ids("index")
    marks += [output.LACKS + quote(path) for path in repository.task.lacks]
    release = repository.task.release
    marks += [f"release={release}"] if release else []
    if repository.task.control.is_unsaved:
        marks.append(output.UNSAVED)
    if repository.task.project_name:
        marks.append(f"{output.PROJECT}={quote(repository.task.project_name)}")
    tags = ("raftyard", *tags, *marks, f"node={repository.task.node}", f"mib={size}", f"history={history}")
    if pauses:
        _copy_early(repository)
        with _paused(repository):
            result = _copy(repository, tags, "the upload during the pause", PAUSED_FOR_RELEASE if release else PAUSED)
        if release and result.code in TIMED_OUT:
            _void(repository, output.saved_id(result))
            raise EngineRefused("it would have paused its services for more than 5 s")
    else:
        result = _copy(repository, tags, "the upload", TRANSFER)
    confirm_snapshot(repository, result, indexes)


def confirm_snapshot(repository: Repository, result: Result, indexes: set[str]) -> str:
    """Return the ID of the snapshot that `restic backup` has made, or void it and raise if it is incomplete. `indexes`
    are the repository's index files from before the backup."""
    id = output.saved_id(result)
    if not id or not output.has_read_everything(result):
        _void(repository, id)
        repository.checked(result._replace(code=1))
    if _was_pruned(repository, id, indexes):
        _void(repository, id)
        # Otherwise, later backups would rely on the data that the index still lists.
        repository.restic("repairing the repository", "rebuild-index")
        raise EngineRefused("another program has pruned the repository during the copy, which is therefore incomplete")
    return id


def _copy(repository: Repository, tags: tuple[str, ...], what: str, limit: Limit) -> Result:
    data = repository.place.data
    host = repository.task.name
    words = ("backup", "--host", host, "--tag", ",".join(tags), "--exclude", f"{data}/.raftyard-new", data)
    return repository.restic(what, *words, limit=limit)


def _copy_early(repository: Repository) -> None:
    short_s = PAUSED_FOR_RELEASE.ends_itself_s if repository.task.release else SHORT_COPY_S
    for _ in range(MOST_EARLY_COPIES):
        began_s = time.monotonic()
        # Writing to a mapped page only changes the time of its file if the page was clean. Otherwise, restic would
        # take the file for unchanged the next time.
        repository.checked(repository.script('sync -f "$DATA"', "writing the volume to its disk", limit=_SYNC))
        result = _copy(repository, (output.UNFINISHED,), "the upload before the pause", TRANSFER)
        if not output.saved_id(result):
            repository.checked(result._replace(code=1))
        if time.monotonic() - began_s < short_s:
            return


@contextmanager
def _paused(repository: Repository) -> Iterator[None]:
    pauses = repository.task.control.pauses
    pauses.begun += 1
    try:
        with repository.place.paused():
            yield
    finally:
        pauses.ended += 1


def _was_pruned(repository: Repository, id: str, indexes_before: set[str]) -> bool:
    """Whether data of a new snapshot was deleted during the copy, which can happen if somebody has removed its lock.
    restic would not notice that."""
    indexes = repository.ids("index")
    uploaded: set[str] = set()
    for new in sorted(indexes - indexes_before):
        index = msgspec.json.decode(repository.read("reading the repository", "cat", "index", new), type=_Index)
        uploaded |= {pack.id for pack in index.packs or ()}
    if uploaded and not uploaded <= repository.ids("packs"):
        return True
    if not indexes_before <= indexes:  # The snapshot may rely on older data that is gone.
        try:
            repository.read_back(id)
        except EngineRefused:
            return True
    return False


def _void(repository: Repository, id: str) -> None:
    """Record in the repository that a snapshot is not a backup. Deleting it or changing its tags would have to wait for
    the locks of all other programs."""
    if id:
        script = 'echo "$2 is incomplete" | restic backup --quiet --stdin --host "$1" --tag "$3=$2,$4"'
        words = repository.task.name, id, output.VOIDS, output.UNFINISHED
        repository.script(script, "discarding an incomplete backup", *words, limit=FINISHING)
