"""The disk of a host as a whole: finds out whether it takes writes."""

import os
from collections.abc import Callable
from errno import EROFS
from pathlib import Path

from ..causes.kinds import DiskFull
from ..causes.stored import encode
from ..portable.files import sync_file
from ..storage.disk_space import Disk, disk_of, has_free_inodes, is_disk_full
from ..storage.reserve import fill_reserve, reserve_for_logs
from ..storage.simulated_disk import SimulatedDisk

_PROBE = ".disk-probe"


class DataDisk:
    """The disk that contains the data directory `path`. `engine_disks` finds the disks of the container engine, which
    may be others."""

    def __init__(self, path: Path, engine_disks: Callable[[], tuple[Disk, ...]] = tuple) -> None:
        self._folder = path.absolute()
        self.path = str(self._folder)
        self._engine_disks = engine_disks

    def find_fault(self) -> str:
        """Write to the disk, and say what is wrong with it. Empty if it works. Blocks while it is frozen."""
        try:
            self._write_probe()
        except OSError as error:
            return _describe_error(self.path, error)
        own = disk_of(self._folder)
        if own is not None:
            reserve_for_logs(self._folder, own.free_mib)
            fill_reserve(self._folder)
        for disk in filter(None, (own, *self._engine_disks())):
            if disk.is_full:
                return _describe_full(disk.path)
            if not has_free_inodes(disk.path):
                return f"the disk of {disk.path} has no free inodes, so it takes no new files"
        return ""

    def _write_probe(self) -> None:
        """Write and sync one byte. The same byte of the file is always overwritten, so that it keeps its block on a
        full disk."""
        descriptor = os.open(self._folder / _PROBE, os.O_WRONLY | os.O_CREAT, 0o600)
        try:
            os.write(descriptor, b"\n")
            sync_file(descriptor)
        finally:
            os.close(descriptor)


HostDisk = DataDisk | SimulatedDisk


def find_fault(disk: HostDisk) -> str:
    """Say what is wrong with a disk. Empty if it works. The caller has to wait while a simulated disk is frozen."""
    if isinstance(disk, DataDisk):
        return disk.find_fault()
    error = disk.application_error
    return "" if error is None else _describe_error(disk.path, error)


def _describe_error(path: str, error: OSError) -> str:
    if is_disk_full(error):
        return _describe_full(path)
    return f"the disk of {path} " + ("is read-only" if error.errno == EROFS else f"takes no writes ({error.strerror})")


def _describe_full(path: str) -> str:
    return encode(DiskFull(path))
