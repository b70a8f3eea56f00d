"""Deletes old backups, either after a new backup or to make room for it. A new backup counts even if this fails."""

import time
from collections.abc import Callable
from contextlib import suppress

from msgspec.structs import replace

from ...state.specs.backups import Keep
from ...state.values.volume_backups import Snapshot
from ..interface import EngineConflict, EngineRefused
from . import output, retention
from .repository import Repository

MAX_FORGOTTEN = 2_000
"""The number of snapshots that are deleted at once. The next backup deletes more."""
_DAMAGED_BACKUP = (
    "restic frees no space while an earlier backup needs data that the repository has lost. If `restic rebuild-index` "
    "does not help, and you can do without the backups from before that loss, delete them with `restic forget`"
)


def apply_retention(repository: Repository, min_expired: int = 1) -> tuple[Snapshot, ...]:
    """Delete the backups that `keep` does not retain, if there are at least `min_expired`. Returns the remaining
    backups."""
    listing = repository.snapshots()
    control = repository.task.control
    expired = _list_expired(repository, listing)
    if len(expired) >= min_expired:
        try:
            _forget(repository, expired)
            repository.prune()
            return tuple(stored.as_backup() for stored in listing.backups if stored.id not in expired)
        except EngineConflict:
            pass  # Another program is using the repository, so this is left to the next backup.
        except EngineRefused as error:
            control.cleanup_problem = "" if control.is_cancelled else _explain_failure(repository, str(error))
        with suppress(EngineRefused):  # Some may be gone nevertheless.
            listing = repository.snapshots()
    return tuple(stored.as_backup() for stored in listing.backups)


def _explain_failure(repository: Repository, reason: str) -> str:
    if not output.names_missing_data(reason):
        return f"{reason.rstrip('.')}. If the repository is append-only, remove `keep`"
    # A known loss is reported once, for the whole repository.
    return "" if repository.task.control.has_lost_data else _DAMAGED_BACKUP


def with_room[T](repository: Repository, upload: Callable[[], T]) -> T:
    """Make a backup. If that fails, and `keep` can free some space, do so and try again. Recent backups are only
    deleted if the repository is still full after that."""
    try:
        return upload()
    except EngineRefused as error:
        task = repository.task
        _check_local_disk(repository, error)
        is_full = output.may_be_full(str(error))
        if task.settings.keep == Keep() and is_full:
            raise EngineRefused(f"{error}; if the repository is full, add `keep` to delete old backups") from None
        if task.settings.keep == Keep() or task.is_read_only or task.control.is_cancelled:
            raise
        if not _make_room(repository, is_full=is_full, spares_recent=True):
            raise
    try:
        return upload()
    except EngineRefused as error:
        _check_local_disk(repository, error)
        if not output.may_be_full(str(error)) or repository.task.control.is_cancelled:
            raise
        if not _make_room(repository, is_full=True, spares_recent=False):
            raise
    return upload()


def _check_local_disk(repository: Repository, error: EngineRefused) -> None:
    """Raise an error if the disk that is full is not the repository's, so that deleting backups would not help."""
    if output.is_local_disk_full(str(error)):
        raise EngineRefused(f"the disk of {repository.task.node} is full: {error}") from None


def _make_room(repository: Repository, *, is_full: bool, spares_recent: bool) -> bool:
    """Delete old backups, and return whether another attempt is worthwhile. Each kind of storage reports being full
    with a different message, so expired backups are deleted after any failure."""
    try:
        repository.open()  # Unlike the other calls, this gives up soon if the repository does not answer.
        listing = repository.snapshots()
        expired = _list_expired(repository, listing, spares_recent=spares_recent)
        # After a first attempt on a full repository, pruning also frees what the failed upload has left.
        needs_expired = not (is_full and spares_recent)
        if needs_expired and len(expired) <= len(listing.worthless):
            return False
        if expired:
            _forget(repository, expired)
        repository.prune("--max-repack-size", "0")  # Repacking needs room itself.
    except EngineConflict, EngineRefused:
        return False
    with suppress(EngineConflict, EngineRefused):
        repository.prune()
    return True


def _list_expired(repository: Repository, listing: output.Listing, *, spares_recent: bool = True) -> list[str]:
    task = repository.task
    backups = [_examine(repository, stored) for stored in listing.backups]
    retagged = [stored.id[:8] for stored in listing.backups if stored.original[:8] in task.kept_snapshots]
    held = [*task.kept_snapshots, *retagged]
    foreign = retention.select_foreign_ids(backups, repository.history)
    own = [backup for backup in backups if backup.id not in foreign]
    kept = foreign | {backup.id for backup in retention.kept_with_releases(own, task.settings.keep, held)}
    if spares_recent:
        recent = retention.select_recent(backups, task.settings.keep, time.time_ns() // 1_000_000)
        kept |= {backup.id for backup in recent}
    expired = [*listing.worthless, *[stored for stored in listing.backups if stored.id[:8] not in kept]]
    return [stored.id for stored in expired[:MAX_FORGOTTEN]]


def _examine(repository: Repository, stored: output.Stored) -> Snapshot:
    """Find out whether a backup may displace whole ones. A listing has only examined the newest backups."""
    backup = stored.as_backup()
    if repository.task.settings.keep == Keep():
        return backup
    try:
        return replace(backup, is_cut=repository.cuts.is_cut(stored))
    except EngineRefused:
        return replace(backup, is_cut=True)


def _forget(repository: Repository, ids: list[str]) -> None:
    """Delete snapshots, but not yet their data. The exit code is no proof that the storage has allowed this."""
    result = repository.restic("deleting old backups", "forget", "--quiet", *ids)
    repository.checked(result)
    if result.errors and not repository.ids("snapshots").isdisjoint(ids):
        raise EngineRefused(repository.reason(result.errors))
