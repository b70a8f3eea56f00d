"""Reserves disk space for the time when an application has filled the disk.

Space that is simply released would go to that application. The log of each node therefore gets its space in advance,
beyond the end of its file. Other files get space from DATA/.disk-reserve, but only as much as the current write needs.
Copy-on-write file systems, such as ZFS, cannot guarantee space in advance.

The file system needs blocks of at least 4 KiB, which ext4 has from a size of 512 MiB. SQLite writes one byte in every 4
KiB of the log's index and maps all of it, so a full disk with smaller blocks can end the process with SIGBUS.
"""

import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from ..portable.files import allocate_space, allocated_bytes, sync_file
from ..portable.machine import user_id
from .disk_space import MIB, disk_of

RESERVE = ".disk-reserve"
RESERVE_MIB = 32
LOG_MIB = 16
"""The space that is allocated in advance for each log, enough for a few thousand writes. For more, SQLite would also
have to enlarge its index of the write-ahead log."""
SPARE_MIB = 64
"""Reserving leaves this much free, so that it never fills a disk itself."""
_SLICE_MIB = 4
_FILES_MIB = 8
"""The part of the reserve that logs may not use, so that a host can still change its routes."""
_OVERHEAD = 64 << 10
"""What a file system may need for a new file besides its content."""
_MAX_DEPTH = 4
"""How far below the data directory a file may be."""


def fill_reserve(data: Path) -> None:
    """Create or restore the reserve of a data directory, if there is room."""
    file = data / RESERVE
    with suppress(OSError):
        if file.exists() and allocated_bytes(file.stat()) >= RESERVE_MIB * MIB:
            return
        disk = disk_of(data)
        if disk is not None and disk.free_mib >= RESERVE_MIB + SPARE_MIB:
            _allocate(file, os.O_CREAT, RESERVE_MIB, keeps_size=False)


def reserve_for_logs(data: Path, free_mib: int) -> None:
    """Allocate the write-ahead logs of the nodes in advance, as far as there is room. A node empties its log when it
    starts. SQLite keeps writing to the log while it cannot enlarge the database itself."""
    # Unlike the database, this file may be opened and closed: SQLite has no locks on it that closing would release.
    for file in sorted(data.glob("[!.]*/*.sqlite-wal")):
        with suppress(OSError):
            if free_mib >= LOG_MIB + SPARE_MIB and allocated_bytes(file.stat()) < LOG_MIB * MIB:
                _allocate(file, 0, LOG_MIB, keeps_size=True)
                free_mib -= LOG_MIB


@contextmanager
def room_for_log(database: Path) -> Iterator[None]:
    """On a full disk, let a node open its database in this block, and give its log a part of the reserve."""
    disk = disk_of(database.parent)
    is_full = disk is not None and disk.free_mib < _SLICE_MIB
    if is_full:
        release_reserve(database.parent, _SLICE_MIB * MIB, keeps=_FILES_MIB * MIB)
    yield
    if is_full and release_reserve(database.parent, _SLICE_MIB * MIB, keeps=_FILES_MIB * MIB):
        with suppress(OSError):
            _allocate(Path(f"{database}-wal"), 0, _SLICE_MIB, keeps_size=True)


def release_reserve(folder: Path, size: int, *, keeps: int = 0) -> bool:
    """Free enough of the reserve of the data directory that contains `folder` to write this many bytes. Returns False
    if there is no reserve, or if no more than `keeps` bytes are left."""
    for parent in (folder, *folder.parents)[:_MAX_DEPTH]:
        with suppress(OSError):
            if _is_own_file(found := os.lstat(parent / RESERVE)) and found.st_size > keeps:
                _shorten(parent / RESERVE, found, max(keeps, found.st_size - size - _OVERHEAD))
                return True
    return False


def _is_own_file(found: os.stat_result) -> bool:
    """Check that a file is a regular one that only this user has, because others may write to a folder above the data
    directory."""
    return stat.S_ISREG(found.st_mode) and found.st_nlink == 1 and found.st_uid == user_id()


def _shorten(file: Path, expected: os.stat_result, size: int) -> None:
    with open(file, "r+b") as reserve:
        if os.path.samestat(os.fstat(reserve.fileno()), expected):
            reserve.truncate(size)
            sync_file(reserve.fileno())  # Until then, a journaling file system does not reuse the blocks.


def _allocate(file: Path, flags: int, size_mib: int, *, keeps_size: bool) -> None:
    descriptor = os.open(file, os.O_WRONLY | flags, 0o600)
    try:
        allocate_space(descriptor, size_mib * MIB, keeps_size=keeps_size)
    finally:
        os.close(descriptor)
