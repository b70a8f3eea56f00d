"""The output of a replica that runs as a process: a file to which it appends, and of which only the end is stored.

A process writes directly to its file, so no output is lost while this program is down. To avoid losing output when
the oldest part is removed, the file is not rotated: the file system releases its beginning, and all positions stay
the same.

Lines contain no time. `times` records the size of the log at certain times, and a line has the time of the first such
entry after it. The first entry of `times` is the start of the stored part.
"""

import ctypes
import os
import struct
from bisect import bisect_left
from collections.abc import Iterator
from pathlib import Path
from threading import Lock

from ...state.specs.containers import Logging
from ...storage.disk_space import is_disk_unwritable
from ...storage.durable_files import replace_file
from ..interface import EngineRefused, OutputLine

_MARK = struct.Struct("<QQ")
"""A size of the log, and the time at which it was reached."""
_MIB = 1024 * 1024
_BLOCK = 4096
_READ_BYTES = 16 * 1024
_TAIL_BYTES = 256 * 1024
_TAIL_LINE = 256
"""How many bytes are read at least for each line, if only the last lines are requested."""
_REACHES = (64 * 1024, _MIB, 4 * _MIB)
"""How many extra bytes each successive attempt reads, to find enough lines and the beginning of the first line."""
_CUT = "[the beginning of this line is omitted] "


