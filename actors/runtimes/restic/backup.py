"""Adds a backup to a repository: from a local copy if its place has one, and otherwise from the volume itself."""

import time
from collections.abc import Callable, Iterator
from contextlib import closing, contextmanager, suppress
from functools import partial
from urllib.parse import quote

from ...state.values.volume_backups import EMPTY, Snapshot
from ..interface import BackupTask, EngineConflict, EngineRefused, Pauses
from ..shell_scripts import read_script
from . import output
from .cleanup import apply_retention, with_room
from .commands import Limit, Result, limit_pause
from .confirmation import confirm_snapshot, verify_index, void_snapshot
from .local_copy import LocalCopy, NoLocalCopy, choose_parent
from .repository import TIMED_OUT, Repository

SHORT_UPLOAD_S = 20.0
MAX_EARLY_UPLOADS = 3
"""Without a local copy, the data is uploaded until an upload is quick, so that little is left for the pause."""
_SYNC = Limit(total_s=15 * 60, idle_s=15 * 60, stuck_s=5 * 60, is_blind=True)

_PAUSED_UPLOAD = "the upload during the pause"
_MEASURE = read_script(__file__, "measure.sh")


def back_up(repository: Repository) -> tuple[Snapshot, ...]:
    """Back up the volume, and return all of its backups. Raises NoLocalCopy if it has to be done without a copy."""
    task = repository.task
    upload = partial(add_snapshot, repository, pauses=task.settings.pause)
    if task.follows_restore:  # The user may still want any of the other backups.
        upload()
    else:
        with_room(repository, upload)
    if task.release or task.follows_restore:  # The next ordinary backup deletes old ones.
        return tuple(snapshot.as_backup() for snapshot in repository.snapshots().backups)
    return apply_retention(repository)


def add_snapshot(repository: Repository, *tags: str, pauses: bool = False) -> None:
    """Add a snapshot of the volume. Raises an error unless the repository has gained a complete one."""
    task, place = repository.task, repository.place
    measured = repository.script(_MEASURE, "measuring the volume", EMPTY, place.source, *place.nested.values())
    history, size, *marks = repository.checked(measured).split()
    repository.history = history
    if "replaced" in tags and history == EMPTY:
        return
    if task.is_read_only:
        raise EngineRefused("a trial does not write to the repository; delete that data, and restore the volume again")
    indexes = verify_index(repository)
    tags = ("raftyard", *tags, *marks, *_describe_task(task), f"node={task.node}", f"mib={size}", f"history={history}")
    if place.source != place.data:
        result = _upload_copy(repository, tags)
    elif pauses:
        parent, _ = _upload_early(repository)
        result = _upload_paused(repository, tags, parent)
    elif task.control.no_copy_reason:
        result = _upload_without_copy(repository, tags)
    else:
        result = repository.upload("the upload", tags, *choose_parent(repository))
    confirm_snapshot(repository, result, indexes)


def _describe_task(task: BackupTask) -> list[str]:
    """List the tags that say why and how a backup was made."""
    tags = [output.LACKS + quote(path) for path in task.lacks]
    if task.release:
        tags.append(f"release={task.release}")
    if task.follows_restore:
        tags.append(output.AFTER_RESTORE)
    if task.control.is_unsaved:
        tags.append(output.UNSAVED)
    if task.control.has_lost_data:
        tags.append(output.REPAIRED)
    if task.control.no_copy_reason:
        tags.append(f"{output.NO_COPY}={quote(task.control.no_copy_reason)}")
    if task.project_name:
        tags.append(f"{output.PROJECT}={quote(task.project_name)}")
    return tags


def _upload_copy(repository: Repository, tags: tuple[str, ...]) -> Result:
    copy = LocalCopy(repository)
    try:
        with closing(copy):
            copy.prepare()
            last_round = _run_paused(repository, copy.catch_up)
        result = copy.upload(last_round, tags)
        if not output.saved_id(result):
            repository.checked(result._replace(code=1))
    except EngineRefused as error:
        # The copy may have taken the space that restic or a repository on the same disk needs.
        may_share_disk = repository.task.settings.to.startswith("/") or output.is_local_disk_full(str(error))
        if may_share_disk and output.may_be_full(str(error)):
            raise NoLocalCopy("a disk became full meanwhile") from None
        raise
    copy.delete()
    return result


def _upload_without_copy(repository: Repository, tags: tuple[str, ...]) -> Result:
    """Upload a volume that may do without its pause. Only this backup can undo a release's migration, so a release
    still tries a short pause. It does not fail if that takes too long, because most volumes have no database."""
    if repository.task.release:
        parent, was_quick = _upload_early(repository)
        if was_quick:
            with suppress(EngineRefused):
                return _upload_paused(repository, tags, parent)
    return repository.upload("the upload", (*tags, output.UNPAUSED), *choose_parent(repository))


def _upload_paused(repository: Repository, tags: tuple[str, ...], parent: str) -> Result:
    upload = partial(repository.upload, _PAUSED_UPLOAD, tags, "--parent", parent)
    return _run_paused(repository, lambda limit: upload(limit=limit))


def _upload_early(repository: Repository) -> tuple[str, bool]:
    """Upload the volume while its services run. Returns the ID of the last snapshot, and whether that was quick."""
    short_s = limit_pause(repository.task).ends_itself_s or SHORT_UPLOAD_S
    options = choose_parent(repository)
    for _ in range(MAX_EARLY_UPLOADS):
        began_s = time.monotonic()
        # Writing to a mapped page only changes the time of its file if the page was clean. Otherwise, restic would
        # take the file for unchanged the next time.
        repository.checked(repository.script('sync -f "$DATA"', "writing the volume to its disk", limit=_SYNC))
        id = output.saved_id(repository.upload_unfinished(*options))
        if time.monotonic() - began_s < short_s:
            return id, True
        options = "--parent", id
    return id, False


def _run_paused(repository: Repository, command: Callable[[Limit], Result]) -> Result:
    """Run a command while the volume's services are paused."""
    pauses, limit = repository.task.control.pauses, limit_pause(repository.task)
    result = None
    try:
        with _counted(pauses), repository.place.paused():
            result = command(limit)
    except EngineConflict:
        if result is not None:  # Something may have written meanwhile.
            void_snapshot(repository, output.saved_id(result))
        raise
    if limit.ends_itself_s and result.code in TIMED_OUT:
        void_snapshot(repository, output.saved_id(result))
        reason = repository.task.control.no_copy_reason
        cause = f", because it could not make a local copy: {reason}" if reason else ""
        advice = "`before_release: required` permits that"
        raise EngineRefused(f"it would have paused its services for more than 5 s{cause}; {advice}")
    return result


@contextmanager
def _counted(pauses: Pauses) -> Iterator[None]:
    pauses.begun += 1
    try:
        yield
    finally:
        pauses.ended += 1
