"""Tells the directory in which somebody runs `raftyard serve` from a project that also has `.env` and `data`."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path

from raftyard.server.setting_values import SettingError, read_variables

_OWN_FILES = ("0/home.json", "0@home", ".runtimes/id")
"""Many programs keep a `lock` in their data directory, but none has one of these beside it."""


def is_server_folder(folder: Path, environ: Mapping[str, str]) -> bool:
    """Check whether a server that is started in this directory finds its data."""
    data = folder / (environ.get("DATA_DIR") or read_dotenv(folder).get("DATA_DIR") or "data")
    # Unlike Path, os.path does not raise for a directory that only a container's user may enter.
    return os.path.isfile(data / "lock") and any(os.path.isfile(data / name) for name in _OWN_FILES)


def read_dotenv(folder: Path) -> dict[str, str]:
    """Return the variables in the `.env` of a directory, or none if it cannot be read."""
    try:
        return read_variables(folder / ".env")
    except (SettingError, OSError):
        return {}
