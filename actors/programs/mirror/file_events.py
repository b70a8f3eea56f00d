"""Reports which names other processes open, change, create or remove below a directory, with fanotify(7).

It needs Linux 5.9 and root. inotify would need less, but it takes a watch for each directory, from a small supply that
the user's programs share.
"""

from __future__ import annotations

import ctypes
import os
import time
from collections.abc import Iterator
from errno import ENOMEM, ESTALE
from struct import Struct

_NONBLOCK, _UNLIMITED_QUEUE, _REPORT_DFID_NAME = 0x2, 0x10, 0xC00
_MARK_ADD, _MARK_FILESYSTEM = 0x1, 0x100
_MODIFY, _ATTRIB, _CLOSE_WRITE, _OPEN, _MOVE, _CREATE, _DELETE = 0x2, 0x4, 0x8, 0x20, 0xC0, 0x100, 0x200
_ON_DIRECTORY = 0x40000000
_EVENTS = _MODIFY | _ATTRIB | _CLOSE_WRITE | _OPEN | _MOVE | _CREATE | _DELETE | _ON_DIRECTORY
_EVENT = Struct("=I4xQ4xi12xI4x")
"""The length of an event, its mask, its process, and the length of its directory's handle. The handle's data and the
name follow."""
_HANDLE_HEADER_BYTES = 8
_TRIES, _AGAIN_S = 1_000, 0.002
_libc = ctypes.CDLL(None, use_errno=True)

Names = tuple[str, ...]
"""A path below the directory, as the names of its parts."""


class FileEvents:
    """The events below the open directory `root`. Raises OSError if they cannot be reported."""

    def __init__(self, root: int) -> None:
        self._root = root
        self._path = _read_path(root)
        self._file = _check(_libc.fanotify_init(_NONBLOCK | _UNLIMITED_QUEUE | _REPORT_DFID_NAME, os.O_RDONLY))
        _check(_libc.fanotify_mark(self._file, _MARK_ADD | _MARK_FILESYSTEM, ctypes.c_uint64(_EVENTS), root, None))
        self._directories: dict[bytes, Names | None] = {}

    def fileno(self) -> int:
        return self._file

    def forget_paths(self) -> None:
        """Look up the paths of directories again. Until then, a moved one keeps its former path."""
        self._directories.clear()

    def read(self) -> Iterator[Names]:
        """Yield the path of each event so far. It ends with `.` if only the attributes of a directory have changed."""
        own_process = os.getpid()
        for mask, process, handle, name in self._read_events():
            if process == own_process or mask == _OPEN | _ON_DIRECTORY:
                continue
            if handle not in self._directories:
                self._directories[handle] = self._find_directory(handle)
            if (directory := self._directories[handle]) is not None:
                yield *directory, os.fsdecode(name)

    def _read_events(self) -> Iterator[tuple[int, int, bytes, bytes]]:
        while True:
            try:
                events = os.read(self._file, 1 << 16)
            except BlockingIOError:
                return
            start = 0
            while start < len(events):
                length, mask, process, handle_bytes = _EVENT.unpack_from(events, start)
                name_start = start + _EVENT.size + handle_bytes
                handle = events[start + _EVENT.size - _HANDLE_HEADER_BYTES : name_start]
                yield mask, process, handle, events[name_start : events.index(0, name_start)]
                start += length

    def _find_directory(self, handle: bytes) -> Names | None:
        """Return the path of a directory, or None if it is elsewhere in the file system, or deleted."""
        try:
            directory = self._open_handle(handle)
        except OSError as error:
            if error.errno != ESTALE:
                raise
            return None
        path = _read_path(directory)
        os.close(directory)
        return path[len(self._path) :] if path[: len(self._path)] == self._path else None

    def _open_handle(self, handle: bytes) -> int:
        """Open a directory. If it is deleted, the kernel reports ENOMEM while it gives that inode to a new file."""
        for _ in range(_TRIES):
            directory: int = _libc.open_by_handle_at(self._root, handle, os.O_PATH)
            if directory >= 0 or ctypes.get_errno() != ENOMEM:
                break
            time.sleep(_AGAIN_S)
        return _check(directory)


def _read_path(file: int) -> Names:
    return tuple(os.readlink(f"/proc/self/fd/{file}").split("/"))


def _check(result: int) -> int:
    if result < 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))
    return result
