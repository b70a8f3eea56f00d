"""Sends one round of a local copy.

A file that the last backup already has is not copied. It gets a placeholder: a file with the same size and attributes,
but no data.
"""

from __future__ import annotations

import ctypes
import marshal
import os
import stat
from collections.abc import Callable, Iterator
from contextlib import suppress
from errno import ENOENT
from pathlib import Path

from .large_files import LargeFiles
from .last_backup import LastBackup, make_stamp
from .records import SIZE, named, packed_attributes
from .sender import Mark, Sender
from .watcher import Changes, add_path

MAX_PROCESSES = 8
_NAMES_PER_SIGN, _SIGN_BYTES = 500, 1 << 18
_WRITE_AND_WAIT = 7
"""The flags with which sync_file_range(2) writes all dirty pages of a file."""
_libc = ctypes.CDLL(None)


class CannotCopy(Exception):
    """The directory is not suited for a copy."""


class CopySender(Sender):
    """Sends the directory `source` to `copy`, in one round. Each round is a process of its own, which takes over
    the state of the previous one."""

    def __init__(self, source: str, copy: str, write: Callable[[bytes | memoryview], object]) -> None:
        super().__init__(source, write)
        self._large = LargeFiles(write, processes=min(len(os.sched_getaffinity(0)), MAX_PROCESSES))
        self._source, self._device = source, os.stat(source).st_dev
        self._copy_path, self._copy = copy, os.stat(copy)
        self._last_backup: LastBackup | None = None
        self._placeholders: set[int] = set()
        """The inodes of the files that have one."""
        self._placeholder_counts: dict[str, int] = {}
        """The number of placeholders in each directory."""
        self._linked: set[int] = set()
        """The inodes that have had several names."""
        self._selected: dict[str, Changes] = {}
        """What to examine in the directories that are not examined completely."""
        self._other_digests: dict[int, bytearray] = {}
        """The digests of the large files that this round has not examined."""
        self.examined_count = 0
        self.missing_bytes = 0
        """The size of the files that this round has left out."""

    def dump_state(self) -> bytes:
        state = self._before, self._large.digests, self._placeholders, self._placeholder_counts, self._linked
        return marshal.dumps(state)

    def load_state(self, dumped: bytes) -> None:
        state = marshal.loads(dumped)
        self._before, self._large.digests, self._placeholders, self._placeholder_counts, self._linked = state

    def count_placeholders(self) -> int:
        return sum(self._placeholder_counts.get(path, 0) for path in self._before)

    def send_placeholders(self, last_backup: LastBackup) -> None:
        """Send the first round, which only has directories and placeholders."""
        self._last_backup = last_backup
        self.send_changes(None, is_paused=False)

    def send_changes(self, changes: Changes, *, is_paused: bool) -> None:
        """Send a round. Unless it is the last one, each file is written to disk before it is read, which the kernel
        needs in order to record its next change. Syncing the whole disk would write the copy, too."""
        self._begin_round(is_settled=not is_paused)
        if changes is not None:
            self._add_other_names(changes)
            self._selected["."] = changes
            self._other_digests = dict(self._large.digests)
        self._send_tree()
        self._large.digests = self._other_digests | self._large.digests
        self._linked.update(self._links)

    # -- examining only some names ---------------------------------------------------------------------------

    def _add_other_names(self, changes: Changes) -> None:
        """Add the hard links of changed files. An event only tells one name of a file."""
        inodes = set(_find_linked_inodes(self._source, changes))
        if self._linked:
            inodes |= self._linked.intersection(self._list_former_inodes(".", changes))
        if not inodes:
            return
        for path in self._before:
            for name, (inode, _) in self._marks_before(path).items():
                if inode in inodes:
                    add_path(changes, (*path.split("/")[1:], name))

    def _list_former_inodes(self, path: str, changes: Changes) -> Iterator[int]:
        marks = self._marks_before(path)
        for name in marks if changes is None else changes.keys() & marks.keys():
            yield marks[name][0]
            yield from self._list_former_inodes(f"{path}/{name}", None if changes is None else changes[name])

    def _directory(self, folder: int, path: str) -> None:
        changes = self._selected.get(path)
        if changes is None or path not in self._before:
            super()._directory(folder, path)
            return
        if path == ".":
            self._now = dict(self._before)
        marks = self._marks_before(path)
        for name, below in changes.items():
            self._selected[f"{path}/{name}"] = below
            mark = self._examine_selected(folder, path, name, marks.pop(name, None))
            if mark is not None:
                marks[name] = mark
        self._record(path, marks)

    def _examine_selected(self, folder: int, path: str, name: str, before: Mark | None) -> Mark | None:
        """Examine a name, and drop the marks of the directories that are no longer there."""
        inner = f"{path}/{name}"
        if self._selected[inner] is None:
            self._drop_marks(inner)
        former = self._now.get(inner)
        mark = self._examine(folder, path, name, before)
        if former is not None and self._now[inner] is former:  # It was not entered.
            self._drop_marks(inner)
        return mark

    def _drop_marks(self, path: str) -> None:
        if path in self._now:
            for name in marshal.loads(self._now.pop(path)):
                self._drop_marks(f"{path}/{name}")

    # -- placeholders ----------------------------------------------------------------------------------------

    def _record(self, path: str, marks: dict[str, Mark]) -> None:
        super()._record(path, marks)
        self._placeholder_counts[path] = sum(inode in self._placeholders for inode, _ in marks.values())

    def _entry(self, folder: int, path: str, name: str, found: os.stat_result, before: Mark | None) -> Mark:
        if found.st_dev != self._device or os.path.samestat(found, self._copy):
            raise CannotCopy(f"{path}/{name} is another file system, or the place of the copy")
        self._count_examined()
        self._other_digests.pop(found.st_ino, None)
        if not stat.S_ISREG(found.st_mode):
            self._placeholders.discard(found.st_ino)  # The inode of a deleted file can be used again.
        elif self._last_backup and not self._last_backup.has_file(f"{self._copy_path}{path[1:]}/{name}", found):
            self.missing_bytes += found.st_blocks * 512 // max(found.st_nlink, 1)
            raise OSError(ENOENT, "it follows in the next round")
        mark = super()._entry(folder, path, name, found, before)
        if found.st_ino in self._placeholders:
            return found.st_ino, found.st_ctime_ns  # Linking it again would make restic read it.
        return mark

    def _count_examined(self) -> None:
        """Count a name. Raftyard measures progress in bytes read and written, and would take a long walk for a hang."""
        self.examined_count += 1
        if self.examined_count % _NAMES_PER_SIGN == 0:
            Path(os.devnull).write_bytes(bytes(_SIGN_BYTES))

    def _read_ahead(self, folder: int, entries: list[os.DirEntry[str]]) -> None:
        if self._last_backup is None:
            super()._read_ahead(folder, entries)

    def _send_file(self, file: int, name: str, found: os.stat_result, *, is_there: bool) -> None:
        # A file that may change again unnoticed gets a time that is slightly off, so the next backup reads it.
        stamp_ns = make_stamp(found) if self._has_settled(found) else make_stamp(found) - 1
        found = os.stat_result(found, {"st_atime_ns": stamp_ns, "st_mtime_ns": found.st_mtime_ns})
        if self._last_backup is not None:
            self._placeholders.add(found.st_ino)
            self._write(named(b"F", name) + b"e" + SIZE.pack(found.st_size) + packed_attributes(found, file))
            return
        self._placeholders.discard(found.st_ino)
        if self._is_settled:
            _libc.sync_file_range(file, ctypes.c_int64(0), ctypes.c_int64(0), _WRITE_AND_WAIT)
        super()._send_file(file, name, found, is_there=is_there)


def _find_linked_inodes(path: str, changes: Changes) -> Iterator[int]:
    """Find the files with several names among the changes at a path."""
    with suppress(OSError):  # The round itself finds out what has happened to this path.
        found = os.lstat(path)
        if stat.S_ISDIR(found.st_mode):
            for name in os.listdir(path) if changes is None else changes:
                yield from _find_linked_inodes(f"{path}/{name}", None if changes is None else changes[name])
        elif found.st_nlink > 1:
            yield found.st_ino
