"""Records which names a copy has created in a directory that belongs to the user, so that the copy never deletes any
others.

The journal is a file outside of that directory. If a power cut loses its last entries, some of the copy's own files
count as somebody else's, which destroys nothing.
"""

from __future__ import annotations

import os
from fcntl import LOCK_EX, LOCK_NB, flock

LOST_AND_FOUND = "lost+found"
"""An empty file system has this directory."""


class OtherFiles(Exception):
    """The directory contains something that the copy has not written."""


class Journal:
    """The names that a copy has created at the top level of the open directory `root`. Only one program at a time can
    lock the journal `file`. Others wait for it or, without `waits`, raise BlockingIOError."""

    def __init__(self, file: str, root: int, *, waits: bool = True) -> None:
        self._root = root
        self._file = os.open(file, os.O_RDWR | os.O_APPEND)
        flock(self._file, LOCK_EX if waits else LOCK_EX | LOCK_NB)
        with open(self._file, "rb", closefd=False) as lines:
            # The last name may be incomplete.
            self._names = {os.fsdecode(name) for name in lines.read().split(b"\0")[:-1] if name}

    def add(self, name: str) -> None:
        """Record that the copy is about to write or remove this name. Raises OtherFiles if the name belongs to somebody
        else."""
        if name in self._names or name == LOST_AND_FOUND:
            return
        try:
            os.lstat(name, dir_fd=self._root)
        except FileNotFoundError:
            os.write(self._file, os.fsencode(name) + b"\0")
            self._names.add(name)
        else:
            raise OtherFiles

    def check(self) -> None:
        """Raise OtherFiles if the directory contains anything that the copy has not written."""
        if any(name not in self._names and name != LOST_AND_FOUND for name in os.listdir(self._root)):
            raise OtherFiles

    def undo(self) -> None:
        """Remove what the copy has written."""
        for name in self._names:
            remove(name, self._root)
        self._names = set()
        os.ftruncate(self._file, 0)
        os.fsync(self._file)


def remove(name: str, folder: int) -> None:
    """Remove whatever has this name in an open directory."""
    try:
        os.unlink(name, dir_fd=folder)
    except FileNotFoundError:
        pass
    except IsADirectoryError:
        _remove_tree(name, folder)


def _remove_tree(name: str, folder: int) -> None:
    """Remove a directory with its contents, without following links. `shutil.rmtree` has no `dir_fd` in Python 3.9,
    which a remote engine's machine may have."""
    for _, directories, files, parent in os.fwalk(name, topdown=False, dir_fd=folder):
        for file in files:
            os.unlink(file, dir_fd=parent)
        for directory in directories:
            try:
                os.rmdir(directory, dir_fd=parent)
            except NotADirectoryError:  # It is a link to a directory.
                os.unlink(directory, dir_fd=parent)
    os.rmdir(name, dir_fd=folder)