class ProcessLog:
    """The log of a replica, `log` in its folder."""

    def __init__(self, folder: Path, limits: Logging) -> None:
        self._log = folder / "log"
        self._times = folder / "times"
        self._step = limits.max_size_mib * _MIB // (1 if limits.max_files > 1 else 2)
        self._most = limits.max_size_mib * _MIB * limits.max_files
        self._lock = Lock()
        self._marked = -1
        """The last size that this object recorded, to avoid reading the file."""

    def mark(self) -> None:
        """Record the current size of the log, and remove its oldest part if it exceeds its limit."""
        with self._lock:
            self._try_mark()

    def _try_mark(self) -> bool:
        """Record the size of the log, and return False if the disk takes no writes."""
        try:
            self._mark()
        except OSError as error:
            if not is_disk_unwritable(error):
                raise
            return False
        return True

    def _mark(self) -> None:
        now = os.stat(self._log)
        if now.st_size == self._marked:
            return
        with open(self._times, "ab+") as times:
            if not times.tell():
                times.write(_MARK.pack(0, 0))
                times.flush()
            times.seek(0)
            begin, _ = _MARK.unpack(times.read(_MARK.size))
            times.seek((times.seek(0, os.SEEK_END) // _MARK.size - 1) * _MARK.size)
            size, time_ns = _MARK.unpack(times.read(_MARK.size))
            if now.st_size > size:
                times.write(_MARK.pack(now.st_size, max(now.st_mtime_ns, time_ns + 1)))
        if now.st_size - begin > self._most:
            self._drop((now.st_size - self._most + self._step) // _BLOCK * _BLOCK)
        self._marked = now.st_size

    def _drop(self, end: int) -> None:
        """Remove everything before this position."""
        marks = [mark for mark in self._marks() if mark[0] > end]
        with open(self._log, "rb+") as log:
            if not _free(log.fileno(), end):
                log.truncate(0)
                end = 0
                marks = []
        replace_file(self._times, b"".join(_MARK.pack(*mark) for mark in [(end, 0), *marks]))

    def has_lost_lines(self) -> bool:
        """Check whether its oldest part has been removed."""
        with self._lock:
            self._try_mark()
            return self._unstored_marks()[0][0] > 0

    def _unstored_marks(self) -> list[tuple[int, int]]:
        """Return the marks, plus a mark for the current size if that could not be written to disk."""
        marks = (self._marks() if self._times.exists() else []) or [(0, 0)]
        now = os.stat(self._log)
        size, time_ns = marks[-1]
        return [*marks, (now.st_size, max(now.st_mtime_ns, time_ns + 1))] if now.st_size > size else marks

    def _marks(self) -> list[tuple[int, int]]:
        stored = self._times.read_bytes()
        return list(_MARK.iter_unpack(stored[: len(stored) // _MARK.size * _MARK.size]))

    def lines(self, since_ns: int = 0, tail: int | None = None, *, has_ended: bool = False) -> tuple[OutputLine, ...]:
        """Return the last `tail` lines after that time, without a line that is still being written."""
        with self._lock, open(self._log, "rb") as log:
            marks = self._marks() if self._try_mark() else self._unstored_marks()
            after = max(size for size, time_ns in marks if time_ns <= since_ns)
            end = marks[-1][0]  # What is written from now on has no time yet.
            for reach in _REACHES:
                start = after if tail is None else max(after, end - max(reach, _TAIL_BYTES, _TAIL_LINE * tail))
                offset = log.seek(max(start - reach, marks[0][0]))
                text = log.read(end - offset)
                # A line that was incomplete at `start` belongs to this answer as a whole.
                begin = text.rfind(b"\n", 0, start - offset) + 1
                is_cut = not begin and offset > marks[0][0]
                if start == end or (not is_cut and (start == after or text.count(b"\n", begin) >= (tail or 0))):
                    break
        *whole, unfinished = text[begin:].split(b"\n")
        position = offset + begin
        sizes = [size for size, _ in marks]
        found = list[OutputLine]()
        for line in [*whole, unfinished] if has_ended and unfinished else whole:
            position = min(position + len(line) + 1, offset + len(text))
            if position > after:
                _, time_ns = marks[bisect_left(sizes, position)]
                shown = line.rstrip(b"\r").decode("utf-8", "replace")
                found.append(OutputLine(time_ns=time_ns, text=_CUT + shown if is_cut and not found else shown))
        return tuple(found if tail is None else found[max(len(found) - tail, 0) :])

    def read_blocks(self, since_ns: int, *, has_ended: bool) -> Iterator[list[OutputLine]]:
        """Yield all lines after that time, a few at once. Raises EngineRefused if they are dropped meanwhile."""
        with self._lock:
            marks = self._marks() if self._try_mark() else self._unstored_marks()
        sizes = [size for size, _ in marks]
        after = max(size for size, time_ns in marks if time_ns <= since_ns)
        end = sizes[-1]
        if after == end:
            return
        with open(self._log, "rb") as log:
            # A line that was incomplete at that time belongs to this answer as a whole.
            offset = log.seek(max(after - _MIB, sizes[0]))
            position = log.seek(offset + log.read(after - offset).rfind(b"\n") + 1)
            while position < end:
                text = (log.read(_READ_BYTES) + log.readline(_REACHES[-1]))[: end - position]
                if not text or (b"\0" in text and self._marks()[0][0] > position):
                    raise EngineRefused("it was rotated faster than it was read")
                *rows, unfinished = text.split(b"\n")
                text_end = position + len(text)
                block = []
                if unfinished and (has_ended or text_end < end):
                    rows.append(unfinished)
                for row in rows:
                    position = min(position + len(row) + 1, text_end)
                    _, time_ns = marks[bisect_left(sizes, position)]
                    block.append(OutputLine(time_ns=time_ns, text=row.rstrip(b"\r").decode("utf-8", "replace")))
                position = text_end
                yield block


def _free(descriptor: int, end: int) -> bool:
    """Release the blocks before `end`. Returns False if the system or the file system does not support this."""
    try:
        fallocate = ctypes.CDLL(None).fallocate
    except AttributeError:
        return False
    fallocate.argtypes = (ctypes.c_int, ctypes.c_int, ctypes.c_longlong, ctypes.c_longlong)
    punch_hole, keep_size = 2, 1
    return bool(fallocate(descriptor, punch_hole | keep_size, 0, end) == 0)
