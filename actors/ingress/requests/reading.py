"""Reads the files of the request log, a block at a time. Times rise from line to line, so a page is found by bisection,
and nothing has to be remembered between two pages."""

import os
import re
from bisect import bisect_left
from collections.abc import Iterator
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import BinaryIO
from urllib.parse import quote

from ...messages.replicas import ALL_LINES
from ...messages.request_log import CountRequests, ReadRequests, RequestPage
from ...programs.request_log import COUNTS, DELETED, GAP, LINES, PERIODS, SLOT

MAX_PAGE_LINES = 500
MAX_PAGE_BLOCKS = 256
_BLOCK_BYTES = 1 << 16
_LINE = re.compile(rb"\d{1,18} [^ /]{0,999}(?:/[^ /]{0,999}){0,2}(?: [!-~]{1,3000}){5} \d{1,3} \d{1,18}ms \d{1,18}B")
_ERROR = re.compile(rb" 5\d\d \d{1,18}ms \d{1,18}B$", re.MULTILINE)
_GAP = b" " + GAP + b"\n"
_NO_END = 2**63


def read_page(folder: Path | None, asked: ReadRequests) -> RequestPage:
    """Read the first of the selected requests. Without a folder, the log is turned off."""
    page = RequestPage(
        lines=[],
        since_ns=asked.since_ns,
        read_ns=asked.since_ns,
        has_more=False,
        has_earlier=False,
        is_off=folder is None,
        deleted_before_ns=0,
        gap_ns=0,
    )
    files = [] if folder is None else sorted(folder.glob(f"[0-9]*{LINES}"))
    if not files:
        return page
    after_us = asked.since_ns // 1000
    until_us = _NO_END if asked.until_ns is None else asked.until_ns // 1000
    if asked.tail < ALL_LINES and (before_tail_us := _find_tail(files, asked, after_us, until_us)):
        after_us = before_tail_us
        page["has_earlier"] = True
        page["since_ns"] = page["read_ns"] = after_us * 1000
    elif after_us < _first_us(files[0]) and files[0].with_name(DELETED).exists():
        page["deleted_before_ns"] = _first_us(files[0]) * 1000
    for count, block in enumerate(_read_forwards(files, after_us, until_us), 1):
        if (gap := block.find(_GAP)) >= 0:
            page["gap_ns"] = _time_us(block[block.rfind(b"\n", 0, gap) + 1 :]) * 1000
        page["lines"] += [line.decode() for line in _select(block, asked) if _LINE.fullmatch(line)]
        page["read_ns"] = max(page["read_ns"], _time_us(block[block.rfind(b"\n", 0, -1) + 1 :]) * 1000)
        if len(page["lines"]) >= MAX_PAGE_LINES or count >= MAX_PAGE_BLOCKS:
            page["has_more"] = True
            break
    return page


def read_counts(folder: Path | None, asked: CountRequests) -> list[tuple[int, ...]]:
    """Read the slots of a service that have been used, whatever their age."""
    data = b""
    if folder is not None:
        with suppress(OSError):
            data = (folder / f"{_encode(asked.cluster)},{_encode(asked.service)}{COUNTS}").read_bytes()
    slots = list(SLOT.iter_unpack(data[: len(data) - len(data) % SLOT.size]))
    rings = {interval_s: slots[first : first + count] for interval_s, first, count in PERIODS}
    return [slot for slot in rings.get(asked.interval_s, ()) if slot[0]]


def show_time(time_ns: int) -> str:
    """Write a time of the log as `--since` accepts it."""
    return f"{datetime.fromtimestamp(time_ns // 10**9, UTC):%Y-%m-%dT%H:%M:%SZ}"


def _find_tail(files: list[Path], asked: ReadRequests, after_us: int, until_us: int) -> int:
    """Return the time of the last selected line before the tail, or 0 if there is none."""
    missing = asked.tail + 1
    for block in _read_backwards(files, after_us, until_us):
        lines = _select(block, asked)
        if len(lines) >= missing:
            return _time_us(lines[-missing])
        missing -= len(lines)
    return 0


