"""Sends the parts of large files that have changed since the last round. Holes are skipped."""

from __future__ import annotations

import mmap
import os
from collections.abc import Callable
from errno import ENXIO
from struct import Struct

from .records import PART, SIZE, named, packed_attributes

LARGE = 1 << 20
"""Smaller files are sent completely."""
BLOCK = 1 << 17
_AT_ONCE = 8 * BLOCK
_AHEAD = 8 * _AT_ONCE
"""How far the disk reads ahead. This halves the duration of a round that finds few changes."""
MIN_SHARED = 8 * _AT_ONCE
"""For less data, starting further processes takes longer than it saves."""
_DIGEST = Struct("<q")
"""The digest is Python's own hash: SipHash with a random key. It is several times faster than SHA-256, and collides
once in 2**64 blocks."""
_HOLE = _DIGEST.pack(0)
"""Stands in for the digest of a block without data."""
_UNKNOWN = _DIGEST.pack(-1)
"""Stands in for the digest of a block that was not sent. No real digest is -1."""


class LargeFiles:
    """Remembers the digest of each block. `write` must not keep what it receives.

    `processes` is how many look for changes together. More than one requires a program without threads.
    """

    def __init__(self, write: Callable[[bytes | memoryview], object], processes: int = 1) -> None:
        self._write = write
        self._processes = processes
        self._buffer = memoryview(mmap.mmap(-1, _AT_ONCE, access=mmap.ACCESS_COPY))
        """The read buffer. It is a memory map, because Python hashes a view's underlying object along with the view,
        and hashing a map costs nothing."""
        self._before: dict[int, bytearray] = {}
        self.digests: dict[int, bytearray] = {}
        """The digests that this round has sent or kept, by inode."""

    def begin(self) -> None:
        """Begin the next round."""
        self._before = self.digests
        self.digests = {}

    def keep(self, inode: int) -> None:
        """Keep the digests of a file that has not changed."""
        if inode in self._before:
            self.digests[inode] = self._before[inode]

    def send(self, file: int, name: str, found: os.stat_result, *, is_there: bool) -> None:
        """Send an open file. `is_there`: the receiver has it under this name, as it was in the last round."""
        before = self._before.get(found.st_ino) if is_there else None
        self._write(named(b"F" if before is None else b"P", name))
        self.digests[found.st_ino] = now = bytearray()
        offset = 0
        size = found.st_size
        while offset < size:
            data, end = _next_data(file, offset, size)
            self._send_hole(offset, data, before or bytearray(), now)
            offset = self._send_data(file, data, end, before or bytearray(), now)
        self._write(b"e" + SIZE.pack(size) + packed_attributes(found, file))

    def _send_hole(self, start: int, end: int, before: bytearray, now: bytearray) -> None:
        """Record a hole, and have the receiver clear the blocks in which it may still have data."""
        if before:
            for offset in range(start, end, BLOCK):
                if _digest(before, offset) != _HOLE:
                    self._write(b"z" + PART.pack(offset, min(BLOCK, end - offset)))
        now.extend(bytes(-(-(end - start) // BLOCK) * _DIGEST.size))

    def _send_data(self, file: int, start: int, end: int, before: bytearray, now: bytearray) -> int:
        """Send the changed blocks of a range, and return where the next part begins."""
        unchanged = self._find_unchanged(file, start, end, before)
        while start < end:
            if start in unchanged:
                now += _digests_at_once(before, start)
                start += _AT_ONCE
                continue
            data = self._read(file, start, end)
            if len(data) < min(_AT_ONCE, end - start):
                # The file is shorter now, and follows in the next round. The receiver may still have data there.
                now.extend(_UNKNOWN * -(-(end - start) // BLOCK))
                return end
            changed = 0
            for place in range(0, len(data), BLOCK):
                digest = _DIGEST.pack(hash(data[place : place + BLOCK]))
                now += digest
                if digest == _digest(before, start + place):
                    self._part(start + changed, data[changed:place])
                    changed = place + BLOCK
            self._part(start + changed, data[changed:])
            start += len(data)
        return start

    def _read(self, file: int, start: int, end: int) -> memoryview:
        os.posix_fadvise(file, start + _AHEAD, _AT_ONCE, os.POSIX_FADV_WILLNEED)
        count = os.preadv(file, [self._buffer[: end - start]], start)
        return self._buffer[:count].toreadonly()

    def _find_unchanged(self, file: int, start: int, end: int, before: bytearray) -> set[int]:
        """Find offsets from which `_AT_ONCE` bytes are unchanged. Hashing holds the interpreter, so child processes
        share that work. Whatever a failed one has left out counts as changed."""
        if self._processes == 1 or not before or end - start < MIN_SHARED:
            return set()
        offsets = range(start, end - _AT_ONCE + 1, _AT_ONCE)
        is_unchanged = mmap.mmap(-1, len(offsets))
        parent = os.getpid()
        children = []
        for first in range(self._processes):
            if child := os.fork():
                children.append(child)
                continue
            try:
                # They take turns, so that the disk still reads in order.
                for number in range(first, len(offsets), self._processes):
                    if os.getppid() != parent:  # The round has run out of time.
                        break
                    is_unchanged[number] = self._is_unchanged(file, offsets[number], before)
            finally:
                os._exit(0)
        for child in children:
            os.waitpid(child, 0)
        return {offset for number, offset in enumerate(offsets) if is_unchanged[number]}

    def _is_unchanged(self, file: int, start: int, before: bytearray) -> bool:
        data = self._read(file, start, start + _AT_ONCE)
        if len(data) < _AT_ONCE:
            return False
        digests = [_DIGEST.pack(hash(data[place : place + BLOCK])) for place in range(0, _AT_ONCE, BLOCK)]
        return b"".join(digests) == _digests_at_once(before, start)

    def _part(self, offset: int, data: memoryview) -> None:
        if data:
            self._write(b"p" + PART.pack(offset, len(data)))
            self._write(data)


def _digest(digests: bytearray, offset: int) -> bytes:
    at = offset // BLOCK * _DIGEST.size
    return bytes(digests[at : at + _DIGEST.size]) or _HOLE


def _digests_at_once(digests: bytearray, offset: int) -> bytearray:
    at = offset // BLOCK * _DIGEST.size
    return digests[at : at + _AT_ONCE // BLOCK * _DIGEST.size]


def _next_data(file: int, offset: int, size: int) -> tuple[int, int]:
    """Return the start and the end of the next blocks that contain data."""
    try:
        start = os.lseek(file, offset, os.SEEK_DATA)
        end = os.lseek(file, start, os.SEEK_HOLE)
    except OSError as error:
        if error.errno != ENXIO:
            raise
        return size, size
    return start // BLOCK * BLOCK, min(-(-end // BLOCK) * BLOCK, size)
