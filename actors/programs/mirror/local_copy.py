"""Makes the local copy from which restic backs up a volume. `runtimes/restic/local_copy.py` explains the steps.

`python -m mirror.local_copy STEP SOURCE COPY` runs one step. Its working directory has the output of `restic ls --json`
for the last backup, and what the steps leave for each other. They all need the same PYTHONHASHSEED.

A file that the last backup already has is not copied. It gets a placeholder: a file with the same size and attributes,
but no data. To recognise such files, a backup needs their change times and inodes, which a copy cannot have. It
therefore stores a stamp of both as the access time.
"""

from __future__ import annotations

import ctypes
import json
import marshal
import os
import re
import stat
import sys
from collections.abc import Callable, Iterator
from contextlib import suppress
from datetime import datetime
from errno import ENOENT
from pathlib import Path
from typing import NamedTuple

from .large_files import LargeFiles
from .receiver import NoRoom, Receiver
from .records import SIZE, named, packed_attributes
from .sender import Mark, Sender

LISTING, _STATE = Path("listing"), Path("rounds")
MAX_PROCESSES = 8
_MIB = 1 << 20
_MIN_SPARE, _SPARE_SHARE = 256 * _MIB, 0.05
"""The part of its disk that a copy leaves free, because services keep writing in the meantime."""
_WRITE_AND_WAIT = 7
"""The flags with which sync_file_range(2) writes all dirty pages of a file."""
_libc = ctypes.CDLL(None)


class CannotCopy(Exception):
    """The directory is not suited for a copy."""


class Version(NamedTuple):
    """A file as restic tells it from others if it ignores inodes. `path` begins with `./`."""

    path: str
    size: int
    mtime_ns: int


def read_listing(root: str) -> Iterator[tuple[Version, int]]:
    """Yield the files of the last backup, each with its stamp, or its change time if that backup had no copy."""
    with LISTING.open(encoding="utf-8") as lines:
        time_key = "ctime"
        for node in map(json.loads, lines):
            if "copied" in (node.get("tags") or ()):  # The first line describes the snapshot.
                time_key = "atime"
            if node.get("type") == "file":
                path = "." + node["path"].removeprefix(root)
                yield Version(path, node.get("size", 0), _parse_ns(node["mtime"])), _parse_ns(node[time_key])


def _parse_ns(time: str) -> int:
    fraction = re.search(r"\.(\d{1,9})", time)
    if fraction is None:
        return round(datetime.fromisoformat(time.replace("Z", "+00:00")).timestamp()) * 10**9
    return _parse_ns(time.replace(fraction[0], "")) + int(fraction[1].ljust(9, "0"))


def _make_stamp(found: os.stat_result) -> int:
    """Return a time shortly before a file's change time, which depends on its inode. Times alone would not notice
    that a directory has been swapped with one that was written at the same moment."""
    return found.st_ctime_ns - 2 * (1 + found.st_ino % 2**30)


def has_hidden_changes(root: str) -> bool:
    """Check whether a file has changed since the last backup, although its size and modification time have not."""
    for version, stamp_ns in read_listing(root):
        with suppress(FileNotFoundError, NotADirectoryError):
            found = os.lstat(os.path.join(root, version.path))
            looks_same = (found.st_size, found.st_mtime_ns) == (version.size, version.mtime_ns)
            if looks_same and _make_stamp(found) not in (stamp_ns, stamp_ns + 1):
                return True
    return False


