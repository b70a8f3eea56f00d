"""What containers and processes have in common when they copy directories of their host.

The directories belong to the user. Data is only copied into a directory that is missing or empty, and nothing is ever
deleted except what an incomplete copy has written (`programs/mirror/journal.py`).
"""

import os
import stat
from hashlib import sha256
from pathlib import Path

from .interface import DirectoryState, EngineRefused


class CopyJournals:
    """The journals of copies into directories, as files in `folder`. `mark` identifies a copy."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder.absolute()

    def open(self, path: str, mark: str) -> Path:
        """Return the journal of a copy, which is empty if the copy is new. Whatever earlier copies have written now
        counts as the user's."""
        journal = self._file(path, mark)
        self._folder.mkdir(parents=True, exist_ok=True)
        for earlier in self._folder.glob(f"{_digest(path)}-*"):
            if earlier != journal:
                earlier.unlink(missing_ok=True)
        journal.touch(0o600)
        return journal

    def find(self, path: str, mark: str) -> Path | None:
        """Return the journal of a copy, or None if the copy has written nothing."""
        journal = self._file(path, mark)
        return journal if journal.exists() and journal.stat().st_size else None

    def _file(self, path: str, mark: str) -> Path:
        return self._folder / f"{_digest(path)}-{_digest(mark)}"


def check_directory(path: str, *, may_be_missing: bool) -> None:
    """Raise EngineRefused if it is clear that this path cannot be the source or the target of a copy or a backup."""
    try:
        status = os.stat(path)
    except FileNotFoundError:
        if may_be_missing:
            return
        raise EngineRefused(f"the directory {path} does not exist", is_gone=True) from None
    except PermissionError:
        return  # A container can still use it.
    except OSError as error:
        raise EngineRefused(str(error)) from error
    if not stat.S_ISDIR(status.st_mode):
        raise EngineRefused(f"{path} is not a directory; if every host has it, mount it read-only")


def unreadable(home: str) -> str:
    """Return the fingerprint of a directory that cannot be read. It differs on each host, because the directory may
    contain data."""
    return f"unreadable in {home}"


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:16]


def directory_state(path: str) -> DirectoryState | None:
    """See `RuntimeVolumes.directory`. What cannot be read is taken to have data."""
    identity = "unknown"
    try:
        identity = str(os.stat(path).st_ino)
        with os.scandir(path) as entries:
            is_empty = all(entry.name in ("lost+found", ".raftyard-new") for entry in entries)
    except FileNotFoundError:
        return None
    except OSError:
        is_empty = False
    return DirectoryState(identity=identity, is_empty=is_empty)
