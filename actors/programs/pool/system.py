"""Runs the programs of this machine, and makes changes durable."""

import ctypes
import fcntl
import os
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

MIB = 1 << 20
_SUBVOLUME_INODE = 256
_LIBC = ctypes.CDLL(None, use_errno=True)


class Refused(Exception):
    """A request cannot be carried out. The message is for users."""


def run(*words: str | Path) -> str:
    """Run a program, and return its output. Raises Refused."""
    ended = subprocess.run(words, capture_output=True, check=False)
    if ended.returncode:
        raise failure_of(str(words[0]), ended.stderr)
    return os.fsdecode(ended.stdout)


def failure_of(program: str, errors: bytes) -> Refused:
    return Refused(f"{program} failed: {' '.join(errors.decode(errors='replace').split())[:400] or 'it was ended'}")


@contextmanager
def opened(path: Path, flags: int = os.O_RDONLY) -> Iterator[int]:
    descriptor = os.open(path, flags, 0o600)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def read_ioctl(descriptor: int, request: int, size: int) -> bytes:
    return fcntl.ioctl(descriptor, request, bytes(size))


def sync_file(path: Path) -> None:
    """Write a file, or the entries of a directory, to the disk."""
    with opened(path) as descriptor:
        os.fsync(descriptor)


def sync_file_system(path: Path) -> None:
    with opened(path) as descriptor:
        if _LIBC.syncfs(descriptor):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(path))


def write_file(path: Path, text: str) -> None:
    """Replace a file, so that a power cut leaves either the old or the new content."""
    new = path.with_name(f"{path.name}.new")
    new.write_text(text, encoding="utf-8")
    sync_file(new)
    new.rename(path)
    sync_file(path.parent)


def list_names(folder: Path) -> list[str]:
    """List a directory in order. A missing one is empty."""
    try:
        return sorted(os.listdir(folder))
    except FileNotFoundError:
        return []


def delete_folder(folder: Path) -> None:
    """Delete a directory of any depth, if it exists."""
    if folder.exists():
        run("rm", "-rf", "--one-file-system", folder)


def delete_with_subvolumes(folder: Path) -> None:
    """Delete a directory of a pool, whose entries may be subvolumes."""
    for name in list_names(folder):
        if (folder / name).lstat().st_ino == _SUBVOLUME_INODE:
            delete_subvolume(folder / name)
    try:
        folder.rmdir()
    except OSError:
        delete_folder(folder)


def delete_subvolume(path: Path) -> None:
    try:
        run("btrfs", "subvolume", "delete", path)
    except Refused:
        delete_folder(path)  # An application has created subvolumes in it.