class CopySender(Sender):
    """Sends one round of a local copy. If `unchanged` is given, it only sends placeholders for these files."""

    def __init__(
        self,
        source: str,
        copy: str,
        write: Callable[[bytes | memoryview], object],
        unchanged: dict[Version, int] | None,
    ) -> None:
        super().__init__(source, write)
        self._large = LargeFiles(write, processes=min(len(os.sched_getaffinity(0)), MAX_PROCESSES))
        self._device, self._copy = os.stat(source).st_dev, os.stat(copy)
        self._unchanged = unchanged
        self._placeholders: dict[int, None] = {}
        """The inodes of the files that have one."""
        self.placeholder_count = 0
        self.missing_bytes = 0
        """The size of the files that this round has left out."""
        if unchanged is None:
            self._before, self._large.digests, self._placeholders = marshal.loads(_STATE.read_bytes())

    def send_once(self, *, is_paused: bool) -> None:
        """Send the round. Unless it is the last one, each file is written to disk before it is read, which the kernel
        needs in order to record its next change. Syncing the whole disk would write the copy, too."""
        self._begin_round(is_settled=not is_paused)
        self._send_tree()
        if not is_paused:
            _STATE.write_bytes(marshal.dumps((self._before, self._large.digests, self._placeholders)))

    def _entry(self, folder: int, path: str, entry: os.DirEntry[str], before: Mark | None) -> Mark:
        found = entry.stat(follow_symlinks=False)
        if found.st_dev != self._device or os.path.samestat(found, self._copy):
            raise CannotCopy(f"{path}/{entry.name} is another file system, or the place of the copy")
        is_file = stat.S_ISREG(found.st_mode)
        if is_file and self._unchanged is not None:
            version = Version(f"{path}/{entry.name}", found.st_size, found.st_mtime_ns)
            if self._unchanged.get(version) not in (_make_stamp(found), found.st_ctime_ns):
                self.missing_bytes += found.st_blocks * 512 // max(found.st_nlink, 1)
                raise OSError(ENOENT, "it follows in the next round")
        mark = super()._entry(folder, path, entry, before)
        if is_file and found.st_ino in self._placeholders:
            self.placeholder_count += 1
            return found.st_ino, found.st_ctime_ns  # Linking it again would make restic read it.
        return mark

    def _read_ahead(self, folder: int, entries: list[os.DirEntry[str]]) -> None:
        if self._unchanged is None:
            super()._read_ahead(folder, entries)

    def _send_file(self, file: int, name: str, found: os.stat_result, *, is_there: bool) -> None:
        # A file that may change again unnoticed gets a time that is slightly off, so the next backup reads it.
        stamp_ns = _make_stamp(found) if self._has_settled(found) else _make_stamp(found) - 1
        found = os.stat_result(found, {"st_atime_ns": stamp_ns, "st_mtime_ns": found.st_mtime_ns})
        if self._unchanged is not None:
            self._placeholders[found.st_ino] = None
            self._write(named(b"F", name) + b"e" + SIZE.pack(found.st_size) + packed_attributes(found, file))
            return
        self._placeholders.pop(found.st_ino, None)
        if self._is_settled:
            _libc.sync_file_range(file, ctypes.c_int64(0), ctypes.c_int64(0), _WRITE_AND_WAIT)
        super()._send_file(file, name, found, is_there=is_there)


def check_room(copy: str, needed_bytes: int = 0) -> None:
    """Raise NoRoom unless the disk of the copy can spare this much."""
    disk = os.statvfs(copy)
    needed_bytes += max(_MIN_SPARE, round(disk.f_blocks * disk.f_frsize * _SPARE_SHARE))
    free_bytes = disk.f_bavail * disk.f_frsize
    if needed_bytes > free_bytes:
        raise NoRoom(f"it needs {needed_bytes // _MIB} MiB of free disk space, and there are {free_bytes // _MIB} MiB")
    if disk.f_favail < disk.f_files * _SPARE_SHARE:
        raise NoRoom("the disk has too few free inodes")


def receive_round(copy: str, pipe: int) -> None:
    """Write what arrives to the copy, and keep watching the free space."""
    unchecked_bytes = 0
    with open(pipe, "rb", _MIB) as records:

        def read(count: int) -> bytes:
            nonlocal unchecked_bytes
            unchecked_bytes += count + 4096  # Even a short record can take a block of the disk.
            if unchecked_bytes > 16 * _MIB:
                check_room(copy)
                unchecked_bytes = 0
            data = records.read(count)
            if len(data) < count:
                raise EOFError
            return data

        Receiver(copy, read).write_round()


def copy_round(step: str, source: str, copy: str) -> None:
    """Run a round, and print how many placeholders the copy has. A second process writes while this one reads."""
    unchanged = None
    if step == "placeholders":
        check_room(copy)
        Receiver(copy, sys.stdin.buffer.read).clear()
        unchanged = dict(read_listing(copy))
    reading, writing = os.pipe()
    if os.fork() == 0:
        os.close(writing)
        receive_round(copy, reading)
        return
    os.close(reading)
    with open(writing, "wb", _MIB) as records:
        sender = CopySender(source, copy, records.write, unchanged)
        sender.send_once(is_paused=step == "paused")
    if os.wait()[1]:
        raise BrokenPipeError
    check_room(copy, sender.missing_bytes)
    sys.stdout.write(str(sender.placeholder_count))


def main(step: str, source: str, copy: str) -> None:
    """Run one of the steps `placeholders`, `early` and `paused`, or `compare`, which fails after hidden changes."""
    os.umask(0o077)
    if step == "compare":
        sys.exit(has_hidden_changes(source))
    try:
        copy_round(step, source, copy)
    except (BrokenPipeError, EOFError):
        sys.exit(1)  # The other process has said why.
    except (CannotCopy, NoRoom, OSError, RecursionError) as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(*sys.argv[1:])
