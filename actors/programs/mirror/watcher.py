"""Tells each round of a local copy what may have changed since the previous one, so that the pause does not depend on
the number of files. The watcher is a process of its own, because it outlasts the rounds.

The kernel reports no event for a write to mapped memory, or for some asynchronous writes. But these need a file that
is open for writing. A round therefore examines the files that have had an event, which includes being opened, and the
files that were open for writing at the previous round. Without a watcher, it examines everything.
"""

from __future__ import annotations

import fcntl
import marshal
import os
import select
import signal
import socket
import stat
from contextlib import suppress
from typing import Optional

from .file_events import FileEvents, Names
from .sender import check_gone

Changes = Optional[dict[str, "Changes"]]
"""The names to examine in a directory, each with the names to examine below it. None stands for everything."""
_EARLY, _LAST = b"e", b"l"


def add_path(changes: Changes, path: Names) -> None:
    """Add a path with everything below it. If its last name is `.`, only add the directory itself."""
    *directories, last = path
    for name in directories:
        if changes is not None:
            changes = changes.setdefault(name, {})
    if changes is not None and last != ".":
        changes[last] = None


class Watcher:
    """Collects the changes below the directory `root`. Raises OSError."""

    def __init__(self, root: str) -> None:
        self._root = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
        self._events = FileEvents(self._root)
        self._changes: Changes = None

    def fileno(self) -> int:
        return self._events.fileno()

    def collect_events(self) -> None:
        for path in self._events.read():
            add_path(self._changes, path)

    def take_changes(self, *, is_last: bool) -> Changes:
        """Return what may have changed since the previous call."""
        self.collect_events()
        self._events.forget_paths()
        changes, self._changes = self._changes, {}
        if not is_last:
            self._add_open_files(self._root, (), changes)
        return changes

    def _add_open_files(self, folder: int, path: Names, among: Changes) -> None:
        for name in os.listdir(folder) if among is None else among:
            try:
                self._add_if_open(folder, (*path, name), None if among is None else among[name])
            except OSError as error:
                check_gone(error)
            self.collect_events()  # Until then, they take the kernel's memory.

    def _add_if_open(self, folder: int, path: Names, among: Changes) -> None:
        mode = os.lstat(path[-1], dir_fd=folder).st_mode
        if not (stat.S_ISDIR(mode) or stat.S_ISREG(mode)):
            return
        file = os.open(path[-1], os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK, dir_fd=folder)
        try:
            if stat.S_ISDIR(mode):
                self._add_open_files(file, path, among)
            elif _may_be_open_for_writing(file):
                add_path(self._changes, path)
        finally:
            os.close(file)


def _may_be_open_for_writing(file: int) -> bool:
    """Ask for a lease, which the kernel refuses if any process can write to the file. Closing the file ends it."""
    try:
        fcntl.fcntl(file, fcntl.F_SETLEASE, fcntl.F_RDLCK)
    except OSError:
        return True
    return False


def serve_changes(root: str, listener: socket.socket) -> None:
    """Answer the rounds that call `ask_for_changes`, up to the last one. Raises OSError."""
    signal.signal(signal.SIGIO, signal.SIG_IGN)  # It is sent if somebody opens a file while we have its lease.
    watcher = Watcher(root)
    is_last = False
    while not is_last:
        ready, _, _ = select.select([watcher.fileno(), listener.fileno()], [], [])
        watcher.collect_events()
        if listener.fileno() in ready:
            with listener.accept()[0] as connection:
                is_last = connection.recv(1) == _LAST
                connection.sendall(marshal.dumps(watcher.take_changes(is_last=is_last)))


def ask_for_changes(address: str, *, is_last: bool) -> Changes:
    """Ask the watcher at this address what a round has to examine. If none answers, that is everything."""
    with suppress(OSError, EOFError), socket.socket(socket.AF_UNIX) as connection:
        connection.connect(address)
        connection.sendall(_LAST if is_last else _EARLY)
        with connection.makefile("rb") as answer:
            changes: Changes = marshal.loads(answer.read())
        return changes
    return None
