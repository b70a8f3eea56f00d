"""Remembers which of our restic processes may have a lock, so that even a restarted server can remove what they leave.

A lock names its host and process, but that alone does not show that it is abandoned: machines can have the same name,
and a container does not see the processes of another. So each process announces itself before restic starts, and stays
in a file until it has ended well, or its lock is gone.
"""

import re
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Lock

import msgspec

from ...storage.durable_files import replace_file
from .commands import Command, Result
from .output import ms_of

STALE_MS = 31 * 60_000
"""restic renews its locks every five minutes, and regards them as stale after thirty."""
ANNOUNCE = 'echo "raftyard-locker $$ $(uname -n)" >&2'
"""What a shell runs before it becomes restic."""
_ANNOUNCEMENT = re.compile(r"^raftyard-locker (\d{1,19}) (.{0,255})\n", re.MULTILINE)


class ResticLock(msgspec.Struct):
    """The output of `restic cat lock`."""

    time: str
    hostname: str = ""
    pid: int = 0

    @property
    def time_ms(self) -> int:
        return ms_of(self.time)

    @property
    def is_stale(self) -> bool:
        return _now_ms() - self.time_ms >= STALE_MS


class Locker(msgspec.Struct, kw_only=True, eq=False):
    """A restic process of ours. Its `pid` is 0 until it has announced itself, and `ended_ms` is None while it runs."""

    repository: str
    began_ms: int
    ended_ms: int | None = None
    hostname: str = ""
    pid: int = 0
    has_unlocked: bool = False
    """Whether it has ended in a way that leaves no lock."""

    def has_made(self, lock: ResticLock) -> bool:
        """Check whether this process has made a lock before it ended."""
        is_same_process = (lock.hostname, lock.pid) == (self.hostname, self.pid)
        return is_same_process and self.ended_ms is not None and self.began_ms <= lock.time_ms <= self.ended_ms


class Lockers:
    """The lockers of all jobs of a runtime, which are stored in `file`. Any thread may use it."""

    def __init__(self, file: Path) -> None:
        self._file = file
        self._changing = Lock()
        self._lockers: list[Locker] | None = None

    @contextmanager
    def running(self, repository: str) -> Iterator[Locker]:
        """Provide a new locker for as long as its process runs. It is forgotten afterwards if it `has_unlocked`."""
        locker = Locker(repository=repository, began_ms=_now_ms())
        with self._changing:
            self._load().append(locker)
        try:
            yield locker
        finally:
            with self._changing:
                locker.ended_ms = _now_ms() + 1  # The times of locks are rounded.
            if locker.has_unlocked or not locker.pid:
                self.forget([locker])

    def record(self, locker: Locker, hostname: str, pid: int) -> None:
        """Store which process a locker is."""
        with self._changing:
            locker.hostname = hostname
            locker.pid = pid
            self._save()

    def list_ended(self, repository: str) -> list[Locker]:
        """List the lockers that may have left a lock in a repository, unless that would be stale anyway."""
        return [locker for locker in self._select(repository) if locker.ended_ms is not None]

    def is_any_running(self, repository: str) -> bool:
        return any(locker.ended_ms is None for locker in self._select(repository))

    def forget(self, lockers: list[Locker]) -> None:
        with self._changing:
            self._lockers = [locker for locker in self._load() if locker not in lockers]
            self._save()

    def _select(self, repository: str) -> list[Locker]:
        oldest_ms = _now_ms() - STALE_MS
        with self._changing:
            self._lockers = [locker for locker in self._load() if (locker.ended_ms or oldest_ms) >= oldest_ms]
            return [locker for locker in self._lockers if locker.repository == repository]

    def _load(self) -> list[Locker]:
        """Return all lockers. The file is only read by the first job, because the runtime has ended the processes of
        an earlier server by then."""
        if self._lockers is None:
            self._lockers = []
            with suppress(OSError, msgspec.DecodeError):
                self._lockers = msgspec.json.decode(self._file.read_bytes(), type=list[Locker])
            for locker in self._lockers:
                locker.ended_ms = locker.ended_ms or _now_ms()
        return self._lockers

    def _save(self) -> None:
        announced = [locker for locker in self._load() if locker.pid]
        with suppress(OSError):  # A full disk must not prevent a backup.
            if announced:
                replace_file(self._file, msgspec.json.encode(announced))
            else:
                self._file.unlink(missing_ok=True)


class AnnouncedCommand:
    """Implements `Command` for a script with ANNOUNCE. It passes the host name and the process ID to `record` as soon
    as they appear, and removes them from the error output."""

    def __init__(self, command: Command, record: Callable[[str, int], None]) -> None:
        self._command = command
        self._record: Callable[[str, int], None] | None = record

    @property
    def errors(self) -> str:
        return self._take_announcement(self._command.errors)

    def wait(self, timeout_s: float) -> Result | None:
        result = self._command.wait(timeout_s)
        if result is not None:
            return result._replace(errors=self._take_announcement(result.errors))
        if self._record is not None:
            self._take_announcement(self._command.errors)
        return None

    def stop(self) -> str:
        return self._take_announcement(self._command.stop())

    def transferred(self) -> int | None:
        return self._command.transferred()

    def _take_announcement(self, errors: str) -> str:
        found = _ANNOUNCEMENT.search(errors)
        if found is not None and self._record is not None:
            self._record(found[2], int(found[1]))
            self._record = None
        return _ANNOUNCEMENT.sub("", errors)


def _now_ms() -> int:
    return time.time_ns() // 1_000_000
