"""Finds the snapshots from which `restic repair snapshots` has cut lost data. restic restores them without an error.

Such a snapshot names its `original`, but so does one that was only copied or retagged. All of them keep their time and
their summary. These facts tell them apart, in this order:

1. A copy or a new tag leaves the tree unchanged. Each host remembers the trees that it has seen.
2. A cut snapshot has fewer files or bytes than were backed up. restic 0.17 and later record these figures, but
   older versions do not even show them. So a tag has them, too, if they were known before the upload.
3. Without the figures, a tree that differs from the original's has been cut.

A snapshot without any of these facts counts as whole.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cached_property
from pathlib import Path

import msgspec

from ...storage.durable_files import replace_file
from ..interface import EngineRefused
from .output import Contents, Stored

MAX_EXAMINED = 5
"""A listing examines changed snapshots, newest first, until this many are whole. Each may take seconds, and in a
repository that was copied, all of them count as changed."""
Verdicts = dict[str, dict[str, bool]]
"""Whether a tree has been cut, by the time of its snapshot and its ID."""


class Cuts:
    """Judges the backups of one volume, and keeps the verdicts in `file`. `count_contents` reads the directories of a
    snapshot, or raises EngineRefused."""

    def __init__(self, file: Path, count_contents: Callable[[Stored], Contents]) -> None:
        self._file = file
        self._count_contents = count_contents

    def mark(self, backups: Sequence[Stored]) -> None:
        """Set `is_cut` in the newest backups, and in all whose verdict is known. They are ordered by time."""
        self._remember_originals(backups)
        whole_count = 0
        for backup in reversed(backups):
            if backup.original and whole_count < MAX_EXAMINED:
                with suppress(EngineRefused):  # A restore examines it again.
                    self.is_cut(backup)
            backup.is_cut = self._verdicts[backup.time].get(backup.tree, False)
            if backup.original and not backup.is_cut:
                whole_count += 1

    def is_cut(self, backup: Stored) -> bool:
        """Judge a backup that `mark` has seen. Raises EngineRefused if its directories cannot be read."""
        trees = self._verdicts[backup.time]
        if backup.tree in trees:
            return trees[backup.tree]
        if (recorded := backup.recorded_contents) is not None:
            present = self._count_contents(backup)
            trees[backup.tree] = present.files < recorded.files or present.bytes < recorded.bytes
        elif trees:
            trees[backup.tree] = True
        else:
            return False
        self._save()
        return trees[backup.tree]

    def _remember_originals(self, backups: Sequence[Stored]) -> None:
        """Record the trees of unchanged backups as whole, and forget the backups that are gone."""
        verdicts = {backup.time: dict(self._verdicts.get(backup.time, {})) for backup in backups}
        for backup in backups:
            if not backup.original:
                verdicts[backup.time][backup.tree] = False
        if backups and verdicts != self._verdicts:
            self._verdicts = verdicts
            self._save()

    @cached_property
    def _verdicts(self) -> Verdicts:
        try:
            return msgspec.json.decode(self._file.read_bytes(), type=Verdicts)
        except OSError, msgspec.DecodeError:
            return {}

    def _save(self) -> None:
        with suppress(OSError):  # A full disk must not prevent a backup.
            self._file.parent.mkdir(exist_ok=True)
            replace_file(self._file, msgspec.json.encode(self._verdicts))
