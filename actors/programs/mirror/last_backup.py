"""Recognises the files that the last backup already has, from the output of `restic ls --json`.

That takes their change times and inodes, which a local copy cannot have. A backup from a copy therefore stores a stamp
of both as the access time.
"""

from __future__ import annotations

import json
import os
import re
from collections.abc import Iterator
from contextlib import suppress
from datetime import datetime
from pathlib import Path
from typing import NamedTuple

LISTING = Path("listing")


class Version(NamedTuple):
    """A file as restic tells it from others if it ignores inodes. `path` is its path in the backup."""

    path: str
    size: int
    mtime_ns: int


class LastBackup:
    """The files of the last backup. Only their hashes are kept, because there can be millions."""

    def __init__(self) -> None:
        self._hashes = set(map(hash, read_listing()))

    def has_file(self, path: str, found: os.stat_result) -> bool:
        """Check whether the backup has this version of a file at this path."""
        version = Version(path, found.st_size, found.st_mtime_ns)
        return any(hash((version, time_ns)) in self._hashes for time_ns in (make_stamp(found), found.st_ctime_ns))


def read_listing() -> Iterator[tuple[Version, int]]:
    """Yield the files of the last backup, each with its stamp, or its change time if that backup had no copy."""
    with LISTING.open(encoding="utf-8") as lines:
        time_key = "ctime"
        for node in map(json.loads, lines):
            if "copied" in (node.get("tags") or ()):  # The first line describes the snapshot.
                time_key = "atime"
            if node.get("type") == "file":
                yield Version(node["path"], node.get("size", 0), _parse_ns(node["mtime"])), _parse_ns(node[time_key])


def _parse_ns(time: str) -> int:
    fraction = re.search(r"\.(\d{1,9})", time)
    if fraction is None:
        return round(datetime.fromisoformat(time.replace("Z", "+00:00")).timestamp()) * 10**9
    return _parse_ns(time.replace(fraction[0], "")) + int(fraction[1].ljust(9, "0"))


def make_stamp(found: os.stat_result) -> int:
    """Return a time shortly before a file's change time, which depends on its inode. Times alone would not notice
    that a directory has been swapped with one that was written at the same moment."""
    return found.st_ctime_ns - 2 * (1 + found.st_ino % 2**30)


def has_hidden_changes() -> bool:
    """Check whether a file has changed since the last backup, although its size and modification time have not."""
    for version, stamp_ns in read_listing():
        with suppress(FileNotFoundError, NotADirectoryError):
            found = os.lstat(version.path)
            looks_same = (found.st_size, found.st_mtime_ns) == (version.size, version.mtime_ns)
            if looks_same and make_stamp(found) not in (stamp_ns, stamp_ns + 1):
                return True
    return False
