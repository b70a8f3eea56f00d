"""Extracts the files that a replica sends, and ensures that they cannot affect anything outside their destination."""

from __future__ import annotations

import os
import shutil
import tarfile
from pathlib import Path


def extract(archive: tarfile.TarFile, member: tarfile.TarInfo, into: Path) -> str:
    """Extract a member of an archive into a directory. Devices and links that point outside it are skipped. Returns the
    reason for skipping the member, or an empty string. Raises TarError if it would be written outside the directory."""
    if not hasattr(tarfile, "data_filter"):
        return extract_without_filter(archive, member, into)
    try:
        archive.extract(member, into, filter="data")
    except (tarfile.AbsoluteLinkError, tarfile.LinkOutsideDestinationError, tarfile.SpecialFileError) as error:
        return str(error)
    return ""


def extract_without_filter(archive: tarfile.TarFile, member: tarfile.TarInfo, into: Path) -> str:
    """Extract a member safely without tarfile's `data` filter, which Python lacks before 3.11.4, as on Debian 12.
    Nothing is written through a symbolic link."""
    root = into.resolve()
    path = _inside(root, member.name)
    if member.isdir():
        path.mkdir(parents=True, exist_ok=True)
        return ""
    if not (member.isfile() or member.issym() or member.islnk()):
        return f"{member.name!r} is a special file"
    if member.issym():
        target = Path(os.path.realpath(path.parent / member.linkname))
        if os.path.isabs(member.linkname) or not target.is_relative_to(root):
            return f"{member.name!r} is a link to {member.linkname!r}, which is outside the destination"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    if member.issym():
        path.symlink_to(member.linkname)
    elif member.islnk():
        os.link(_inside(root, member.linkname), path, follow_symlinks=False)
    else:
        content = archive.extractfile(member)
        assert content is not None
        with path.open("xb") as file:
            shutil.copyfileobj(content, file)
        path.chmod(member.mode & 0o755 | 0o600)
        os.utime(path, (member.mtime, member.mtime))
    return ""


def _inside(root: Path, name: str) -> Path:
    """Return the path of a member below `root`. Raises ExtractError if it is outside `root`, or if one of its parent
    directories is a symbolic link."""
    path = Path(os.path.normpath(root / name.lstrip("/")))
    if not path.is_relative_to(root) or any((root / parent).is_symlink() for parent in path.relative_to(root).parents):
        raise tarfile.ExtractError(f"{name!r} is outside the destination, or behind a symbolic link")
    return path
