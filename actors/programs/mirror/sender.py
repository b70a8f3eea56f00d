"""Finds and sends what has changed in a directory since the last round, while services use it.

A file counts as changed if its inode or its change time differs. Two kinds of change can go unnoticed: one within the
same tick of the clock, and one to a page in memory that is already dirty, for which the kernel does not update the time
again. Therefore, all data is written to disk at the beginning of a round, and files that have changed since then are
compared or sent again in the next round.
"""

from __future__ import annotations

import ctypes
import marshal
import os
import stat
import time
from collections.abc import Callable
from contextlib import suppress
from errno import ELOOP, ENOENT, ENOTDIR, ENXIO
from threading import Thread

from .large_files import LARGE, LargeFiles
from .records import LENGTH, NAME, SIZE, named, packed_attributes

_GONE = (ENOENT, ENOTDIR, ELOOP, ENXIO)
"""The errors which mean that an entry has disappeared since it was listed, or was replaced by something else."""
_TICK_NS = 1_000_000_000
"""Longer than the ticks of any file system's clock."""
_UNSETTLED = 0
_AHEAD, _AHEAD_BYTES = 128, 1 << 17

Mark = tuple[int, int]
"""The inode and the time of its last change."""


class Sender:
    """Writes the records about the directory `root`. `now_ns` is the clock of its file system."""

    def __init__(
        self, root: str, write: Callable[[bytes | memoryview], object], now_ns: Callable[[], int] = time.time_ns
    ) -> None:
        self._now_ns = now_ns
        self._root = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
        self._write = write
        self._large = LargeFiles(write)
        self._before: dict[str, bytes] = {}
        """The names in each directory with their marks, as they were sent. Packed, because there can be millions."""
        self._now: dict[str, bytes] = {}
        self._links: dict[int, tuple[str, bool]] = {}
        """For inodes with several names, the first one, and whether it was sent in this round."""
        self._began_ns = 0
        self._is_settled = False

    def size(self) -> int:
        """Return how many bytes all files take on disk."""
        return self._size(self._root, {})

    def _size(self, folder: int, links: dict[int, None]) -> int:
        total = 0
        with os.scandir(folder) as entries:
            for entry in entries:
                try:
                    if not entry.is_dir(follow_symlinks=False):
                        found = entry.stat(follow_symlinks=False)
                        total += 0 if found.st_ino in links else found.st_blocks * 512
                        if found.st_nlink > 1:
                            links[found.st_ino] = None
                        continue
                    inner = self._open(entry.name, folder, os.O_DIRECTORY)
                except OSError as error:
                    check_gone(error)
                    continue
                try:
                    total += self._size(inner, links)
                finally:
                    os.close(inner)
        return total

    def send(self) -> None:
        """Send one round."""
        self._begin_round(is_settled=False)
        writing = Thread(target=self._settle, daemon=True)
        writing.start()
        if not self._before:
            writing.join()
        self._send_tree()

    def _begin_round(self, *, is_settled: bool) -> None:
        self._began_ns = self._now_ns() - _TICK_NS
        self._is_settled = is_settled

    def _send_tree(self) -> None:
        self._now, self._links = {}, {}
        self._large.begin()
        self._directory(self._root, ".")
        self._write(b"<" + packed_attributes(os.fstat(self._root), self._root))
        self._write(b".")
        self._before = self._now

    def _settle(self) -> None:
        ctypes.CDLL(None).syncfs(self._root)
        self._is_settled = True

    def _directory(self, folder: int, path: str) -> None:
        before = self._marks_before(path)
        now: dict[str, Mark] = {}
        with os.scandir(folder) as entries:
            found = sorted(entries, key=os.DirEntry.inode)  # On disk, this is faster.
        names = {entry.name: None for entry in found}
        for name in before:
            if name not in names:
                self._write(named(b"x", name))
        for number, entry in enumerate(found):
            name = entry.name
            if number % _AHEAD == 0:
                self._read_ahead(
                    folder, [neighbour for neighbour in found[number : number + _AHEAD] if neighbour.name not in before]
                )
            if mark := self._examine(folder, path, name, before.get(name)):
                now[name] = mark
        self._record(path, now)

    def _marks_before(self, path: str) -> dict[str, Mark]:
        return marshal.loads(self._before[path]) if path in self._before else {}

    def _record(self, path: str, marks: dict[str, Mark]) -> None:
        self._now[path] = marshal.dumps(marks)

    def _examine(self, folder: int, path: str, name: str, before: Mark | None) -> Mark | None:
        """Send what has changed about a name, and return its mark, or None if it no longer exists."""
        found = None
        try:
            found = os.lstat(name, dir_fd=folder)
            return self._entry(folder, path, name, found, before)
        except OSError as error:
            check_gone(error)
        if found is not None:
            self._links.pop(found.st_ino, None)
        if before is not None:
            self._write(named(b"x", name))
        return None

    def _read_ahead(self, folder: int, entries: list[os.DirEntry[str]]) -> None:
        """Have the disk read the beginnings of these files together, instead of waiting for each in turn."""
        for entry in entries:
            with suppress(OSError):  # It is read properly in a moment.
                if entry.is_file(follow_symlinks=False):
                    file = self._open(entry.name, folder)
                    try:
                        os.posix_fadvise(file, 0, _AHEAD_BYTES, os.POSIX_FADV_WILLNEED)
                    finally:
                        os.close(file)

    def _open(self, name: str, folder: int, flags: int = os.O_NONBLOCK) -> int:
        return os.open(name, os.O_RDONLY | os.O_NOFOLLOW | flags, dir_fd=folder)

    def _entry(self, folder: int, path: str, name: str, found: os.stat_result, before: Mark | None) -> Mark:
        inode, changed_ns = found.st_ino, found.st_ctime_ns
        if stat.S_ISDIR(found.st_mode):
            inner = self._open(name, folder, os.O_DIRECTORY)
            try:
                self._write(named(b">", name))
                self._directory(inner, f"{path}/{name}")
                self._write(b"<" + packed_attributes(os.fstat(inner), inner))
            finally:
                os.close(inner)
            return inode, _UNSETTLED
        is_same = before == (inode, changed_ns)
        if found.st_nlink > 1:
            if inode in self._links:
                first, was_sent = self._links[inode]
                if was_sent or not is_same:
                    self._write(named(b"=", name) + named(b"", first))
                return inode, changed_ns if is_same else _UNSETTLED
            self._links[inode] = f"{path}/{name}", not is_same
        if is_same:
            self._large.keep(inode)
            return inode, changed_ns
        mark = inode, changed_ns if self._has_settled(found) else _UNSETTLED
        if stat.S_ISREG(found.st_mode):
            self._file(folder, name, found, is_there=before is not None and before[0] == inode)
        else:
            self._other(folder, name, found)
        return mark

    def _has_settled(self, found: os.stat_result) -> bool:
        """Check whether any further change of an entry would give it another change time."""
        return self._is_settled and found.st_ctime_ns < self._began_ns

    def _file(self, folder: int, name: str, found: os.stat_result, *, is_there: bool) -> None:
        file = self._open(name, folder)
        try:
            self._send_file(file, name, found, is_there=is_there)
        finally:
            os.close(file)

    def _send_file(self, file: int, name: str, found: os.stat_result, *, is_there: bool) -> None:
        if found.st_size >= LARGE:
            self._large.send(file, name, found, is_there=is_there)
            return
        # If the file has grown since, the rest follows in the next round. A larger buffer would take most of the time.
        data = os.read(file, found.st_size)
        attributes = packed_attributes(found, file)
        self._write(named(b"f", name) + attributes + LENGTH.pack(len(data)))
        self._write(data)

    def _other(self, folder: int, name: str, found: os.stat_result) -> None:
        attributes = packed_attributes(found, f"/proc/self/fd/{folder}/{name}")
        if stat.S_ISLNK(found.st_mode):
            target = os.fsencode(os.readlink(name, dir_fd=folder))
            self._write(named(b"s", name) + attributes + NAME.pack(len(target)) + target)
        else:
            self._write(named(b"n", name) + attributes + SIZE.pack(found.st_rdev))


def check_gone(error: OSError) -> None:
    """Raise an error again, unless it only means that an entry has disappeared."""
    if error.errno not in _GONE:
        raise error
