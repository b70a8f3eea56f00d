"""Reads an event log of a scenario or of a running program."""

from pathlib import Path

import msgspec

from ...system import Event
from ..document import Mistake, WrongScenario


def read_events(file: Path | str) -> tuple[Event, ...]:
    """JSON lines with one event each. Raises WrongScenario with the first invalid line."""
    events = []
    try:
        lines = Path(file).read_bytes().splitlines()
    except OSError as error:
        raise _wrong(file, 1, f"cannot be read: {error.strerror}") from None
    for number, line in enumerate(lines, start=1):
        try:
            events.append(msgspec.json.decode(line, type=Event))
        except msgspec.MsgspecError as error:
            raise _wrong(file, number, f"not an event of a log: {error}") from None
    return tuple(events)


def _wrong(file: Path | str, line: int, message: str) -> WrongScenario:
    return WrongScenario([Mistake(file=str(file), line=line, column=1, message=message)])
