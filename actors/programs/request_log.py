"""Writes the request log: reads HAProxy's lines from standard input, and stores them in the current directory.

This is run as a script, so that requests are recorded while the server restarts. HAProxy drops lines rather than wait
for the pipe, so no disk can delay a request. The process sleeps while there are no requests. It ends with HAProxy, or
when it reads `STOP` with its ID, after it has stored all that it has read.

    lock         locked while the process runs
    TIME.log     lines from this time on. Times are microseconds since 1970, and rise from line to line:
                 TIME CLUSTER/STACK/SERVICE REPLICA VISITOR DOMAIN METHOD PATH STATUS 12ms 345B
                 TIME !        lines before this one were lost
    deleted      exists once a file of lines has been deleted
    CLUSTER,SERVICE.counts     a ring of `SLOT`s for each of the `PERIODS`

Fields consist of printable ASCII without spaces. Other bytes are percent-encoded, and `-` is an unknown value.
"""

import os
import struct
import time
from binascii import unhexlify
from bisect import bisect_left
from contextlib import suppress
from functools import lru_cache
lazy import fcntl  # Windows lacks it.

MAX_BYTES = 100 << 20
MAX_FILE_BYTES = 4 << 20
MAX_DAYS = 30
PIPE_BYTES = 1 << 20
LINES, COUNTS, LOCK, DELETED = ".log", ".counts", "lock", "deleted"
STOP = b"stop %d"
GAP = b"!"
UNLOGGED = "unlogged"
"""The owner of a route whose requests are left out."""
BOUNDS_MS = (
    *(1, 2, 3, 5, 7, 10, 15, 20, 30, 50, 70, 100, 150, 200, 300, 500, 700),
    *(1_000, 1_500, 2_000, 3_000, 5_000, 7_000, 10_000, 20_000, 30_000, 60_000, 3_600_000),
)
SLOT = struct.Struct(f"<Q{2 + len(BOUNDS_MS)}I")
"""The counts of one interval: its start time in seconds, the number of requests, the number of errors, and how many
requests took up to each bound."""
PERIODS = ((60, 0, 16), (300, 16, 289))
"""For each period: the length of an interval in seconds, the first slot of its ring buffer, and the number of slots."""
_BATCH_S = 0.1
_DAY_S = 86_400
_CLOCK_STEP_US = 60_000_000
_PRINTABLE = bytes(range(ord("!"), ord("~") + 1))
"""Not a regular expression, because `re` would add an eighth to the memory of this process."""
_LEFT = (b"CC", b"CH", b"CQ")
"""HAProxy's states for a visitor who has left before the answer began."""
_BROKEN_OFF = (b"SD", b"sD", b"SL")
"""HAProxy's states for a replica that has hung up, or has timed out, after its answer began."""
_NO_ERROR = b"0"
"""The state can be followed by the code with which the replica has reset its HTTP/2 stream. This code means that the
answer is complete, as when a gRPC server ends a call whose client could still send."""
_UNLOGGED = UNLOGGED.encode()


