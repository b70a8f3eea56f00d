"""Notices at once when a file in a folder is replaced, through inotify of Linux, which Python does not offer itself."""

import ctypes
import os
import struct
from collections.abc import Callable
from pathlib import Path
from threading import Lock, Thread

_IN_MOVED_TO, _IN_IGNORED, _IN_ONLYDIR = 0x80, 0x8000, 0x1000000
_EVENT = struct.Struct("iIII")
"""The watch, what happened, a cookie, and the length of the file's name, which follows."""


class FolderWatch:
    """Watches folders with a single thread, which runs as long as any folder is watched. On systems other than Linux,
    it reports nothing."""

    def __init__(self) -> None:
        self._calls: dict[int, Callable[[], None]] = {}
        self._lock = Lock()
        self._file = -1
        self._is_supported = True
        self._thread: Thread | None = None

    def add(self, folder: Path, call: Callable[[], None]) -> None:
        """Invoke `call` from another thread whenever a file is moved or renamed into this folder, until the folder is
        removed."""
        with self._lock:
            if self._file < 0 and self._is_supported:
                self._start()
            if self._file < 0:
                return
            watch = self._system.inotify_add_watch(self._file, os.fsencode(folder), _IN_MOVED_TO | _IN_ONLYDIR)
            if watch >= 0:
                self._calls[watch] = call

    def close(self) -> None:
        """Remove all watches, which ends the thread."""
        with self._lock:
            for watch in self._calls:
                self._system.inotify_rm_watch(self._file, watch)
        if self._thread is not None:
            self._thread.join(1.0)

    def _start(self) -> None:
        self._system = ctypes.CDLL(None, use_errno=True)
        self._is_supported = hasattr(self._system, "inotify_init1")
        if self._is_supported:
            self._file = self._system.inotify_init1(os.O_CLOEXEC)
        if self._file >= 0:
            self._thread = Thread(target=self._listen, args=(self._file,), name="folder-watch", daemon=True)
            self._thread.start()

    def _listen(self, file: int) -> None:
        while True:
            events, at = os.read(file, 1 << 16), 0
            while at < len(events):
                watch, happened, _, length = _EVENT.unpack_from(events, at)
                at += _EVENT.size + length
                with self._lock:
                    call = self._calls.get(watch)
                    if happened & _IN_IGNORED:
                        self._calls.pop(watch, None)
                if call is not None and happened & _IN_MOVED_TO:
                    call()
            with self._lock:
                if not self._calls:
                    os.close(file)
                    self._file = -1
                    return
