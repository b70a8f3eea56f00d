"""Finds the Git commit of a project, for the list of its releases."""

from __future__ import annotations

import re
import subprocess
from pathlib import Path

MAX_WAIT_S = 2.0
# Without its locks, Git writes nothing, so `sudo raftyard up` leaves no files of root in the repository.
_GIT = ("git", "--no-optional-locks", "-c", "core.fsmonitor=false")
_STATUS = ("status", "--porcelain=v2", "--branch", "--no-ahead-behind", "--untracked-files=no", ".")
_HEAD = re.compile(rb"^# branch\.oid ([0-9a-f]{40,64})$", re.MULTILINE)


def find_commit(folder: Path) -> str:
    """Return the commit that is checked out, with `-dirty` if tracked files in the folder differ from it. Empty if Git
    cannot tell. Needs Git 2.17."""
    folder = folder.resolve()
    try:
        if not any((parent / ".git").exists() for parent in (folder, *folder.parents)):
            return ""
        status = subprocess.run(
            [*_GIT, *_STATUS], cwd=folder, capture_output=True, timeout=MAX_WAIT_S, check=True
        ).stdout
    except (OSError, subprocess.SubprocessError):
        return ""
    head = _HEAD.search(status)
    if head is None:
        return ""
    is_dirty = any(not line.startswith(b"#") for line in status.splitlines())
    return head[1].decode() + ("-dirty" if is_dirty else "")
