"""Reads, locks, syncs and replaces files."""

import errno
import os
import sys
from contextlib import suppress
from pathlib import Path
lazy import ctypes
lazy import fcntl  # Windows lacks it.

_FALLOC_FL_KEEP_SIZE = 1

if sys.platform == "win32":
    import _winapi
    import msvcrt
    import time

    _LOCKED_BYTE = 1 << 30
    """The byte that is locked. Others cannot read a locked range, so it lies beyond the content, which names the lock's
    owner."""
    _FILE_SHARE_ALL, _FILE_FLAG_BACKUP_SEMANTICS = 7, 0x02000000
    _RETRY_PAUSES_S = (0.001, 0.01, 0.05, 0.2, 0.5)

    def lock_file(file: int) -> None:
        os.lseek(file, _LOCKED_BYTE, os.SEEK_SET)
        try:
            msvcrt.locking(file, msvcrt.LK_NBLCK, 1)
        finally:
            os.lseek(file, 0, os.SEEK_SET)

    def sync_file(file: int) -> None:
        os.fsync(file)  # FlushFileBuffers, which includes the drive's cache.

    def sync_folder(folder: Path) -> None:
        # This needs the right to write, and not all file systems support it. SQLite never syncs folders on Windows.
        with suppress(OSError):
            access = (_winapi.GENERIC_WRITE, _FILE_SHARE_ALL, 0, _winapi.OPEN_EXISTING, _FILE_FLAG_BACKUP_SEMANTICS, 0)
            descriptor = msvcrt.open_osfhandle(_winapi.CreateFile(str(folder), *access), os.O_WRONLY)
            try:
                os.fsync(descriptor)
            finally:
                os.close(descriptor)

    def move_file(source: str, target: Path) -> None:
        for pause_s in _RETRY_PAUSES_S:
            with suppress(PermissionError):  # A reader or a virus scanner has one of them open.
                return os.replace(source, target)
            time.sleep(pause_s)
        return os.replace(source, target)

    def set_file_mode(file: int, mode: int) -> None:
        """Do nothing: a file inherits the permissions of its folder."""

    def allocated_bytes(status: os.stat_result) -> int:
        return status.st_size

else:

    def lock_file(file: int) -> None:
        """Lock a file that was just opened, until it is closed or the process ends. Raises OSError if it is locked."""
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)

    def sync_file(file: int) -> None:
        """Wait until an open file is durable. Raises OSError."""
        # On macOS, `fsync` leaves the data in the drive's cache, which a power failure empties.
        if (command := getattr(fcntl, "F_FULLFSYNC", None)) is not None:
            with suppress(OSError):  # Network file systems do not support it.
                fcntl.fcntl(file, command)
                return
        os.fsync(file)

    def sync_folder(folder: Path) -> None:
        """Make the names of new files durable. Raises OSError."""
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            sync_file(descriptor)
        finally:
            os.close(descriptor)

    def move_file(source: str, target: Path) -> None:
        """Put a file in the place of another, in one step. Raises OSError."""
        os.replace(source, target)

    def set_file_mode(file: int, mode: int) -> None:
        """Set the permissions of an open file. Raises OSError."""
        os.fchmod(file, mode)

    def allocated_bytes(status: os.stat_result) -> int:
        """Return the space that a file uses on its disk."""
        return status.st_blocks * 512


def read_or_empty(file: Path | str) -> str:
    """Read a text that the system may lack or hide, such as a file in /proc. Empty if it cannot be read."""
    try:
        return Path(file).read_text(encoding="utf-8", errors="replace")
    except OSError:
        return ""


def allocate_space(file: int, size: int, *, keeps_size: bool) -> None:
    """Give an open file the blocks for its first `size` bytes, without writing them. Raises OSError, also if the system
    cannot do this."""
    if sys.platform != "linux":
        raise OSError(errno.ENOTSUP, os.strerror(errno.ENOTSUP))
    library = ctypes.CDLL(None, use_errno=True)
    # Without the suffix, glibc takes offsets of 32 bits on some machines. musl only has the plain name.
    fallocate = getattr(library, "fallocate64", None) or library.fallocate
    if fallocate(file, _FALLOC_FL_KEEP_SIZE if keeps_size else 0, ctypes.c_int64(0), ctypes.c_int64(size)):
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
