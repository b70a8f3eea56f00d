"""Creates and replaces files so that a crash or a power cut leaves either the old content or the new one."""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import mkstemp
from typing import BinaryIO

from ..portable.files import move_file, set_file_mode, sync_file, sync_folder
from .disk_space import is_disk_full
from .reserve import release_reserve

PRIVATE, PUBLIC = 0o600, 0o644
"""The modes of files that only their owner can read, and that everyone can."""
UNFINISHED = ".*.new"
"""The pattern of the files that `replacing` leaves behind if this program is killed."""
_MAX_ATTEMPTS = 4
"""How often a write is attempted on a full disk, because an application may take the released space first."""


def replace_file(file: Path, data: bytes, *, mode: int = PRIVATE, owner: tuple[int, int] | None = None) -> None:
    """Replace the content of a file atomically; see `replacing`. If the disk of a data directory is full, a part of the
    reserve is released for the write. Raises OSError."""
    for attempts_left in reversed(range(_MAX_ATTEMPTS)):
        try:
            with replacing(file, mode=mode, owner=owner) as new:
                new.write(data)
            return
        except OSError as error:
            if not (attempts_left and is_disk_full(error) and release_reserve(file.parent, len(data))):
                raise


@contextmanager
def replacing(file: Path, *, mode: int = PRIVATE, owner: tuple[int, int] | None = None) -> Iterator[BinaryIO]:
    """Provide an empty file, which takes the place of `file` once the block has ended and the content is on the disk.
    Until then, no other user can read it. `owner` is a user and a group. Raises OSError."""
    # A unique name, because there may be other writers, and the folder may contain a user's files.
    descriptor, temporary = mkstemp(dir=file.parent, prefix=f".{file.name[:40]}.", suffix=".new")
    try:
        with open(descriptor, "wb") as new:
            yield new
            new.flush()
            if owner is not None:
                os.fchown(descriptor, *owner)
            if mode != PRIVATE:  # Some file systems for backups, such as FAT, refuse every change.
                set_file_mode(descriptor, mode)
            sync_file(descriptor)
        move_file(temporary, file)
    except BaseException:
        with suppress(OSError):
            os.unlink(temporary)
        raise
    sync_folder(file.parent)


def make_folder(folder: Path, mode: int = 0o777) -> None:
    """Create a folder with its parents, unless it exists. A file is only as durable as the folders above it. Raises
    OSError."""
    if not folder.is_dir():
        make_folder(folder.parent)
        folder.mkdir(mode, exist_ok=True)
        sync_folder(folder.parent)
