"""Carries out a BackupTask, in the same way for all runtimes."""

from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext

from ...state.specs.service import ServiceSpec
from ...state.specs.values_in_text import without_values
from ...state.values.volume_backups import Snapshot
from ..interface import BackupTask, EngineRefused
from ..reasons import end_of_output
from ..shell_scripts import read_script
from .backup import back_up
from .commands import Command, Limit, Place, TimeIsUp, finish
from .host_memory import HostMemory
from .local_copy import NoLocalCopy, install_program
from .losses import look_for_loss, make_index_readable
from .repository import Repository
from .restore import find_backup, restore
from .ssh import logged_in
from .texts import store_text

BEFORE = "the command before the backup"
MAX_REASON = 200
SAVE_REDIS = ("sh", "-c", read_script(__file__, "save_redis.sh"), "sh")
_SAVING = Limit(total_s=10 * 60, idle_s=10 * 60, stuck_s=5 * 60, is_blind=True)
_SAVING_FOR_RELEASE = _SAVING._replace(total_s=60)
"""This ends before the job is reported as stuck, which would fail the release."""


def prepare(command: Command, task: BackupTask) -> None:
    """Wait for `before`, which a replica is running. It counts as stuck after a sixth of its time."""
    total_s = task.settings.before_timeout_s
    limit = Limit(total_s=total_s, idle_s=total_s, stuck_s=total_s / 6, is_blind=True)
    result = finish(command, BEFORE, limit, task.control)
    if result.code:
        output = end_of_output((result.output + result.errors).encode())
        output = without_values(output, ServiceSpec(backups=(task.settings,)))
        raise EngineRefused(f"{BEFORE} ended with {result.code}" + (f": {output}" if output else ""))


def await_save(command: Command, task: BackupTask) -> bool:
    """Wait for SAVE_REDIS, which a replica is running, and return whether it has succeeded."""
    limit = _SAVING_FOR_RELEASE if task.release else _SAVING
    try:
        return finish(command, "saving the data of Redis", limit, task.control).code == 0
    except TimeIsUp:
        return False


@contextmanager
def open_repository(task: BackupTask, place: Place, memory: HostMemory) -> Iterator[Repository]:
    """Provide the task's repository, and log in if it needs that."""
    repository = Repository(place, task, memory)
    with logged_in(repository, memory.known_hosts) if task.settings.is_sftp else nullcontext():
        repository.remove_abandoned_locks()
        try:
            yield repository
        finally:
            repository.remove_abandoned_locks()


def carry_out(
    task: BackupTask, open_place: Callable[[bool], AbstractContextManager[Place]], memory: HostMemory
) -> tuple[Snapshot, ...] | None:
    """See `RuntimeVolumes.back_up`. `open_place` is told whether the place is for a local copy, and may then raise
    NoLocalCopy."""
    if task.kind == "backup" and task.uses_copy:
        try:
            with open_place(True) as place:
                install_program(Repository(place, task, memory))
                return _carry_out_in(task, place, memory)
        except NoLocalCopy as reason:
            task.control.no_copy_reason = str(reason)[:MAX_REASON]
    with open_place(False) as place:
        return _carry_out_in(task, place, memory)


def _carry_out_in(task: BackupTask, place: Place, memory: HostMemory) -> tuple[Snapshot, ...] | None:
    with open_repository(task, place, memory) as repository:
        if task.kind in ("backup", "store") and not repository.open():
            repository.create()
        if task.kind == "backup":
            return back_up(repository)
        if task.kind == "store":
            return store_text(repository)
        if task.kind == "restore":
            return restore(repository)
        if task.kind == "find":
            find_backup(repository)
            return None
        if not repository.open():
            return ()
        if task.kind == "check":
            make_index_readable(repository)
            look_for_loss(repository)
            repository.read_back(find_backup(repository).id)
            return None
        return tuple(stored.as_backup() for stored in repository.snapshots().backups)
