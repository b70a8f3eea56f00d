"""Backs up a text instead of a volume, and reads it again."""

from ...state.values.volume_backups import Snapshot
from .cleanup import apply_retention, with_room
from .confirmation import confirm_snapshot, verify_index
from .output import REPAIRED, Contents, Stored
from .repository import Repository

MAX_PART = 100_000
"""The text is passed in parts of this size, because Linux limits an environment variable to 128 KiB."""
MIN_EXPIRED = 24
"""How many backups have to expire before they are deleted. Deleting locks the whole repository, which volumes may
share."""
_APPEND = 'umask 077; printf %s "$SECRET" >>"$PRIVATE/cluster.json" && printf %s "$PRIVATE/cluster.json"'


def store_text(repository: Repository) -> tuple[Snapshot, ...]:
    """Add the ASCII text of the task as a backup, and return that backup."""
    task = repository.task
    for start in range(0, len(task.text), MAX_PART):
        part = task.text[start : start + MAX_PART]
        file = repository.checked(repository.script(_APPEND, "preparing the copy", secret=part))
    id = with_room(repository, lambda: _upload_file(repository, file))
    return tuple(backup for backup in apply_retention(repository, MIN_EXPIRED) if id.startswith(backup.id))


def _upload_file(repository: Repository, file: str) -> str:
    task = repository.task
    indexes = verify_index(repository)
    tags = f"raftyard,node={task.node},history={task.history},{Contents(1, len(task.text)).as_tag()}"
    if task.control.has_lost_data:
        tags += f",{REPAIRED}"
    result = repository.restic("the upload", "backup", "--force", "--host", task.name, "--tag", tags, file)
    return confirm_snapshot(repository, result, indexes)


def read_text(repository: Repository, backup: Stored) -> str:
    """Download the text of a backup, without writing to the repository."""
    return repository.read("the download", "dump", "--no-cache", "--quiet", backup.id, backup.paths[0])
