"""The calls of restic for the backups of one volume."""

from contextlib import suppress
from functools import partial

import msgspec

from ...state.specs.credentials import hidden_text
from ..interface import BackupTask, EngineConflict, EngineRefused
from . import output
from .commands import FINISHING, OPENING, TRANSFER, Command, Limit, Place, Result, TimeIsUp, finish
from .cuts import Cuts
from .host_memory import HostMemory
from .lockers import ANNOUNCE, AnnouncedCommand, Locker, ResticLock

OLDEST = "0.14"
_RESTIC = (
    "command -v restic >/dev/null || exit 127; "
    """exec {timeout} sh -c '{announce}; exec restic "$@"' sh "$@" """
)
_LIST_LENGTHS = """{ restic ls --json --no-lock "$1" || echo failed; } | grep -oE ',"size":[0-9]+|^failed$'"""
_TIDYING = Limit(total_s=10, idle_s=10, stuck_s=10, can_cancel=False)
TIMED_OUT = (124, 137)
"""The exit codes of `timeout` after it has interrupted or killed its command."""
_INSTALL = f"restic is not installed here; install version {OLDEST} or newer, for example with: apt install restic"

_LONG_AGO = ("--time", "2000-01-01 00:00:00")
"""The date of snapshots that are not backups. restic therefore never takes one for the `latest` backup, and they
displace none in `restic forget --keep-last`."""
# The date makes the text unique, so that it does not depend on data that may be lost.
_NOTE = 'text=$1 && shift && echo "$text $(date +%FT%T.%N)" | restic backup --quiet --force --stdin "$@"'


class NoRepository(EngineRefused):
    """The repository does not exist, and the task may not create it."""

    def __init__(self) -> None:
        super().__init__("the repository has disappeared; mount it again, or create it with `restic init`")


def environment(task: BackupTask, repository: str) -> dict[str, str]:
    """Return the environment of all commands. Passwords are only passed this way, so that no process list shows
    them."""
    password = task.settings.password.strip()
    return task.settings.env | {"RESTIC_REPOSITORY": repository, "RESTIC_PASSWORD": password, "LC_ALL": "C"}


