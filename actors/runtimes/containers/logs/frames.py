"""Parses the output of a container as the engine sends it: frames of a stream, with a time for each line."""

from __future__ import annotations

import re
import struct
import time
from collections.abc import Iterable, Iterator
from datetime import datetime
from functools import lru_cache
from typing import Any, NamedTuple

import msgspec

from ...interface import OutputLine
from ..client.sdk_internals import request

_SECOND = 1_000_000_000
_PIECE_BYTES = 16 << 10
"""The length of the pieces in which Docker stores a long line."""
SPARE = 16
"""How many more lines to read than requested. The beginning of the first ones may be missing: that of a long line is
before its end, and lines of the other stream can be in between."""
_TIME = re.compile(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z ")


def read_logs(
    client: Any, id: str, since_ns: int, tail: int | None, *, counts_seconds: bool, has_ended: bool
) -> tuple[OutputLine, ...]:
    """The last `tail` lines after that time.

    counts_seconds: the engine's times are whole seconds (Podman). Lines of the same second are then numbered in
    nanoseconds, which requires all lines of that second.
    has_ended: the container will write no more, so its last line is complete, even without a line break.
    """
    lines = numbered(_last_lines(client, id, since_ns, tail, has_ended))
    if counts_seconds and tail is not None and lines:
        second = lines[-1].time_ns // _SECOND * _SECOND
        last = numbered(_last_lines(client, id, second, None, has_ended))
        lines = [line for line in lines if line.time_ns < second] + last
    found = [line for line in lines if line.time_ns > since_ns]
    return tuple(found if tail is None else found[max(len(found) - tail, 0) :])


class Piece(NamedTuple):
    """Engines store a long line in pieces, of which only the last one ends the line."""

    time_ns: int
    text: bytes
    is_error: bool
    is_end: bool


def joined(pieces: Iterable[Piece], now_ns: int | None) -> list[OutputLine]:
    """Lines in the order of their ends, each with the time of its last piece. The pieces of stdout and stderr can
    alternate. A line that is still being written is left for later, unless nothing was added for a second.
    now_ns: None if the container had ended before."""
    begun: dict[bool, list[Piece]] = {False: [], True: []}
    found: list[OutputLine] = []
    for piece in pieces:
        begun[piece.is_error].append(piece)
        if piece.is_end:
            found.append(_line(begun[piece.is_error]))
            begun[piece.is_error] = []
    rest = [
        parts
        for parts in begun.values()
        if parts and (now_ns is None or not 0 <= now_ns - parts[-1].time_ns < _SECOND)
    ]
    return found + sorted(map(_line, rest), key=lambda line: line.time_ns)


def _line(pieces: list[Piece]) -> OutputLine:
    text = b"".join([piece.text for piece in pieces]).rstrip(b"\r").decode("utf-8", "replace")
    return OutputLine(time_ns=pieces[-1].time_ns, text=text, is_error=pieces[-1].is_error)


def _last_lines(client: Any, id: str, since_ns: int, tail: int | None, has_ended: bool) -> list[OutputLine]:
    """At least the last `tail` lines. Engines count pieces, so more are requested until there are lines to spare."""
    count = None if tail is None else tail + SPARE
    while True:
        pieces = _fetch(client, id, since_ns, count)
        lines = joined(pieces, None if has_ended else time.time_ns())
        if tail is None or count is None or len(pieces) < count or len(lines) > tail:
            return lines
        count *= 4


def _fetch(client: Any, id: str, since_ns: int, tail: int | None) -> list[Piece]:
    wanted = {"stdout": 1, "stderr": 1, "timestamps": 1, "since": since_ns // _SECOND}
    params = {**wanted, "tail": "all" if tail is None else tail}
    with request(client, "GET", "/containers/{}/logs", id, params=params) as answer:
        content = answer.content
    found: list[Piece] = []
    for is_error, text in _frames(content):
        *rows, rest = text.split(b"\n")
        for row in rows:
            found += _pieces(row, is_error, is_whole=True)
        found += _pieces(rest, is_error, is_whole=False)
    return found


def _pieces(row: bytes, is_error: bool, *, is_whole: bool) -> Iterator[Piece]:
    """With a terminal, the pieces of a line follow each other without a separator."""
    while row:
        when, _, text = row.partition(b" ")
        is_cut = len(text) > _PIECE_BYTES and _TIME.match(text, _PIECE_BYTES) is not None
        row = text[_PIECE_BYTES:] if is_cut else b""
        yield Piece(
            nanoseconds(when.decode()),
            text[:_PIECE_BYTES] if is_cut else text,
            is_error,
            is_whole and not row,
        )


def _frames(content: bytes) -> Iterator[tuple[bool, bytes]]:
    """(whether it is from stderr, its bytes). With a terminal there are no frames, and each line starts with its
    time."""
    if content[:1].isdigit():
        yield False, content
        return
    position = 0
    while position + 8 <= len(content):
        stream, size = struct.unpack_from(">BxxxL", content, position)
        yield stream == 2, content[position + 8 : position + 8 + size]
        position += 8 + size


def nanoseconds(time: str) -> int:
    """Parse `2026-01-02T03:04:05.678901234Z`. Python itself drops everything after the microseconds."""
    zone = time[19:].lstrip(".0123456789")
    fraction = time[20 : len(time) - len(zone)][:9]
    return _seconds(time[:19] + zone) * _SECOND + int(fraction.ljust(9, "0"))


@lru_cache(64)
def _seconds(time: str) -> int:
    """Many lines have the same."""
    return int(datetime.fromisoformat(time).timestamp())


def numbered(lines: list[OutputLine]) -> list[OutputLine]:
    """Make each line later than the previous one."""
    found: list[OutputLine] = []
    for line in lines:
        if found and line.time_ns <= found[-1].time_ns:
            line = msgspec.structs.replace(line, time_ns=found[-1].time_ns + 1)
        found.append(line)
    return found