def _select(block: bytes, asked: ReadRequests) -> list[bytes]:
    """Return the lines of a block that were asked for. The cheap tests come first, because most lines fail them."""
    search = asked.search.lower().encode(errors="replace")
    service = f"/{_encode(asked.service)} ".encode() if asked.service else b""
    replica = f"{asked.service}.{asked.slot} ".encode() if asked.slot is not None else b""
    owners = _list_owners(asked)
    if service not in block or replica not in block or not any(owner in block for owner in owners):
        return []
    if (asked.only_errors and not _ERROR.search(block)) or (search and search not in block.lower()):
        return []
    lines = [line for line in block.split(b"\n") if service in line]
    if search:
        lines = [line for line in lines if search in line.lower()]
    if asked.only_errors:
        lines = [line for line in lines if _ERROR.search(line)]
    selected = []
    for line in lines:
        fields = line.split(b" ", 2)
        if len(fields) < 3 or not (fields[1].startswith(owners) and (fields[1] + b" ").endswith(service)):
            continue
        if fields[2].startswith(replica) and (not search or search in fields[2].lower()):
            selected.append(line)
    return selected


def _list_owners(asked: ReadRequests) -> tuple[bytes, ...]:
    """List what the owner of a line may begin with. Requests that no route has matched belong to cluster 0."""
    cluster = _encode(asked.cluster)
    if asked.stacks is not None:
        return tuple([f"{cluster}/{_encode(stack)}/".encode() for stack in asked.stacks])
    own = f"{cluster}/".encode()
    return (own, b"-") if cluster.partition(":")[0] == "0" else (own,)


def _read_forwards(files: list[Path], after_us: int, until_us: int) -> Iterator[bytes]:
    """Yield the lines of a period in blocks, each of which ends with a line break."""
    for path in _select_files(files, after_us, until_us):
        with suppress(FileNotFoundError), path.open("rb") as file:
            start, end = _find_line(file, after_us), _find_line(file, until_us)
            while start < end:
                stop = min(_next_line(file, start + _BLOCK_BYTES), end)
                if block := _read_lines(file, start, stop):
                    yield block
                start = max(stop, start + 1)


def _read_backwards(files: list[Path], after_us: int, until_us: int) -> Iterator[bytes]:
    for path in reversed(_select_files(files, after_us, until_us)):
        with suppress(FileNotFoundError), path.open("rb") as file:
            start, end = _find_line(file, after_us), _find_line(file, until_us)
            for place in range(end - _BLOCK_BYTES, start - _BLOCK_BYTES, -_BLOCK_BYTES):
                begin = min(_next_line(file, max(place, start)), end)
                yield _read_lines(file, begin, end)
                end = begin


def _select_files(files: list[Path], after_us: int, until_us: int) -> list[Path]:
    ends_us = [*map(_first_us, files[1:]), _NO_END]
    spans = zip(files, ends_us, strict=True)
    return [path for path, end_us in spans if after_us < end_us and _first_us(path) <= until_us]


def _read_lines(file: BinaryIO, start: int, stop: int) -> bytes:
    """Read a range of a file, except for a last line that is still being written."""
    file.seek(start)
    data = file.read(stop - start)
    return data[: data.rfind(b"\n") + 1]


def _find_line(file: BinaryIO, after_us: int) -> int:
    """Return where the first line after this time begins."""

    def is_later(place: int) -> bool:
        file.seek(_next_line(file, place))
        line = file.readline(_BLOCK_BYTES)
        return not line.endswith(b"\n") or _time_us(line) > after_us

    return _next_line(file, bisect_left(range(os.fstat(file.fileno()).st_size), True, key=is_later))


def _next_line(file: BinaryIO, place: int) -> int:
    """Return the offset of the first line that begins at or after this offset."""
    if not place:
        return 0
    file.seek(place - 1)
    return max(place, place - 1 + len(file.readline(_BLOCK_BYTES)))


def _time_us(line: bytes) -> int:
    """Return the time of a line, or 0 for a line that a power cut has damaged."""
    digits = line[:19].partition(b" ")[0]
    return int(digits) if digits.isdigit() else 0


def _first_us(path: Path) -> int:
    return _time_us(path.stem.encode())


def _encode(name: str) -> str:
    return quote(name, safe=":")
