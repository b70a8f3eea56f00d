"""Makes sure that the repository has all data of a new snapshot. restic trusts its index, and so notices neither that a
bucket has lost a file, nor that another program has pruned an upload."""

from __future__ import annotations

from ..interface import EngineRefused
from ..shell_scripts import read_script
from . import output
from .commands import FINISHING, Result
from .repository import Repository

_CHECK_INDEX = read_script(__file__, "check_index.sh")


def verify_index(repository: Repository) -> set[str]:
    """Repair the index if it lists data that the repository has lost, so that the next backup uploads that again.
    Returns the index files, which `confirm_snapshot` needs."""
    if _lacks_packs(repository):
        result = repository.restic("repairing the repository", "rebuild-index")
        if result.code and not output.is_locked(result):
            why = repository.reason(result.errors)
            raise EngineRefused(f"the repository has lost data, and `restic rebuild-index` has failed: {why}")
        repository.checked(result)
        repository.task.control.has_repaired = True
    return repository.ids("index")


def confirm_snapshot(repository: Repository, result: Result, indexes: set[str]) -> str:
    """Return the ID of the snapshot that `restic backup` has made, or void it and raise if it is incomplete. `indexes`
    are the repository's index files from before the backup."""
    id = output.saved_id(result)
    if not id or not output.has_read_everything(result):
        void_snapshot(repository, id)
        repository.checked(result._replace(code=1))
    if _lacks_packs(repository) or _was_pruned(repository, id, indexes):
        void_snapshot(repository, id)
        raise EngineRefused("another program has pruned the repository during the copy, which is therefore incomplete")
    return id


def _lacks_packs(repository: Repository) -> bool:
    report = repository.script(_CHECK_INDEX, "checking the repository").output
    if output.names_damaged_pack(report):
        return True
    if "check snapshots" not in report:
        raise EngineRefused(f"the repository could not be checked: {repository.reason(report.partition('indexes')[2])}")
    return False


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
    """Record in the repository that a snapshot is not a backup. Deleting it or changing its tags would have to wait for
    the locks of all other programs."""
    if id:
        script = 'echo "$2 is incomplete" | restic backup --quiet --stdin --host "$1" --tag "$3=$2,$4"'
        words = repository.task.name, id, output.VOIDS, output.UNFINISHED
        repository.script(script, "discarding an incomplete backup", *words, limit=FINISHING)
