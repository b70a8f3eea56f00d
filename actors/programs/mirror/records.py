"""What the sender tells the receiver about a directory: a sequence of records, each a letter and its fields.

#  how many bytes all files have, before everything else
>  enter a directory, which is created if necessary     <  leave it, and set its attributes
x  remove a name
f  a file with its content                              =  another name of a file that exists already
s  a symbolic link                                      n  a pipe, socket or device
F  a large file, which begins empty                     P  one that exists already
   both are followed by parts of their content (p) and parts without data (z), and end with their size (e)
.  the end of a round
"""

from __future__ import annotations

import os
from collections.abc import Callable
from errno import ENODATA, ENOTSUP
from struct import Struct
from typing import NamedTuple

NAME = Struct("<H")
LENGTH = Struct("<I")
PART = Struct("<QQ")
"""Offset and length."""
SIZE = Struct("<Q")
_ATTRIBUTES = Struct("<IIIqqH")
_EXTENDED = Struct("<HI")
_OF_THIS_MACHINE = ("security.selinux", "security.ima", "security.evm")


class Attributes(NamedTuple):
    """The attributes of a file or directory. Access control lists are among the extended attributes."""

    mode: int
    uid: int
    gid: int
    atime_ns: int
    mtime_ns: int
    extended: tuple[tuple[str, bytes], ...]


def named(letter: bytes, name: str) -> bytes:
    """Encode the beginning of a record about a name."""
    text = os.fsencode(name)
    return letter + NAME.pack(len(text)) + text


def packed_attributes(found: os.stat_result, at: int | str) -> bytes:
    """Encode the attributes of an open file, or of whatever is at a path."""
    extended = _extended(at)
    fixed = _ATTRIBUTES.pack(
        found.st_mode, found.st_uid, found.st_gid, found.st_atime_ns, found.st_mtime_ns, len(extended)
    )
    return fixed + b"".join([_EXTENDED.pack(len(name), len(value)) + name + value for name, value in extended])


def _extended(at: int | str) -> list[tuple[bytes, bytes]]:
    follows = isinstance(at, int)
    try:
        names = os.listxattr(at, follow_symlinks=follows)
        if not names:
            return []
        return [
            (os.fsencode(name), os.getxattr(at, name, follow_symlinks=follows))
            for name in names
            if name not in _OF_THIS_MACHINE
        ]
    except OSError as error:
        if error.errno == ENODATA:  # An attribute has just been removed.
            return _extended(at)
        if error.errno != ENOTSUP:
            raise
        return []


def read_attributes(read: Callable[[int], bytes]) -> Attributes:
    """Decode what `packed_attributes` has encoded. `read` returns exactly as many bytes as it is asked for."""
    mode, uid, gid, atime_ns, mtime_ns, count = _ATTRIBUTES.unpack(read(_ATTRIBUTES.size))
    extended = []
    for _ in range(count):
        name, value = _EXTENDED.unpack(read(_EXTENDED.size))
        extended.append((os.fsdecode(read(name)), read(value)))
    return Attributes(mode, uid, gid, atime_ns, mtime_ns, tuple(extended))
