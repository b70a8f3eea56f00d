"""Finds the settings that were edited after the containers that mount them had started.

The time of a file only shows that it may have changed, because a checkout or a template rewrites files as they were. So
each mount also gets a digest, which the caller remembers for as long as the mount is known to be unchanged.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from raftyard.actors.projects.binds import Bind
from raftyard.actors.projects.local_content import has_data_name

from .mounted_settings import MAX_FILES, SETTINGS_ENDINGS

MAX_BYTES = 1 << 20
"""A larger file or directory counts as data."""
_SETTINGS_PLACES = ("/etc/", "/usr/local/etc/")
_SETTINGS_FOLDERS = ("conf", "conf.d", "config", "settings")
_FIRST_START = "/docker-entrypoint-initdb.d"
"""Databases only read this directory while they have no data, so a restart would change nothing."""
_LEFTOVERS = ("~", ".swp", ".swx", ".DS_Store", ".git")


class MountState(NamedTuple):
    """What a mount contains now, compared with the start of a container."""

    digest: str
    """Covers the contents and the time of that start."""
    newer: list[Path]
    """The files that were written since then. If files were only removed, their directory."""


def select_settings(binds: Sequence[Bind], folder: Path) -> list[Bind]:
    """Select the project's read-only mounts, except for its root and for what a service writes."""
    below_root = [bind for bind in binds if not folder.is_relative_to(bind.source)]
    written = {bind.source for bind in below_root if not bind.read_only}
    read = [bind for bind in below_root if bind.source not in written]
    return [bind for bind in read if not bind.target.startswith(_FIRST_START)]


def inspect_mount(bind: Bind, started_s: float) -> MountState | None:
    """Compare a mount with the start of a container. None if it has code or data, or cannot be read."""
    with suppress(OSError):
        source = Path(bind.source)
        paths = _list_small_tree(source)
        files = [path for path in paths if path.is_file()]
        if not _are_settings(bind, files):
            return None
        digest = sha256(f"{bind.service} {bind.target} {started_s}".encode(errors="replace"))
        for file in files:
            digest.update(os.fsencode(file) + sha256(file.read_bytes()).digest())
        # Unlike the time of modification, this one is new in a copy that preserves times.
        newer = [path for path in paths if max(path.stat().st_ctime, path.lstat().st_ctime) > started_s]
        return MountState(digest.hexdigest(), [path for path in newer if path in files] or newer[:1])
    return None


def _list_small_tree(root: Path) -> list[Path]:
    """List a path with all files and directories below it, or nothing if there are too many. Raises OSError."""
    paths = [root]
    for path in paths:
        for entry in _list_entries(path):
            paths.append(entry)
            if len(paths) > MAX_FILES + 1:
                return []
    return sorted(paths)


def _list_entries(path: Path) -> Iterator[Path]:
    if path.is_dir():
        with os.scandir(path) as entries:
            # A link may only have a target in the container.
            yield from (
                Path(entry) for entry in entries if not entry.name.endswith(_LEFTOVERS) and os.path.exists(entry)
            )


def _are_settings(bind: Bind, files: Sequence[Path]) -> bool:
    """Decide by their size, their names and their place whether the files of a mount are settings."""
    if not files or sum(file.stat().st_size for file in files) > MAX_BYTES:
        return False
    if any(has_data_name(file.name) for file in files):
        return False
    if files == [Path(bind.source)] or bind.target.startswith(_SETTINGS_PLACES):
        return True
    if Path(bind.source).name in _SETTINGS_FOLDERS or Path(bind.target).name in _SETTINGS_FOLDERS:
        return True
    return 2 * sum(file.name.endswith(SETTINGS_ENDINGS) for file in files) > len(files)
