"""Notices that Docker has stopped reading a log at a damaged place, such as the zeros that a power cut leaves.

Docker reports no error then. But it counts the last lines from the end of the file, so a tail that begins after the
damage is intact. A reading is therefore complete if it reaches the line that a tail of one line has returned before.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

from ....state.specs.containers import JSON_FILE
from ...interface import LogDamaged, OutputLine
from ..client.hanging_calls import CallHangs
from .frames import Piece, fetch_last_pieces, join_pieces

MAX_RECOVERED_PIECES = 8_192
"""How much is read after the damage. The search requests it several times, and holds it in memory."""


def can_search_log(details: Mapping[str, Any]) -> bool:
    """Check whether an inspected container has a log in which it is safe to look for damage. With the driver `local`,
    a tail across zeros crashes Docker 20.10."""
    config = (details.get("HostConfig") or {}).get("LogConfig") or {}
    return (config.get("Type") or JSON_FILE) == JSON_FILE


def read_past_damage(
    client: Any, id: str, blocks: Iterable[list[OutputLine]], since_ns: int, tail: int | None
) -> Iterator[list[OutputLine]]:
    """Yield the blocks, which must not have been requested yet, and any later lines that they lack.

    Raises LogDamaged if some of the requested lines cannot be read.
    """
    newest = _fetch_unless_hanging(client, id, 1)
    read_ns = since_ns
    for block in blocks:
        if block:
            read_ns = block[-1].time_ns
        yield block
    if newest is None:
        return
    if not newest:
        # Either the last line is the damaged one, or the first line has only just been written.
        if read_ns > since_ns and _fetch_unless_hanging(client, id, 1) == []:
            raise LogDamaged(())
        return
    # A line that is still being written is left out on purpose.
    if newest[-1].time_ns <= read_ns or not newest[-1].is_end:
        return
    intact = _find_intact_tail(client, id, newest[-1])
    later_lines = join_pieces(intact, read_ns, None)
    has_no_gap = intact[0].time_ns <= read_ns
    fills_tail = tail is not None and len(later_lines) >= tail
    if not has_no_gap and not fills_tail:
        raise LogDamaged(tuple(later_lines))
    yield later_lines


def _find_intact_tail(client: Any, id: str, newest: Piece) -> list[Piece]:
    """Return the longest tail that Docker reads up to the newest piece, by bisection."""
    intact = [newest]
    readable, unreadable = 1, MAX_RECOVERED_PIECES + 1
    while unreadable - readable > 1:
        count = (readable + unreadable) // 2
        pieces = _fetch_unless_hanging(client, id, count)
        if pieces and pieces[-1].time_ns >= newest.time_ns:
            intact = pieces
            readable = count
        else:
            unreadable = count
    return intact


def _fetch_unless_hanging(client: Any, id: str, count: int) -> list[Piece] | None:
    """Return the last pieces, or None if Docker cannot find the end of the log because it was truncated."""
    try:
        return fetch_last_pieces(client, id, count)
    except CallHangs:
        return None
