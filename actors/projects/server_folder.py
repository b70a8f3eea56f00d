"""Distinguishes the directory in which somebody runs `raftyard serve` from a project that also has `.env` and
`data`."""

import io
import os
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

lazy import dotenv

from ..storage.text_files import read_text

_OWN_FILES = ("0/home.json", "0@home", ".runtimes/id")
"""Files that identify a server's data directory. Many programs keep a `lock` in their data directory, but no other has
one of these files beside it."""


def is_server_folder(folder: Path, environ: Mapping[str, str]) -> bool:
    """Check whether a server that is started in this directory finds its data."""
    data = folder / (environ.get("DATA_DIR") or _read_data_dir(folder) or "data")
    # Unlike Path, os.path does not raise for a directory that only a container's user may enter.
    return os.path.isfile(data / "lock") and any(os.path.isfile(data / name) for name in _OWN_FILES)


def _read_data_dir(folder: Path) -> str:
    """Read DATA_DIR from `.env`. The file is only parsed if it has that name in it, because the parser warns of lines
    that Compose accepts."""
    with suppress(OSError, ValueError):
        if (folder / ".env").is_file() and "DATA_DIR" in (text := read_text(folder / ".env")):
            return dotenv.dotenv_values(stream=io.StringIO(text), interpolate=False).get("DATA_DIR") or ""
    return ""
