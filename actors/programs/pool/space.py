"""Creates the file of a pool, and lets it grow and shrink.

The whole file is allocated, because holes on a full disk would cause persistent I/O errors.
"""

import os
import time
import weakref
from contextlib import suppress
from mmap import PAGESIZE, mmap
from pathlib import Path
from threading import Lock
from uuid import UUID

from .loop_device import update_capacity
from .sizes import MIN_POOL_MIB, Disk, Room, find_room, plan_size, plan_smaller_size
from .system import MIB, Refused, opened, read_ioctl, run, sync_file, sync_file_system

_FS_INFO = 0x8400941F
_MAX_ZEROS_MIB, _MAX_ZEROS_S = 1024, 5.0
_CALM_S = 60.0
"""The period over which a pool's peak usage is measured before the pool may shrink to fit it."""
_ALLOCATING = Lock()
"""Keeps two pools from counting on the same free space."""


def measure_disk(path: Path) -> Disk:
    status = os.statvfs(path)
    return Disk(status.f_bavail * status.f_frsize // MIB, status.f_blocks * status.f_frsize // MIB)


def check_room(folder: Path, needed_mib: int) -> None:
    """Raise Refused unless the disk of a directory can spare this much."""
    missing_mib = needed_mib - measure_disk(folder).spare_mib
    if missing_mib > 0:
        raise Refused(f"the disk of {folder} is too full: free at least {missing_mib} MiB there")


def create_file(file: Path, data_mib: int) -> None:
    """Create an empty file system for this much data."""
    new = file.with_suffix(".new")
    new.unlink(missing_ok=True)
    try:
        new.touch(0o600)
        with suppress(Refused, OSError):
            run("chattr", "+C", new)  # If the disk has btrfs itself, overwriting would otherwise need new space.
        with _ALLOCATING:
            check_room(file.parent, data_mib + MIN_POOL_MIB)
            _allocate(new, 0, plan_size(0, data_mib, measure_disk(new)))
        _write_zeros(new)
        # After each snapshot, the first write to a node updates the references of all its extents, so nodes are small.
        run("mkfs.btrfs", "--quiet", "--nodiscard", "--metadata", "single", "--nodesize", str(PAGESIZE), new)
        sync_file(new)
        new.rename(file)
    finally:
        new.unlink(missing_ok=True)


def _allocate(file: Path, from_mib: int, to_mib: int) -> None:
    with opened(file, os.O_RDWR) as descriptor:
        os.posix_fallocate(descriptor, from_mib * MIB, (to_mib - from_mib) * MIB)
        os.fsync(descriptor)


def _write_zeros(file: Path) -> None:
    """Write the start of a new file, which btrfs uses first. Commits are slower in blocks that are only allocated,
    because the disk's file system also has to record their first use."""
    until_s = time.monotonic() + _MAX_ZEROS_S
    # Direct I/O needs aligned memory, and not every file system has it.
    with suppress(OSError), opened(file, os.O_WRONLY | os.O_DIRECT) as descriptor, mmap(-1, MIB) as zeros:
        for _ in range(min(file.stat().st_size // MIB, _MAX_ZEROS_MIB)):
            os.write(descriptor, zeros)
            if time.monotonic() > until_s:
                break


class Space:
    """The space of a mounted pool."""

    def __init__(self, file: Path, device: Path, mount: Path) -> None:
        self._file = file
        self._device = device
        self._mount = mount
        with opened(mount) as descriptor:
            self._counters = f"/sys/fs/btrfs/{UUID(bytes=read_ioctl(descriptor, _FS_INFO, 1024)[16:32])}/allocation"
        self._descriptors: dict[str, int] = {}
        self._lock = Lock()
        self._peak_mib, self._since_s = 0, time.monotonic()
        """The most data that the pool has had or expected, and since when that is measured."""

    def used_mib(self) -> int:
        """Return the size of what has been written, with snapshots."""
        return self._sum_mib("data/bytes_used", "metadata/bytes_used")

    def data_mib(self) -> int:
        """Return the size of all data. Unlike `statvfs`, this includes what is still in the page cache."""
        return self._sum_mib("data/bytes_used", "data/bytes_may_use", "data/bytes_reserved", "data/bytes_pinned")

    def measure_room(self) -> Room:
        size_mib = measure_disk(self._mount).total_mib
        assigned_mib, _ = self._measure_chunks()
        return find_room(size_mib, self._taken_mib(), measure_disk(self._file), assigned_mib)

    def is_short(self) -> bool:
        """Check whether the pool is nearly full, and its disk, too."""
        return self.measure_room().is_short(measure_disk(self._file))

    def reserve(self, data_mib: int) -> None:
        """Grow for this much data in all. Raises Refused, without growing, if it cannot fit."""
        check_room(self._file.parent, data_mib + MIN_POOL_MIB // 2 - self._file.stat().st_size // MIB)
        self.grow(data_mib)

    def grow(self, data_mib: int = 0) -> None:
        """Grow as far as that is useful and possible."""
        with self._lock:
            with _ALLOCATING:
                size_mib = self._file.stat().st_size // MIB
                disk = measure_disk(self._file)
                assigned_mib, empty_mib = self._measure_chunks()
                used_mib = max(data_mib, self._taken_mib() - empty_mib)
                self._peak_mib = max(self._peak_mib, used_mib)
                planned_mib = plan_size(size_mib, used_mib, disk, assigned_mib, empty_mib)
                if planned_mib > size_mib:
                    _allocate(self._file, size_mib, planned_mib)
            if measure_disk(self._mount).total_mib < planned_mib:
                update_capacity(self._device)
                run("btrfs", "filesystem", "resize", "max", self._mount)

    def shrink(self) -> None:
        """Give space back to the disk that has not been needed for a while. Call `grow` first, which measures the data.
        After a failure, such as a concurrent `btrfs send` in older kernels, the next period tries again."""
        with self._lock:
            if time.monotonic() - self._since_s < _CALM_S:
                return
            peak_mib, since_s = self._peak_mib, self._since_s
            self._peak_mib, self._since_s = 0, time.monotonic()
            size_mib = self._file.stat().st_size // MIB
            planned_mib = plan_smaller_size(size_mib, peak_mib, measure_disk(self._file), *self._measure_chunks())
            if planned_mib < size_mib:
                self._cut_file(planned_mib)
                self._peak_mib, self._since_s = peak_mib, since_s  # The next step need not wait.

    def _cut_file(self, size_mib: int) -> None:
        """Shrink the file system, and then its file. A sync between the two keeps this order after a power cut."""
        run("btrfs", "filesystem", "resize", str(size_mib * MIB), self._mount)
        sync_file_system(self._mount)
        if measure_disk(self._mount).total_mib > size_mib:
            raise Refused("the file system has kept its size")
        os.truncate(self._file, size_mib * MIB)
        sync_file(self._file)
        update_capacity(self._device)

    def _measure_chunks(self) -> tuple[int, int]:
        """Return what btrfs has assigned to data or metadata, and how much of the latter is empty."""
        metadata_mib = self._sum_mib("metadata/total_bytes")
        assigned_mib = self._sum_mib("data/total_bytes", "metadata/total_bytes")
        return assigned_mib, metadata_mib - self._sum_mib("metadata/bytes_used")

    def _taken_mib(self) -> int:
        return self.data_mib() + self._sum_mib("metadata/total_bytes", "system/total_bytes")

    def _sum_mib(self, *counters: str) -> int:
        return sum(map(self._read_counter, counters)) // MIB

    def _read_counter(self, name: str) -> int:
        """Read a counter of btrfs. Counters are read several times a second, so they stay open. That does not keep the
        pool mounted."""
        if name not in self._descriptors:
            descriptor = self._descriptors[name] = os.open(f"{self._counters}/{name}", os.O_RDONLY)
            weakref.finalize(self, os.close, descriptor)
        return int(os.pread(self._descriptors[name], 32, 0))
