"""How full the disk of a directory is, and how much a directory uses."""

import os
import shutil
from errno import EDQUOT, EIO, ENOSPC, EROFS
from pathlib import Path

import msgspec

from ..portable.files import allocated_bytes

MIB = 1 << 20
FREE_SHARE = 10
FREE_MIB = 3 * 1024
"""A disk is nearly full once its free space is below both a tenth of its size and this number of MiB."""
FULL_MIB = 16
"""A disk is full once less than this is free. A container needs a few mebibytes to start."""
_MOST_FILES = 100_000


class Disk(msgspec.Struct, frozen=True, kw_only=True):
    """The disk that contains `path`."""

    path: str
    device: int
    free_mib: int
    total_mib: int

    @property
    def is_full(self) -> bool:
        return self.free_mib < min(self.total_mib // FREE_SHARE, FULL_MIB)

    @property
    def is_nearly_full(self) -> bool:
        return self.free_mib < self.nearly_full_mib

    @property
    def nearly_full_mib(self) -> int:
        return min(self.total_mib // FREE_SHARE, FREE_MIB)


def disk_of(path: Path | str) -> Disk | None:
    """Measure the disk of a directory. Returns None if the directory does not exist, or is not accessible."""
    try:
        usage = shutil.disk_usage(path)
        device = os.stat(path).st_dev
    except OSError:
        return None
    # Blocks that are reserved for root are not free.
    return Disk(path=str(path), device=device, free_mib=usage.free // MIB, total_mib=usage.total // MIB)


def has_free_inodes(path: str) -> bool:
    """Check whether the disk of a directory can take another file. Some file systems have no such limit."""
    try:
        found = os.statvfs(path) if hasattr(os, "statvfs") else None
    except OSError:
        return True
    return found is None or not found.f_files or found.f_favail > 0


def is_disk_full(error: OSError) -> bool:
    return error.errno in (ENOSPC, EDQUOT)


def is_disk_unwritable(error: OSError) -> bool:
    """Check whether the disk is full, read-only or failing, so that the same write can succeed later."""
    return is_disk_full(error) or error.errno in (EROFS, EIO)


def size_mib(path: Path | str) -> int:
    """Measure the space that a directory uses on its disk, rounded up. In a very large directory, only the first files
    count."""
    size = files = 0
    for folder, _, names in os.walk(path):
        for name in names:
            files += 1
            try:
                size += allocated_bytes(os.lstat(os.path.join(folder, name)))
            except OSError:
                continue  # It has just been removed.
        if files > _MOST_FILES:
            break
    return -(-size // MIB)
