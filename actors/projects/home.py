"""Decides what `~` and `$HOME` mean in Compose files. People run Compose as themselves, but Raftyard with sudo."""

import os
from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
lazy from pwd import getpwnam  # Windows lacks it.

from ..portable.machine import user_id


def find_sudo_home() -> str:
    """Return the home directory of the user who has become root with sudo, if anybody has."""
    if not os.environ.get("SUDO_USER") or user_id() != 0:
        return ""
    with suppress(KeyError):
        return getpwnam(os.environ["SUDO_USER"]).pw_dir
    return ""


def home_variables(home: str, project_files: Iterable[Path]) -> dict[str, str]:
    """Return the environment variables that make Compose use this home directory. Docker's configuration directory
    stays the same, because it holds the logins and plugins, and because in the user's directory, root would leave files
    that the user cannot change."""
    if any(b"DOCKER_CONFIG" in _read(file) for file in project_files):
        return {"HOME": home}  # Some projects use this name for their own directories.
    return {"HOME": home, "DOCKER_CONFIG": os.environ.get("DOCKER_CONFIG") or os.path.expanduser("~/.docker")}


def expand_home(path: str, environ: Mapping[str, str]) -> Path:
    """Replace `~` at the start of a path."""
    if path.partition("/")[0] == "~" and environ.get("HOME"):
        return Path(environ["HOME"] + path[1:])
    return Path(path).expanduser()


def _read(file: Path) -> bytes:
    try:
        return file.read_bytes() if file.is_file() else b""
    except OSError:
        return b""  # Compose reports it.
