"""Parses the output of a container as the engine sends it: frames of a stream, with a time for each line."""

import re
import struct
import time
from collections import deque
from collections.abc import Generator, Iterable, Iterator
from contextlib import closing
from datetime import datetime
from functools import lru_cache, partial
from itertools import chain
from typing import Any

import msgspec

from ...interface import EngineRefused, OutputLine
from ..client.hanging_calls import CallHangs, noticing_timeouts
from ..client.sdk_internals import request

_SECOND = 1_000_000_000
_PIECE_BYTES = 16 << 10
"""The length of the pieces in which Docker stores a long line."""
SPARE = 16
"""How many more lines to read than requested. The first lines may lack their beginning: a long line is stored in
parts, and lines of the other stream can be between them."""
_TIME = re.compile(rb"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z ")
_WHOLE_LINE = re.compile(rb"(.{19})\.(\d{9})Z (.*)\n")
"""Matches a frame with one complete line, which is what Docker nearly always sends."""
_HEADER = struct.Struct(">BxxxL")
_STDERR, _ENGINE_ERROR = 2, 3
_READ_BYTES = 32 << 10
_MAX_PIECES = 256
"""A line with more pieces is split into several lines, because its pieces are held in memory."""
_TRIED_TAILS = (128, 8_192)
_SCAN_S = 600.0
"""The timeout for reading from a given time. An engine sends nothing while it scans the log for that time."""
TAIL_S = 2.0
"""How long an engine may search for the last lines, before the whole log is read instead."""
_SILENT_S = 5.0
"""How long an engine may stay silent while the whole log is read. The restart of a crashed replica waits for its last
lines."""


def read_logs(
    client: Any, id: str, since_ns: int, tail: int, *, counts_seconds: bool, has_ended: bool
) -> list[OutputLine]:
    """Read the last `tail` lines after that time.

    counts_seconds: the engine's times are whole seconds (Podman). Lines of the same second are then numbered in
    nanoseconds, which requires all lines of that second.
    has_ended: the container will write no more, so its last line is complete, even without a line break.
    """
    lines = _last_lines(client, id, since_ns, tail, has_ended)
    if counts_seconds and lines:
        second = lines[-1].time_ns // _SECOND * _SECOND
        lines = [line for line in lines if line.time_ns < second] + _last_lines(client, id, second, None, has_ended)
    found = [line for line in lines if line.time_ns > since_ns]
    return found[max(len(found) - tail, 0) :]


def stream_logs(
    client: Any, id: str, since_ns: int, tail: int | None, *, counts_seconds: bool, has_ended: bool
) -> Iterator[list[OutputLine]]:
    """Yield the last `tail` lines after that time, or all of them, a few at once. See `read_logs`."""
    if tail is not None:
        yield read_logs(client, id, since_ns, tail, counts_seconds=counts_seconds, has_ended=has_ended)
        return
    now_ns = None if has_ended else time.time_ns()
    start_ns = since_ns // _SECOND * _SECOND - 1 if counts_seconds else since_ns
    yield from join_blocks(_fetch_since(client, id, start_ns), since_ns, now_ns)


class Piece(msgspec.Struct, gc=False):
    """Engines store a long line in pieces, of which only the last one ends the line."""

    time_ns: int
    text: bytes
    is_error: bool
    is_end: bool


def join_blocks(blocks: Iterable[Iterable[Piece]], since_ns: int, now_ns: int | None) -> Iterator[list[OutputLine]]:
    """Yield the lines after `since_ns` that end in each block. A line has the time of its last piece, but is later than
    the previous line. The pieces of stdout and stderr can alternate. A line that is still being written is left for
    later, unless nothing was added for a second. now_ns: None if the container had ended before."""
    begun: dict[bool, list[Piece]] = {False: [], True: []}
    last_ns = 0

    def join(pieces: Iterable[Piece]) -> list[OutputLine]:
        nonlocal last_ns
        lines = []
        for piece in pieces:
            text, earlier = piece.text, begun[piece.is_error]
            if not piece.is_end and len(earlier) < _MAX_PIECES:
                earlier.append(piece)
                continue
            if earlier:
                text = b"".join([part.text for part in earlier]) + text
                earlier.clear()
            last_ns = piece.time_ns if piece.time_ns > last_ns else last_ns + 1
            if last_ns > since_ns:
                decoded = text.rstrip(b"\r").decode("utf-8", "replace")
                lines.append(OutputLine(time_ns=last_ns, text=decoded, is_error=piece.is_error))
        return lines

    yield from map(join, blocks)
    for last in sorted([pieces[-1] for pieces in begun.values() if pieces], key=lambda piece: piece.time_ns):
        if now_ns is None or abs(now_ns - last.time_ns) >= _SECOND:
            yield join([Piece(last.time_ns, b"", last.is_error, True)])


def join_pieces(pieces: Iterable[Piece], since_ns: int, now_ns: int | None) -> list[OutputLine]:
    """Return the lines of a single block, as in `join_blocks`."""
    return list(chain.from_iterable(join_blocks([pieces], since_ns, now_ns)))


def fetch_last_pieces(client: Any, id: str, count: int) -> list[Piece]:
    """Return what the engine sends as the last `count` pieces. Raises CallHangs."""
    with client.hanging_tails.attempt(id):
        return list(chain.from_iterable(_request_pieces(client, id, 0, count, TAIL_S)))


