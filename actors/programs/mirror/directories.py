"""Further operations on a host's directories, for which Raftyard's own user may lack the rights.

python -m mirror.directories fingerprint ROOT PATH     ROOT is where the file system of the host is mounted
python -m mirror.directories resolve ROOT PATHS        PATHS is a list in JSON
python -m mirror.directories discard DIRECTORY JOURNAL
"""

from __future__ import annotations

import json
import os
import stat
import sys
from hashlib import sha256

from .journal import LOST_AND_FOUND, Journal

_SMALL = 1 << 20
_MOST_ENTRIES = 1_000


def fingerprint(path: str) -> str:
    """Return a fingerprint of the data at this path, which is empty if there is none. Two hosts get the same text only
    if they see the same directory of a network drive, or have equal small files. Raises OSError if it cannot be
    read."""
    try:
        found = os.stat(path)
    except (FileNotFoundError, NotADirectoryError):
        return ""
    if stat.S_ISDIR(found.st_mode):
        names = sorted(name for name in os.listdir(path) if name != LOST_AND_FOUND)[:_MOST_ENTRIES]
        marks = [_mark(found), *[_mark_of(os.path.join(path, name)) for name in names]]
        content = repr(marks).encode() if names else b""
    elif not stat.S_ISREG(found.st_mode):
        content = b"a socket, pipe or device"
    elif found.st_size > _SMALL:
        content = repr(_mark(found)).encode()
    else:
        with open(path, "rb") as file:
            content = b"a file: " + file.read()
    return sha256(content).hexdigest()[:16] if content else ""


def _mark(found: os.stat_result) -> tuple[int, int]:
    """Return a file's inode and change time, which no program can give to a copy."""
    return found.st_ino, found.st_ctime_ns


def _mark_of(path: str) -> tuple[int, int] | None:
    try:
        return _mark(os.lstat(path))
    except FileNotFoundError:
        return None


def main(action: str, folder: str, argument: str) -> None:
    """Carry out an action, and exit with a message if it fails."""
    try:
        if action == "fingerprint":
            os.chroot(folder)  # So that links lead where they do on the host.
            sys.stdout.write(fingerprint(argument))
        elif action == "resolve":
            os.chroot(folder)
            json.dump({path: os.path.realpath(path) for path in json.loads(argument)}, sys.stdout)
        else:
            Journal(argument, os.open(folder, os.O_RDONLY | os.O_DIRECTORY), waits=False).undo()
    except BlockingIOError:
        sys.exit("the copy is still being written")
    except OSError as error:
        sys.exit(str(error))


if __name__ == "__main__":
    main(*sys.argv[1:])
