"""Decides which owner and mode a file or directory gets in containers when it is not mounted in place."""

import os
import stat
from collections.abc import Iterable, Mapping
from pathlib import Path
from typing import Any, NamedTuple

from ..portable.machine import IS_WINDOWS


class Ownership(NamedTuple):
    """The owner and the mode of a file. The fields are named after the keys in Compose files."""

    uid: int
    gid: int
    mode: int


def read_ownership(path: Path) -> Ownership:
    """Read the owner and the mode of a file. Raises OSError."""
    status = path.stat()
    if IS_WINDOWS:  # It has no such modes, so everybody may use the file, as with Docker Desktop.
        return Ownership(0, 0, 0o777 if stat.S_ISDIR(status.st_mode) else 0o755)
    return Ownership(status.st_uid, status.st_gid, stat.S_IMODE(status.st_mode))


def ownership_of_file(
    local: Ownership, project: Path, running: Mapping[str, Any] | None, *, is_writable: bool
) -> Ownership:
    """Choose the owner and the mode with which a file is sent. The local ones are kept, unless they only reflect who
    has checked out the project: deploying from any other checkout would then replace the replicas. `running` is the
    file that the service runs with now."""
    if local.uid != project.stat().st_uid:
        return local
    public = Ownership(0, 0, 0o555 if local.mode & stat.S_IXUSR else 0o444)
    sent = running and Ownership(running.get("uid", 0), running.get("gid", 0), running.get("mode", 0o444))
    if sent == public:
        return public  # Earlier versions sent all files like this, and the service may depend on it.
    if local.mode & stat.S_IROTH and not is_writable:
        return public._replace(mode=public.mode | local.mode & stat.S_IWUSR)
    return local


def ownership_of_volume(directory: Path, project: Path, users: Iterable[str]) -> Ownership | None:
    """Return the owner and the mode of an empty directory that was prepared for containers with these `users`. Returns
    None for any other directory, whose volume gets its owner and mode from the image."""
    if os.name != "posix" or not directory.is_dir():
        return None
    local = read_ownership(directory)
    ids = {part for user in users for part in user.split(":")}
    is_prepared = local[:2] != read_ownership(project)[:2] or local.mode & stat.S_IWOTH
    return local if is_prepared or ids & {str(local.uid), str(local.gid)} else None