def _last_lines(client: Any, id: str, since_ns: int, tail: int | None, has_ended: bool) -> list[OutputLine]:
    """At least the last `tail` lines. Engines count pieces, so more are requested until there are lines to spare."""
    count = None if tail is None else tail + SPARE
    while True:
        pieces = list(chain.from_iterable(_fetch(client, id, since_ns, count)))
        lines = join_pieces(pieces, 0, None if has_ended else time.time_ns())
        if tail is None or count is None or len(pieces) < count or len(lines) > tail:
            return lines
        count *= 4


def _fetch_since(client: Any, id: str, since_ns: int) -> Iterator[list[Piece]]:
    """Yield at least the pieces after `since_ns`. Docker scans its whole log to find a time, but finds the last lines
    at once, so the last lines are tried first."""
    if since_ns > 0:
        for tail in _TRIED_TAILS:
            with closing(_fetch(client, id, 0, tail)) as blocks:
                first = next(filter(None, blocks), [])
                if not first or first[0].time_ns <= since_ns:
                    yield first
                    yield from blocks
                    return
    yield from _fetch(client, id, max(since_ns, 0), None)


def _fetch(client: Any, id: str, since_ns: int, tail: int | None) -> Generator[list[Piece]]:
    """Yield the pieces after that time, or at least the last `tail` of them. Raises EngineRefused if the log hangs."""
    try:
        with noticing_timeouts():
            if tail is None:
                yield from _request_pieces(client, id, since_ns, None, _SCAN_S if since_ns > 0 else client.timeout)
            else:
                yield from _fetch_tail(client, id, since_ns, tail)
    except CallHangs as error:
        raise EngineRefused("the container engine has not sent it in time") from error


def _fetch_tail(client: Any, id: str, since_ns: int, tail: int) -> Iterator[list[Piece]]:
    blocks = _request_pieces(client, id, since_ns, tail, TAIL_S)
    try:
        with client.hanging_tails.attempt(id):
            first = next(blocks, [])
    except CallHangs:
        # Docker can still read a truncated log from its start.
        yield list(deque(chain.from_iterable(_request_pieces(client, id, 0, None, _SILENT_S)), maxlen=tail))
    else:
        yield first
        yield from blocks


def _request_pieces(client: Any, id: str, since_ns: int, tail: int | None, timeout_s: float) -> Iterator[list[Piece]]:
    wanted = {"stdout": 1, "stderr": 1, "timestamps": 1, "since": since_ns // _SECOND}
    params = {**wanted, "tail": "all" if tail is None else tail}
    with request(client, "GET", "/containers/{}/logs", id, params=params, stream=True, timeout=timeout_s) as answer:
        # Docker sends each line as a chunk of its own, which `iter_content` would return one by one.
        chunks = iter(partial(answer.raw.read, _READ_BYTES), b"")
        first = next(chunks, b"")
        if first and (connection := answer.raw.connection) is not None and connection.sock is not None:
            connection.sock.settimeout(max(timeout_s, client.timeout))  # The log does not hang, but may be slow.
        # With a terminal there are no frames, and each line starts with its time.
        parse = _parse_rows if first[:1].isdigit() else _parse_frames
        yield from parse(chain([first], chunks))


def _parse_frames(chunks: Iterable[bytes]) -> Iterator[list[Piece]]:
    data = b""
    for chunk in chunks:
        data += chunk
        pieces: list[Piece] = []
        position, length = 0, len(data)
        while (start := position + _HEADER.size) <= length:
            stream, size = _HEADER.unpack_from(data, position)
            if start + size > length:
                break
            position = start + size
            if stream == _ENGINE_ERROR:
                yield pieces
                raise EngineRefused(data[start:position].decode(errors="replace").strip())
            if whole := _WHOLE_LINE.fullmatch(data, start, position):
                second, fraction, text = whole.groups()
                pieces.append(Piece(_utc_second_ns(second) + int(fraction), text, stream == _STDERR, True))
            else:
                pieces += _split_rows(data[start:position], stream == _STDERR)
        data = data[position:]
        yield pieces


def _parse_rows(chunks: Iterable[bytes]) -> Iterator[list[Piece]]:
    data = b""
    for chunk in chunks:
        rows, line_break, data = (data + chunk).rpartition(b"\n")
        pieces = _split_rows(rows + line_break, False)
        # A progress bar may never end its line.
        while (stamp := _TIME.match(data)) and _TIME.match(data, end := stamp.end() + _PIECE_BYTES):
            pieces += _pieces(data[:end], False, is_whole=False)
            data = data[end:]
        yield pieces
    yield _split_rows(data, False)


def _split_rows(text: bytes, is_error: bool) -> list[Piece]:
    *rows, rest = text.split(b"\n")
    pieces = [piece for row in rows for piece in _pieces(row, is_error, is_whole=True)]
    return [*pieces, *_pieces(rest, is_error, is_whole=False)]


def _pieces(row: bytes, is_error: bool, *, is_whole: bool) -> Iterator[Piece]:
    """Split a row into its pieces. With a terminal, the pieces of a line follow each other without a separator."""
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


def nanoseconds(time: str) -> int:
    """Parse `2026-01-02T03:04:05.678901234Z`. Python itself drops everything after the microseconds."""
    zone = time[19:].lstrip(".0123456789")
    fraction = time[20 : len(time) - len(zone)][:9]
    return _seconds(time[:19] + zone) * _SECOND + int(fraction.ljust(9, "0"))


@lru_cache(64)
def _seconds(time: str) -> int:
    """Convert a timestamp to seconds since 1970. This is cached, because many lines share the same second."""
    return int(datetime.fromisoformat(time).timestamp())


@lru_cache(64)
def _utc_second_ns(time: bytes) -> int:
    return _seconds(f"{time.decode()}Z") * _SECOND
