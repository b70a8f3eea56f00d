"""Makes a directory equal to the sender's.

Names are only used within open directories, so that no link leads out of this one.
"""

from __future__ import annotations

import ctypes
import os
import stat
from collections.abc import Callable, Mapping
from fcntl import LOCK_EX, flock

from .journal import Journal, remove
from .records import LENGTH, NAME, PART, SIZE, Attributes, read_attributes

_MIB = 1 << 20
_ZEROS = bytes(_MIB)
_SPARE = 256 * _MIB
"""The disk space that a copy leaves free, because services keep writing in the meantime."""
_NEW = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW
_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW
_LABEL = "security.selinux"
"""The system sets this attribute by itself."""


class NoRoom(Exception):
    """The disk is too full for the copy."""


class Receiver:
    """Reads the records for the directory `root`. `read` returns exactly as many bytes as it is asked for.

    journal: the journal's file, if the directory belongs to the user. Otherwise, it was created for this copy. users,
    groups: the IDs that differ on this host, by the sender's IDs.
    """

    def __init__(
        self,
        root: str,
        read: Callable[[int], bytes],
        journal: str = "",
        users: Mapping[int, int] | None = None,
        groups: Mapping[int, int] | None = None,
    ) -> None:
        self._read = read
        self._users, self._groups = users or {}, groups or {}
        self._may_give_away = os.geteuid() == 0
        self._root = self._folder = os.open(root, os.O_RDONLY | os.O_DIRECTORY)
        self._journal = Journal(journal, self._root) if journal else None
        self._outer: list[int] = []
        self._handlers: dict[bytes, Callable[[], None]] = {
            b"#": self._check_room,
            b">": self._enter,
            b"<": self._leave,
            b"x": lambda: self._remove(self._name()),
            b"f": self._file,
            b"=": self._link,
            b"s": self._symbolic_link,
            b"n": self._special,
            b"F": lambda: self._parts(self._create(self._name())),
            b"P": lambda: self._parts(self._open(self._name(), os.O_WRONLY | os.O_NOFOLLOW)),
        }

    def clear(self) -> None:
        """Remove what an interrupted copy has left. The receiver of that copy may still be writing what it has
        received."""
        if self._journal is not None:
            self._journal.undo()
            self._journal.check()
            return
        flock(self._root, LOCK_EX)
        for name in os.listdir(self._root):
            self._remove(name)

    def receive(self) -> None:
        """Receive one round. Everything is on disk afterwards."""
        self.write_round()
        if self._journal is not None:
            self._journal.check()  # Otherwise, the sender may be reading this very directory.
        if ctypes.CDLL(None, use_errno=True).syncfs(self._root):
            raise OSError(ctypes.get_errno(), "the data cannot be written to disk")

    def write_round(self) -> None:
        """Receive one round, without waiting for the disk."""
        while (letter := self._read(1)) != b".":
            self._handlers[letter]()

    def _check_room(self) -> None:
        [size] = SIZE.unpack(self._read(SIZE.size))
        disk = os.fstatvfs(self._root)
        free = disk.f_bavail * disk.f_frsize
        if size + _SPARE > free:
            raise NoRoom(f"the copy needs {(size + _SPARE) // _MIB} MiB, and its disk has {free // _MIB} MiB free")

    def _name(self) -> str:
        name = os.fsdecode(self._read(*NAME.unpack(self._read(NAME.size))))
        if "/" in name or name in ("", ".", ".."):
            raise ValueError(f"{name!r} is not the name of a file")
        if self._journal is not None and not self._outer:
            self._journal.add(name)
        return name

    def _attributes(self) -> Attributes:
        """Read the next attributes. Only root can give files to others; an owner of -1 leaves the file with this
        program's user."""
        found = read_attributes(self._read)
        if not self._may_give_away:
            return found._replace(uid=-1, gid=-1)
        return found._replace(uid=self._users.get(found.uid, found.uid), gid=self._groups.get(found.gid, found.gid))

    def _remove(self, name: str) -> None:
        remove(name, self._folder)

    def _open(self, name: str, flags: int) -> int:
        return os.open(name, flags, 0o600, dir_fd=self._folder)

    def _create(self, name: str) -> int:
        try:
            return self._open(name, _NEW)
        except FileExistsError:
            self._remove(name)
            return self._open(name, _NEW)

    # -- directories -----------------------------------------------------------------------------------------

    def _enter(self) -> None:
        name = self._name()
        try:
            os.mkdir(name, 0o700, dir_fd=self._folder)
        except FileExistsError:
            if not stat.S_ISDIR(os.lstat(name, dir_fd=self._folder).st_mode):
                self._remove(name)
                os.mkdir(name, 0o700, dir_fd=self._folder)
        inner = self._open(name, _FOLDER)
        self._outer.append(self._folder)
        self._folder = inner

    def _leave(self) -> None:
        """Leave a directory, and set its attributes. They come last, because any change inside it updates its time."""
        _set(self._folder, self._attributes())
        if self._outer:
            os.close(self._folder)
            self._folder = self._outer.pop()

    # -- files -----------------------------------------------------------------------------------------------

    def _file(self) -> None:
        file = self._create(self._name())
        try:
            attributes = self._attributes()
            _write(file, self._read(*LENGTH.unpack(self._read(LENGTH.size))), 0)
            _set(file, attributes)
        finally:
            os.close(file)

    def _parts(self, file: int) -> None:
        try:
            while (letter := self._read(1)) != b"e":
                offset, length = PART.unpack(self._read(PART.size))
                _write(file, self._read(length) if letter == b"p" else _ZEROS[:length], offset)
            os.ftruncate(file, *SIZE.unpack(self._read(SIZE.size)))
            _set(file, self._attributes())
        finally:
            os.close(file)

    def _link(self) -> None:
        name = self._name()
        *folders, first = os.fsdecode(self._read(*NAME.unpack(self._read(NAME.size)))).split("/")
        place = os.dup(self._root)
        try:
            for folder in folders:
                inner = os.open(folder, _FOLDER, dir_fd=place)
                os.close(place)
                place = inner
            self._remove(name)
            os.link(first, name, src_dir_fd=place, dst_dir_fd=self._folder, follow_symlinks=False)
        finally:
            os.close(place)

    def _symbolic_link(self) -> None:
        name = self._name()
        attributes = self._attributes()
        self._remove(name)
        os.symlink(self._read(*NAME.unpack(self._read(NAME.size))), os.fsencode(name), dir_fd=self._folder)
        self._set_by_name(name, attributes)

    def _special(self) -> None:
        name = self._name()
        attributes = self._attributes()
        self._remove(name)
        os.mknod(name, attributes.mode, *SIZE.unpack(self._read(SIZE.size)), dir_fd=self._folder)
        self._set_by_name(name, attributes)

    def _set_by_name(self, name: str, attributes: Attributes) -> None:
        os.chown(name, attributes.uid, attributes.gid, dir_fd=self._folder, follow_symlinks=False)
        if not stat.S_ISLNK(attributes.mode):
            os.chmod(name, stat.S_IMODE(attributes.mode), dir_fd=self._folder)
        for attribute, value in attributes.extended:
            os.setxattr(f"/proc/self/fd/{self._folder}/{name}", attribute, value, follow_symlinks=False)
        times = attributes.atime_ns, attributes.mtime_ns
        os.utime(name, ns=times, dir_fd=self._folder, follow_symlinks=False)


def _write(file: int, data: bytes, offset: int) -> None:
    while data:
        written = os.pwrite(file, data, offset)
        data, offset = data[written:], offset + written


def _set(file: int, attributes: Attributes) -> None:
    """Set the attributes of a file, which may have inherited others from its directory."""
    wanted = attributes.extended
    for name in os.listxattr(file):
        if name != _LABEL and not any(name == other for other, _ in wanted):
            os.removexattr(file, name)
    os.fchown(file, attributes.uid, attributes.gid)
    os.fchmod(file, stat.S_IMODE(attributes.mode))
    for name, value in wanted:
        os.setxattr(file, name, value)
    os.utime(file, ns=(attributes.atime_ns, attributes.mtime_ns))
