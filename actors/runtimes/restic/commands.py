"""Runs the commands of a backup job. Each has a time limit, can be cancelled, and reports when it is stuck."""

import time
from collections.abc import Mapping, Sequence
from contextlib import AbstractContextManager
from typing import NamedTuple, Protocol

from ...state.values.volume_backups import CANCELLED
from ..interface import BackupControl, BackupTask, EngineRefused
from .nested import NestedVolume

_WAIT_S = 0.2
_MEASURE_S = 5.0
_PROGRESS_BYTES = 256 << 10
"""A program that only retries a connection reads and writes less than this."""


class Result(NamedTuple):
    code: int
    output: str
    errors: str


class Command(Protocol):
    """A program that has been started."""

    @property
    def errors(self) -> str:
        """The error output so far."""

    def wait(self, timeout_s: float) -> Result | None:
        """Wait for the program, and return its result, or None if it still runs."""

    def stop(self) -> str:
        """End it with all of its processes, and return its error output so far. restic gets time to remove its lock."""

    def transferred(self) -> int | None:
        """Return how many bytes it has read and written, or None if that is not known."""


def count_transferred(counters: str) -> int | None:
    """Return `Command.transferred` for the processes with these contents of `/proc/PID/io`."""
    return sum(int(line.split()[1]) for line in counters.splitlines() if line.startswith(("rchar:", "wchar:"))) or None


class Place(Protocol):
    """Where the commands of one job run, all with the variables of `repository.environment`, $PYTHON, and
    $SCRATCH, a private directory on a disk."""

    data: str
    """The directory that restic backs up or restores."""
    source: str
    """The directory with the volume. If that is not `data`, then `data` is an empty directory for a local copy, which
    is deleted with the place."""
    nested: Mapping[str, str]
    """`data` and `source` for each anonymous volume below the volume (`nested.py`)."""

    def start(self, words: Sequence[str], variables: Mapping[str, str]) -> Command: ...

    def make_room(self, more_mib: int) -> bool:
        """Let the volume grow, or return False if it cannot. May raise EngineRefused with the reason instead."""

    def provide_nested(self, volumes: Sequence[NestedVolume]) -> None:
        """Make sure that these volumes are in `nested`, or raise EngineRefused."""

    def paused(self) -> AbstractContextManager[None]:
        """Pause the replicas that use the volume. Raises EngineConflict at the end if one may have run meanwhile."""


class Limit(NamedTuple):
    """A command is ended after `total_s`, or after `idle_s` without progress. It is reported as stuck after `stuck_s`
    without progress. If progress cannot be measured, only `total_s` applies, unless `is_blind` says that all of its
    time counts as idle."""

    total_s: float
    idle_s: float
    stuck_s: float
    is_blind: bool = False
    can_cancel: bool = True
    ends_itself_s: float = 0.0
    """After this time, the program is interrupted by a `timeout` command that runs next to it, which is quicker than
    asking an engine to do so."""

    @property
    def timeout_command(self) -> str:
        """What a script puts before its program for `ends_itself_s`."""
        return f"timeout --foreground -s INT -k 0.3 {self.ends_itself_s:g}" if self.ends_itself_s else ""


OPENING = Limit(total_s=60, idle_s=60, stuck_s=60)
"""The limit for opening a repository. It is needed because restic 0.17 and later retry a refused connection for 15
minutes, and all versions wait for a silent server."""
TRANSFER = Limit(total_s=7 * 24 * 3600, idle_s=15 * 60, stuck_s=60)
PAUSED = Limit(total_s=10 * 60, idle_s=30, stuck_s=15)
PAUSED_FOR_RELEASE = PAUSED._replace(ends_itself_s=4.0)
"""A release pauses a service for at most 5 s, which includes ending the copy, and the calls of the engine."""
FINISHING = TRANSFER._replace(can_cancel=False)


def limit_pause(task: BackupTask) -> Limit:
    return PAUSED_FOR_RELEASE if task.release and not task.settings.required_for_release else PAUSED


class TimeIsUp(EngineRefused):
    """A command has exceeded its time limit. `errors` is what it had written by then."""

    def __init__(self, reason: str, errors: str) -> None:
        super().__init__(reason)
        self.errors = errors


def finish(command: Command, what: str, limit: Limit, control: BackupControl) -> Result:
    """Wait for a command, which `what` names for users. Raises EngineRefused if it had to be ended."""
    began_s = progress_s = measured_s = time.monotonic()
    mark = 0
    try:
        while (result := command.wait(_WAIT_S)) is None:
            now_s = time.monotonic()
            if control.is_cancelled and limit.can_cancel:
                command.stop()
                raise EngineRefused(CANCELLED)
            if not limit.is_blind and now_s - measured_s >= _MEASURE_S:
                transferred = command.transferred()
                measured_s = now_s
                if transferred is None or abs(transferred - mark) > _PROGRESS_BYTES:
                    progress_s = now_s
                    mark = transferred or 0
            if now_s - began_s >= limit.total_s:
                raise TimeIsUp(f"{what} did not end within {_duration(limit.total_s)}", command.stop())
            if now_s - progress_s >= limit.idle_s:
                raise TimeIsUp(f"{what} made no progress for {_duration(limit.idle_s)}", command.stop())
            state = "has been running" if limit.is_blind else "has made no progress"
            is_stuck = now_s - progress_s >= limit.stuck_s
            control.stuck = f"{what} {state} for more than {_duration(limit.stuck_s)}" if is_stuck else ""
        return result
    finally:
        control.stuck = ""


def _duration(seconds: float) -> str:
    return f"{seconds / 60:.0f} minutes" if seconds >= 120 else f"{seconds:g} s"
