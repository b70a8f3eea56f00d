"""Finds the Git commit of a project, for the list of its releases, and compares it with other commits."""

import re
import subprocess
from pathlib import Path

MAX_WAIT_S = 2.0
# Without its locks, Git writes nothing, so `sudo raftyard up` leaves no files of root in the repository.
_GIT = ("git", "--no-optional-locks", "-c", "core.fsmonitor=false")
_STATUS = ("status", "--porcelain=v2", "--branch", "--no-ahead-behind", "--untracked-files=no", ".")
_DIRTY = "-dirty"
_ID = re.compile(r"[0-9a-f]{4,64}")
_PARENT = re.compile(rb"^parent ([0-9a-f]{40,64})$", re.MULTILINE)
_HEAD = re.compile(rb"^# branch\.oid ([0-9a-f]{40,64})$", re.MULTILINE)


def find_commit(folder: Path) -> str:
    """Return the commit that is checked out, with `-dirty` if tracked files in the folder differ from it. Empty if Git
    cannot tell. Needs Git 2.17."""
    folder = folder.resolve()
    try:
        if not any((parent / ".git").exists() for parent in (folder, *folder.parents)):
            return ""
        status = _run_git(folder, *_STATUS)
    except OSError, subprocess.SubprocessError:
        return ""
    head = _HEAD.search(status)
    if head is None:
        return ""
    is_dirty = any(not line.startswith(b"#") for line in status.splitlines())
    return head[1].decode() + (_DIRTY if is_dirty else "")


def is_descendant(folder: Path, commit: str, *, of: str) -> bool:
    """Check whether Git shows that a commit comes after another one. Either may be empty, or end with `-dirty`."""
    later, earlier = commit.removesuffix(_DIRTY), of.removesuffix(_DIRTY)
    if not (_ID.fullmatch(later) and _ID.fullmatch(earlier)) or later.startswith(earlier):
        return False
    try:
        # A shallow clone, as in most CI jobs, lacks the history, but its commit still names its parents.
        headers = _run_git(folder, "cat-file", "commit", later).partition(b"\n\n")[0]
        if earlier.encode() not in _PARENT.findall(headers):
            _run_git(folder, "merge-base", "--is-ancestor", earlier, later)
    except OSError, subprocess.SubprocessError:
        return False
    return True


def _run_git(folder: Path, *words: str) -> bytes:
    """Return the output of a Git command. Raises OSError, and SubprocessError if it fails."""
    return subprocess.run([*_GIT, *words], cwd=folder, capture_output=True, timeout=MAX_WAIT_S, check=True).stdout