class Repository:
    """The repository of a backup task. All methods raise EngineRefused, or EngineConflict if it is worth trying
    again."""

    def __init__(self, place: Place, task: BackupTask, memory: HostMemory) -> None:
        self.place = place
        self.task = task
        self.variables: dict[str, str] = {}
        """Added to the environment of commands."""
        self.history = task.history
        """The history of the data that is being backed up. For a volume, it is set once that has been measured."""
        self.cuts = Cuts(memory.locate_trees(task), self._count_contents)
        self._memory = memory
        self._address = hidden_text(task.settings.to).rstrip("/")

    def script(self, text: str, what: str, *words: str, limit: Limit = TRANSFER, secret: str = "") -> Result:
        """Run a script with `start_script`, and wait for it."""
        return self._finish(self.start_script(text, *words, secret=secret), what, limit)

    def _finish(self, command: Command, what: str, limit: Limit) -> Result:
        try:
            return finish(command, what, limit, self.task.control)
        except TimeIsUp as error:
            last = error.errors.strip().splitlines()[-1:]
            raise EngineRefused(": ".join([str(error), *map(self.reason, last)])) from None

    def start_script(self, text: str, *words: str, secret: str = "") -> Command:
        """Start a script of the shell, with the place's directory in $DATA, and `secret` in $SECRET."""
        variables = self.variables | {"DATA": self.place.data, "SECRET": secret}
        text = f"exec 3>&2\n{text}"  # For the errors of ssh, as set_up_ssh.sh explains.
        return self.place.start(("sh", "-c", text, "sh", *words), variables)

    def restic(self, what: str, *words: str, limit: Limit = TRANSFER) -> Result:
        """Run restic. If another program has locked the repository, and its locks turn out to be stale, run it
        again."""
        result = self._run_restic(what, words, limit)
        if result.code == 127:
            raise EngineRefused(_INSTALL)
        if output.is_locked(result) and limit is TRANSFER and self._unlock(OPENING):
            return self._run_restic(what, words, limit)
        return result

    def _run_restic(self, what: str, words: tuple[str, ...], limit: Limit) -> Result:
        if "--no-lock" in words:
            return self.script(_RESTIC.format(timeout=limit.timeout_command, announce=":"), what, *words, limit=limit)
        script = _RESTIC.format(timeout=limit.timeout_command, announce=ANNOUNCE)
        lockers = self._memory.lockers
        with lockers.running(self._address) as locker:
            command = AnnouncedCommand(self.start_script(script, *words), partial(lockers.record, locker))
            result = self._finish(command, what, limit)
            # Any failure can leave the lock, for example a lost connection.
            locker.has_unlocked = not result.code or output.is_locked(result)
        return result

    def upload(self, what: str, tags: tuple[str, ...], *options: str, limit: Limit = TRANSFER) -> Result:
        """Run `restic backup`. Its snapshot has yet to be confirmed."""
        paths = self.place.data, *self.place.nested
        excluded = [word for path in paths for word in ("--exclude", f"{path}/.raftyard-new")]
        words = "backup", "--host", self.task.name, "--tag", ",".join(tags), *excluded
        return self.restic(what, *words, *options, *paths, limit=limit)

    def upload_unfinished(self, *options: str) -> Result:
        """Store a snapshot that only serves as the parent of a later one, which has to name it with `--parent`."""
        result = self.upload("the upload before the pause", (output.UNFINISHED,), *options, *_LONG_AGO)
        if not output.saved_id(result):
            self.checked(result._replace(code=1))
        return result

    def add_note(self, host: str, tags: str, text: str) -> bool:
        """Store a tiny snapshot with a text, and return whether that has worked."""
        words = "--host", host, "--tag", tags, *_LONG_AGO
        return not self.script(_NOTE, "writing to the repository", text, *words, limit=FINISHING).code

    def try_to_forget(self, *ids: str) -> None:
        """Delete snapshots, unless the repository is locked or append-only."""
        self.restic("deleting a snapshot", "forget", "--quiet", *ids, limit=FINISHING)

    def read(self, what: str, *words: str) -> str:
        """Run a command that changes nothing, and therefore need not wait for a lock. Returns its output."""
        return self.checked(self.restic(what, *words, "--no-lock"))

    def checked(self, result: Result) -> str:
        """Return the output of a command, or raise an error if it has failed."""
        if result.code:
            raise (EngineConflict if output.is_locked(result) else EngineRefused)(self.reason(result.errors))
        return result.output

    def reason(self, errors: str) -> str:
        return output.reason_of(errors, self.task.settings)

    def open(self) -> bool:
        """Open the repository, and return whether it exists. Raises an error if it does not answer, or if it is missing
        although it is known to have existed."""
        result = self.restic("opening the repository", "cat", "config", "--no-lock", limit=OPENING)
        if not result.code or not output.has_no_repository(result):
            self.checked(result)
            return True
        if not self.task.is_first:
            raise NoRepository
        return False

    def create(self) -> None:
        """Create the repository, unless another job has just done so."""
        with self._memory.creating:
            if not self.open():
                self.checked(self.restic("creating the repository", "init", limit=FINISHING))

    def snapshots(self) -> output.Listing:
        name, project_name = self.task.name, self.task.project_name
        own = () if project_name else ("--host", name)  # restic cannot combine two filters with "or".
        shown = self.read("listing the backups", "snapshots", "--json", *own)
        listing = output.read_snapshots(shown, name, project_name)
        self.cuts.mark(listing.backups)
        return listing

    def _count_contents(self, backup: output.Stored) -> output.Contents:
        """Count the files of a backup. `restic stats` would count hard links only once, unlike `restic backup`."""
        result = self.script(_LIST_LENGTHS, "examining a backup", backup.id)
        has_no_files = result.code == 1
        if "failed" in result.output or (result.code and not has_no_files):
            raise EngineRefused(self.reason(result.errors))
        return output.Contents.from_lengths(result.output.replace(',"size":', "").split())

    def ids(self, kind: str) -> set[str]:
        """List the repository's files of one kind: index, packs or snapshots."""
        return set(self.read("reading the repository", "list", kind).split())

    def read_back(self, id: str) -> None:
        """Read and verify all data of a snapshot, without using disk space. The cache is bypassed, because it would
        hide missing files."""
        # `dump` alone succeeds although a directory is missing.
        script = 'set -- --no-lock --no-cache --quiet "$1"; { restic ls "$@" && restic dump "$@" /; } >/dev/null'
        self.checked(self.script(script, "reading the backup", id))

    def prune(self, *options: str) -> None:
        """Delete the data that no snapshot needs."""
        self.checked(self.restic("deleting old backups", "prune", "--quiet", *options))

    def remove_abandoned_locks(self) -> None:
        """Remove the locks that our own processes have left, also before a crash. They would hold up deletions, or even
        all backups, until they are stale."""
        if self._memory.lockers.list_ended(self._address):
            with suppress(EngineConflict, EngineRefused):
                self._unlock(_TIDYING)

    def _unlock(self, limit: Limit) -> bool:
        """Remove all locks if they are stale, or were left by our own processes, and return whether that was done. A
        plain `restic unlock` would also remove a fresh lock of another machine or container with the same host name,
        because it cannot see that process."""
        lockers = self._memory.lockers
        with self._memory.unlocking:
            ended = lockers.list_ended(self._address)
            locks = self._read_locks(limit)
            if locks is None or lockers.is_any_running(self._address):
                return False
            lockers.forget([locker for locker in ended if not any(map(locker.has_made, locks))])
            if not all(self._is_abandoned(lock, ended, limit) for lock in locks):
                return False
            return not locks or not self.restic("removing stale locks", "unlock", "--no-lock", limit=limit).code

    def _read_locks(self, limit: Limit) -> list[ResticLock] | None:
        """Read all locks that are readable. Returns None if one was renewed or released meanwhile."""
        locks = []
        for id in self._list_locks(limit):
            shown = self.restic("reading a lock", "cat", "lock", id, "--no-lock", limit=limit)
            if not shown.code:
                locks.append(msgspec.json.decode(shown.output, type=ResticLock))
            elif id not in self._list_locks(limit):
                return None
        return locks

    def _list_locks(self, limit: Limit) -> list[str]:
        return self.checked(self.restic("reading the locks", "list", "locks", "--no-lock", limit=limit)).split()

    def _is_abandoned(self, lock: ResticLock, ended: list[Locker], limit: Limit) -> bool:
        if lock.is_stale:
            return True
        if not any(locker.has_made(lock) for locker in ended):
            return False
        # After a reboot, another program may have that process ID, and restic would send it SIGHUP.
        return bool(self.script('kill -0 "$1"', "looking for a process", str(lock.pid), limit=limit).code)
