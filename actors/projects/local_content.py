"""What is at a path beside a Compose file: nothing, files that can be sent with a stack, or data."""

import os
import re
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, NamedTuple

from .owners import Ownership, read_ownership
from .secrets import MAX_BYTES

MAX_FILES = 100
"""The maximum number of files that are sent for one directory. Their total size is limited to MAX_BYTES."""
_PLACEHOLDERS = (".gitkeep", ".keep", ".gitignore", ".DS_Store", "lost+found")
"""A directory that contains only these names still counts as empty."""
_WRITTEN = re.compile(r".*\.(db|sqlite3?|log|rdb|aof|wal|pid|lock|dat)|acme\.json", re.IGNORECASE)
_PRIVATE = re.compile(r".*\.(env|key|p12|pfx|jks|htpasswd)|\.env\..*|htpasswd", re.IGNORECASE)


class LocalFile(NamedTuple):
    """A file to send with a stack.

    `path` is relative to the mounted directory, and empty for a file that is mounted itself."""

    path: str
    name: str
    content: bytes
    ownership: Ownership

    @property
    def is_data(self) -> bool:
        """Whether the file is of a kind that programs write."""
        return has_data_name(self.name) or self.content.startswith(b"SQLite format 3\0")

    @property
    def is_secret(self) -> bool:
        return bool(_PRIVATE.fullmatch(self.name)) or b"PRIVATE KEY-----" in self.content


class LocalContent(NamedTuple):
    """What was found at a path.

    `obstacle` says why a file or directory cannot be sent, as a predicate: `has more than 100 files`."""

    kind: Literal["missing", "empty", "file", "directory", "special"]
    files: tuple[LocalFile, ...] = ()
    obstacle: str = ""


class _Obstacle(Exception):
    """Why a file or directory cannot be sent, see LocalContent."""


def has_data_name(name: str) -> bool:
    """Check whether files with this name are usually written by programs."""
    return bool(_WRITTEN.fullmatch(name))


def local_content(path: Path, mounted_over: tuple[Path, ...] = ()) -> LocalContent:
    """Read what is at this path, without the paths below it that other mounts hide."""
    if not os.path.lexists(path) and _can_search(path.parent):
        return LocalContent("missing")
    kind: Literal["file", "directory"] = "file" if os.path.isfile(path) else "directory"
    try:
        if kind == "file":
            return LocalContent(kind, (_read(path, "", MAX_BYTES),))
        if not stat.S_ISDIR(path.stat().st_mode):
            return LocalContent("special")
        files: list[LocalFile] = []
        for file in _files_in(path, path.resolve(), mounted_over):
            if len(files) == MAX_FILES:
                raise _Obstacle(f"has more than {MAX_FILES} files")
            room = MAX_BYTES - sum(len(sent.content) for sent in files)
            files.append(_read(file, file.relative_to(path).as_posix(), room))
    except _Obstacle as obstacle:
        return LocalContent(kind, obstacle=str(obstacle))
    except OSError as error:
        return LocalContent(kind, obstacle=f"cannot be read ({error.strerror}: {error.filename})")
    return LocalContent(kind, tuple(files)) if files else LocalContent("empty")


def _can_search(folder: Path) -> bool:
    """Check whether this folder can be searched, so that what is not found below it is really missing."""
    return os.access(folder, os.X_OK) if os.path.lexists(folder) else _can_search(folder.parent)


def _files_in(folder: Path, root: Path, skipped: tuple[Path, ...]) -> Iterator[Path]:
    for path in sorted(folder.iterdir()):
        if path.name in _PLACEHOLDERS or path in skipped:
            continue
        # In a container, such a link would not lead to the file of this machine either.
        if path.is_symlink() and not (os.path.isfile(path) and path.resolve().is_relative_to(root)):
            raise _Obstacle(f"contains the link {path.name}, which does not point to one of its files")
        if path.is_dir():
            yield from _files_in(path, root, skipped)
        elif path.is_file():
            yield path
        else:
            raise _Obstacle(f"contains the special file {path.name}")


def _read(file: Path, path: str, most_bytes: int) -> LocalFile:
    with file.open("rb") as opened:
        content = opened.read(most_bytes + 1)
    if len(content) > most_bytes:
        raise _Obstacle(f"has more than {MAX_BYTES:,} bytes")
    return LocalFile(path, file.name, content, read_ownership(file))
