"""Backs up the volumes of processes, which are directories of this machine."""

import atexit
import os
import shutil
import signal
import sys
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, suppress
from fcntl import LOCK_EX, LOCK_NB, LOCK_UN, flock
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from threading import Lock

from ...state.values.volume_backups import Snapshot
from ...storage.durable_files import replace_file
from ..interface import BackupTask, EngineConflict, EngineRefused
from ..process_table import signal_group
from ..restic import jobs
from ..restic.host_memory import HostMemory
from ..restic.local_copy import NoLocalCopy
from ..restic.nested import NestedVolume
from ..restic.repository import environment
from .background import BackgroundCommand

_PRIVATE = "backup-job-"
_SHOW_COPY = 'mount --rbind "$1" "$PRIVATE/source" && mount --bind "$PRIVATE/copy" "$1" && shift && exec "$@"'


class VolumeBackups:
    """Backs up the volumes of processes.

    `paused` is a file with the process groups that are paused during a copy: if this program ends meanwhile, its next
    start resumes them. Other files of jobs are beside it.
    """

    def __init__(self, paused: Path) -> None:
        self._paused = paused
        self._one_pause = Lock()
        self._memory = HostMemory(paused.parent)
        self._continue()
        for leftover in paused.parent.glob(f"{_PRIVATE}*"):
            shutil.rmtree(leftover, ignore_errors=True)

    def run(self, task: BackupTask, data: Path, groups: Callable[[], Sequence[int]]) -> tuple[Snapshot, ...] | None:
        """See `RuntimeVolumes.back_up`. `groups` returns the process groups that use the directory `data`."""
        open_place = partial(self._open_place, task, data, groups)
        return jobs.carry_out(task, open_place, self._memory)

    @contextmanager
    def _open_place(
        self, task: BackupTask, data: Path, groups: Callable[[], Sequence[int]], has_copy: bool
    ) -> Iterator[LocalPlace]:
        with ExitStack() as stack:
            private = Path(stack.enter_context(TemporaryDirectory(prefix=_PRIVATE, dir=self._paused.parent)))
            place = LocalPlace(task, data, private, lambda: self._pause(place, groups))
            if has_copy:
                place.add_copy()
            if task.kind == "restore":
                data.mkdir(parents=True, exist_ok=True)
                place.files = (stack.enter_context(_locked(data, place)),)
            yield place

    @contextmanager
    def _pause(self, place: LocalPlace, list_groups: Callable[[], Sequence[int]]) -> Iterator[None]:
        end = partial(self._end, place)
        with self._one_pause:
            groups = list_groups()
            atexit.register(end)  # A server that is stopped does not wait for backups.
            replace_file(self._paused, " ".join(map(str, groups)).encode())
            try:
                for group in groups:
                    signal_group(group, signal.SIGSTOP)
                yield
                if not {*list_groups()} <= {*groups}:
                    raise EngineConflict("a replica with the volume has started during the pause")
            finally:
                self._continue()
                atexit.unregister(end)

    def _end(self, place: LocalPlace) -> None:
        """Kill the copy, and then resume the paused processes. Otherwise, the copy would contain files from different
        moments."""
        if place.command is not None:
            place.command.kill()
        self._continue()

    def _continue(self) -> None:
        with suppress(FileNotFoundError):
            for group in self._paused.read_text().split():
                signal_group(int(group), signal.SIGCONT)
            self._paused.unlink()


class LocalPlace:
    """Implements `Place`. Its commands inherit `files`. `private` is a directory that is deleted when the job ends."""

    def __init__(
        self,
        task: BackupTask,
        data: Path,
        private: Path,
        pause: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        self.data = self.source = str(data.resolve())
        self.nested: Mapping[str, str] = {}
        self._private = private.resolve()
        self._repository = task.settings.to
        self._prefix: tuple[str, ...] = ()
        self.files: tuple[int, ...] = ()
        self.command: BackgroundCommand | None = None
        own = environment(task, task.settings.to) | {"PYTHON": sys.executable}
        own |= {"PRIVATE": str(self._private), "SCRATCH": str(self._private)}
        own["RESTIC_CACHE_DIR"] = str(self._private / "cache")  # A lasting cache would hide damaged files.
        self._variables = {"HOME": str(Path.home()), **os.environ, **own}
        self._pause = pause

    def add_copy(self) -> None:
        """Let commands see a directory for a local copy at the volume's path, which backups record. That takes a mount
        namespace. Raises NoLocalCopy."""
        if sys.platform != "linux" or os.geteuid() != 0:
            raise NoLocalCopy("for processes, that needs a server that runs as root on Linux")
        if self._repository.startswith("/") and Path(self._repository).resolve().is_relative_to(self.data):
            raise NoLocalCopy("the repository is inside the volume")
        for name in ("source", "copy"):
            (self._private / name).mkdir()
        self.source = str(self._private / "source")
        self._prefix = "unshare", "--mount", "sh", "-c", _SHOW_COPY, "sh", self.data

    def start(self, words: Sequence[str], variables: Mapping[str, str]) -> BackgroundCommand:
        self.command = BackgroundCommand((*self._prefix, *words), {**self._variables, **variables}, files=self.files)
        return self.command

    def make_room(self, more_mib: int) -> bool:
        return False

    def provide_nested(self, volumes: Sequence[NestedVolume]) -> None:
        if volumes:
            raise EngineRefused(
                f"the backup has an anonymous volume at {volumes[0].path}, which only containers can get"
            )

    def paused(self) -> AbstractContextManager[None]:
        return self._pause()


@contextmanager
def _locked(folder: Path, place: LocalPlace) -> Iterator[int]:
    """Lock a directory, and provide the open lock file for the programs that change it. They hold the lock until they
    end, even if this program ends first."""
    lock = os.open(folder, os.O_RDONLY)
    try:
        flock(lock, LOCK_EX | LOCK_NB)
    except BlockingIOError:
        os.close(lock)
        raise EngineConflict("an earlier start of Raftyard is still restoring it") from None
    try:
        yield lock
    finally:
        if place.command is None or place.command.has_ended():
            flock(lock, LOCK_UN)  # Closing is not enough: the watcher of a command has the file for a moment longer.
        os.close(lock)