def main() -> None:
    lock = os.open(LOCK, os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return
    os.set_blocking(0, True)
    # A pipe is kept in pages that lines do not fill, so HAProxy may have dropped some if it is nearly full.
    nearly_full = fcntl.fcntl(0, fcntl.F_GETPIPE_SZ) * 3 // 4
    writer = Writer(".")
    stop = STOP % os.getpid()
    rest = b""
    while data := os.read(0, PIPE_BYTES):
        *lines, rest = (rest + data).split(b"\n")
        writer.add(lines)
        if stop in lines:
            return
        writer.has_gap |= len(data) > nearly_full
        if len(data) < nearly_full // 8:
            time.sleep(_BATCH_S)  # Waking up costs more than a line.


class Writer:
    """Appends to the files in a folder, and deletes the oldest ones."""

    def __init__(self, folder: str) -> None:
        self._folder = folder
        self._path = ""
        self._size = self._began_us = self._last_us = 0
        self.has_gap = False

    def add(self, lines: list[bytes]) -> None:
        """Store lines in the format of `haproxy_log.py`. Others, such as HAProxy's messages, are ignored."""
        stored: list[bytes] = []
        counts: dict[tuple[bytes, int], list[int]] = {}
        for line in lines:
            try:
                self._add_line(line, stored, counts)
            except ValueError:
                continue
        if not stored:
            return
        try:
            self._append(stored)
            self.has_gap = False
        except OSError:
            self.has_gap = True
            if not os.path.exists(self._path):
                self._path = ""
        for (owner, minute), numbers in counts.items():
            with suppress(OSError):
                self._add_counts(owner.decode(), minute * 60, numbers)

    def _add_line(self, line: bytes, stored: list[bytes], counts: dict[tuple[bytes, int], list[int]]) -> None:
        logged, owner, state, code, took, size, encoded = line.split(b" ", 6)
        if owner == _UNLOGGED:
            return
        status = max(0, int(code))
        if state[:2] in _LEFT:
            status = 499
        elif state[:2] in _BROKEN_OFF and state[2:] != _NO_ERROR and 200 <= status < 400:
            status = 502  # Other statuses belong to a WebSocket's end, or to an upload that was refused.
        took_ms = max(0, int(took))
        recurring, _, path = encoded.rpartition(b" ")
        texts = _decode_recurring(recurring) + b" " + _as_text(path)
        time_us = self._next_time(int(logged))
        stored.append(b"%d %s %s %d %dms %dB\n" % (time_us, owner, texts, status, took_ms, int(size)))
        if owner == b"-":
            return
        key = owner, time_us // 60_000_000
        numbers = counts.get(key) or counts.setdefault(key, [0] * (2 + len(BOUNDS_MS)))
        numbers[0] += 1
        numbers[1] += status >= 500
        if status != 101:  # A WebSocket lasts as long as its visitor stays.
            numbers[2 + bisect_left(BOUNDS_MS, took_ms, hi=len(BOUNDS_MS) - 1)] += 1

    def _next_time(self, logged_us: int) -> int:
        """Return a unique timestamp for the next line. Readers resume after a given timestamp, so no two lines may
        share one, even though HAProxy logs from several threads."""
        if logged_us < self._last_us - _CLOCK_STEP_US:
            self._path = ""
            self._last_us = 0
        self._last_us = max(logged_us, self._last_us + 1)
        return self._last_us

    def _append(self, lines: list[bytes]) -> None:
        first_us = int(lines[0].partition(b" ")[0])
        data = b"".join(lines)
        if self.has_gap:
            data = b"%d %s\n%s" % (first_us, GAP, data)
        is_old = first_us - self._began_us > _DAY_S * 1_000_000
        if not self._path or is_old or self._size + len(data) > MAX_FILE_BYTES:
            self._make_room()
            self._path = os.path.join(self._folder, f"{first_us:018d}{LINES}")
            self._size = 0
            self._began_us = first_us
        file = os.open(self._path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        try:
            if os.write(file, data) < len(data):
                os.ftruncate(file, self._size)
                raise OSError("the disk is full")
        finally:
            os.close(file)
        self._size += len(data)

    def _make_room(self) -> None:
        """Delete old files, so that the log including its next file stays within the size limit, and within a tenth of
        the free space."""
        now_s = time.time()
        kept = []
        for entry in sorted(os.scandir(self._folder), key=lambda entry: entry.name):
            found = entry.stat()
            if entry.name.endswith(COUNTS) and now_s - found.st_mtime > 2 * _DAY_S:
                os.unlink(entry.path)
            elif entry.name.endswith(LINES):
                kept.append((entry.path, found))
        used = sum(found.st_size for _, found in kept)
        disk = os.statvfs(self._folder)
        limit = min(MAX_BYTES, (disk.f_bavail * disk.f_frsize + used) // 10)
        # The latest requests stay even on a full disk, because they may explain it.
        limit = max(limit - 2 * MAX_FILE_BYTES, MAX_FILE_BYTES)
        for path, found in kept:
            if used > limit or now_s - found.st_mtime > MAX_DAYS * _DAY_S:
                os.unlink(path)
                used -= found.st_size
                os.close(os.open(os.path.join(self._folder, DELETED), os.O_WRONLY | os.O_CREAT, 0o600))

    def _add_counts(self, owner: str, time_s: int, numbers: list[int]) -> None:
        cluster, _, service = owner.split("/")
        file = os.open(os.path.join(self._folder, f"{cluster},{service}{COUNTS}"), os.O_RDWR | os.O_CREAT, 0o600)
        try:
            for interval_s, first, slots in PERIODS:
                began_s = time_s - time_s % interval_s
                place = (first + time_s // interval_s % slots) * SLOT.size
                known_s, *known = SLOT.unpack(os.pread(file, SLOT.size, place).ljust(SLOT.size, b"\0"))
                sums = map(sum, zip(known, numbers, strict=True)) if known_s == began_s else numbers
                os.pwrite(file, SLOT.pack(began_s, *sums), place)
        finally:
            os.close(file)


@lru_cache(maxsize=1_024)
def _decode_recurring(fields: bytes) -> bytes:
    """Decode the fields that most of a visitor's requests have in common. Raises ValueError."""
    replica, visitor, domain, method = fields.split(b" ")
    return b" ".join([_as_text(replica), _as_text(visitor), _as_text(domain), _as_text(method)])


def _as_text(field: bytes) -> bytes:
    """Decode what HAProxy has written in hex. Raises ValueError."""
    if field == b"-":
        return field
    text = unhexlify(field)
    if text.translate(None, _PRINTABLE):
        return b"".join((b"%c" if byte in _PRINTABLE else b"%%%02X") % byte for byte in text)
    return text or b"-"


if __name__ == "__main__":
    main()
