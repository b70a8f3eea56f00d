"""Explains why a replica has ended or is not healthy, in the same way for all engines."""

from collections.abc import Sequence

from ..causes.colours import without_colours
from ..causes.excerpts import select_excerpt
from ..causes.kinds import CheckCannotRun, CheckFailed
from ..causes.memory import OutOfMemory, write_kill
from ..causes.other_programs import is_program_missing
from ..causes.stored import decode, encode
from ..portable.signals import SIGNAL_NAMES, SIGNAL_NUMBERS
from .interface import EngineRefused, OutputLine

MOST_CHARACTERS = 1000
"""The maximum length, because reasons are stored in the cluster's log."""


def why_ended(
    exit_code: int | None, lines: Sequence[OutputLine], *, memory: OutOfMemory | None = None, error: str = ""
) -> str:
    """Say what has happened, followed by the lines of output that explain it. `lines` are the last `SEARCHED_LINES`."""
    if error:
        what = error
    elif memory is not None:
        what = write_kill(memory)
    elif exit_code is None:
        what = "it ended while nothing was watching, so its exit code is unknown"
    elif exit_code > 128 and exit_code - 128 in SIGNAL_NAMES:
        what = f"ended by {SIGNAL_NAMES[exit_code - 128]}"
    else:
        what = f"exit code {exit_code}"
    what = what[:MOST_CHARACTERS]
    return "\n".join([what, *select_excerpt([line.text for line in lines], MOST_CHARACTERS - len(what))])


def problem_of(exit_code: int, output: bytes) -> str:
    """Return why a health check has failed, or an empty string if it has passed."""
    return encode(CheckFailed(code=exit_code, output=end_of_output(output))) if exit_code else ""


def end_of_output(output: bytes) -> str:
    """Return the part of a command's output that a reason quotes."""
    return without_colours(output.decode("utf-8", "replace")).replace("\r\n", "\n").strip()[-300:]


def is_broken(problem: str) -> bool:
    """Whether a health check has failed because its program does not exist or cannot be executed, so that it says
    nothing about the replica."""
    if (failed := decode(problem, CheckFailed)) is None:
        return decode(problem, CheckCannotRun) is not None
    # A shell can hide the exit code: `curl -f http://localhost || exit 1`.
    return failed.code in (126, 127) or is_program_missing(failed.output)


def signal_number(name: str) -> int:
    """Return the number of a signal that is written as `SIGTERM`, `TERM` or `15`. Raises EngineRefused."""
    try:
        if name.isdigit():
            return SIGNAL_NUMBERS[SIGNAL_NAMES[int(name)]]
        return SIGNAL_NUMBERS["SIG" + name.upper().removeprefix("SIG")]
    except KeyError, ValueError:
        raise EngineRefused(f"no such signal: {name}") from None
