"""Makes sure that the repository has all data of a new snapshot. restic trusts its index, and so does not notice if
another program has pruned an upload."""

from ..interface import EngineRefused
from . import output
from .commands import Result
from .losses import check_index, repair_index
from .repository import Repository

_LIST_LENGTHS = r'find "$@" -name .raftyard-new -prune -o -type f -printf "%s\n"'


def verify_index(repository: Repository) -> set[str]:
    """Repair the index before an upload. Returns the index files, which `confirm_snapshot` needs."""
    repair_index(repository)
    return repository.ids("index")


def tag_contents(repository: Repository) -> tuple[str, ...]:
    """Return the tag with which `cuts.py` can later confirm that a snapshot is whole. The data must not change between
    this and the upload, so it has to be a local copy."""
    result = repository.script(
        _LIST_LENGTHS, "measuring the local copy", repository.place.data, *repository.place.nested
    )
    return () if result.code else (output.Contents.from_lengths(result.output.split()).as_tag(),)


def confirm_snapshot(repository: Repository, result: Result, indexes: set[str]) -> str:
    """Return the ID of the snapshot that `restic backup` has made, or void it and raise if it is incomplete. `indexes`
    are the repository's index files from before the backup."""
    id = output.saved_id(result)
    if not id or not output.has_read_everything(result):
        void_snapshot(repository, id)
        repository.checked(result._replace(code=1))
    if output.names_damaged_pack(check_index(repository)) or _was_pruned(repository, id, indexes):
        void_snapshot(repository, id)
        raise EngineRefused("another program has pruned the repository during the copy, which is therefore incomplete")
    return id


def _was_pruned(repository: Repository, id: str, indexes_before: set[str]) -> bool:
    """Check whether older data on which a new snapshot relies was deleted during the upload, which can happen if
    somebody has removed its lock."""
    if indexes_before <= repository.ids("index"):
        return False
    try:
        repository.read_back(id)
    except EngineRefused:
        return True
    return False


def void_snapshot(repository: Repository, id: str) -> None:
    """Record in the repository that a snapshot is not a backup. It is also deleted, because plain restic would take it
    for the latest backup, but that fails while another program has a lock."""
    if id:
        repository.add_note(repository.task.name, f"{output.VOIDS}={id},{output.UNFINISHED}", f"{id} is incomplete.")
        repository.try_to_forget(id)
