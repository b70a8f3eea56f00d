"""The writable subvolumes of a pool: `live`, and one like `kept.replaced-7` for data that a takeover has replaced.

Each volume is an *entry* in the `volumes/` of its tree: a directory with `data/` and `labels.json`.
"""

import tempfile
from itertools import count
from pathlib import Path

from .snapshots import Snapshots
from .system import Refused, delete_folder, delete_subvolume, list_names, run, sync_file_system, write_file

VOLUMES, DATA, LABELS = "volumes", "data", "labels.json"
_KEPT, _EPOCH, _ORIGIN, _TRASH = "kept", "epoch", "origin", "trash"


class Trees:
    """The trees of the pool at `mount`. Each change takes effect with a single rename."""

    def __init__(self, mount: Path, snapshots: Snapshots) -> None:
        self._mount = mount
        self._snapshots = snapshots
        self.live = mount / "live"

    def read_epoch(self) -> int | None:
        return int((self.live / _EPOCH).read_bytes()) if self.live.exists() else None

    def list_entries(self) -> dict[str, Path]:
        """List all entries by the names of their volumes in the engine."""
        trees = {tree.name.removeprefix(_KEPT): tree for tree in self._list_kept()} | {"": self.live}
        return {
            name + suffix: tree / VOLUMES / name
            for suffix, tree in trees.items()
            for name in list_names(tree / VOLUMES)
        }

    def activate(self, epoch: int, snapshot: str) -> None:
        if self.live.exists():
            if snapshot:
                raise Refused("the pool has live data already")
            if self.read_epoch() != epoch:
                write_file(self.live / _EPOCH, str(epoch))
        else:
            self._create_tree(self.live, snapshot, _EPOCH, str(epoch))

    def deactivate(self, suffix: str, copied: str) -> None:
        if not self.live.exists():
            return
        is_kept = list_names(self.live / VOLUMES) and self._snapshots.has_changed(self.live, copied)
        with self._snapshots.scratch_tree() as discarded:
            self.live.rename(self._name_kept_tree(suffix) if is_kept else discarded)
            sync_file_system(self._mount)

    def keep_snapshot(self, snapshot: str, suffix: str) -> None:
        origin = snapshot + suffix
        if not any(file.read_text("utf-8") == origin for file in self._mount.glob(f"{_KEPT}*/{_ORIGIN}")):
            self._create_tree(self._name_kept_tree(suffix), snapshot, _ORIGIN, origin)

    def discard_entry(self, entry: Path) -> None:
        """Move an entry to the trash, so that it is never half deleted."""
        if entry.exists():
            entry.rename(tempfile.mkdtemp(prefix=_TRASH, dir=entry.parents[1]))
            sync_file_system(self._mount)

    def empty_trash(self) -> None:
        for tree in self._list_kept():
            if not list_names(tree / VOLUMES):
                delete_subvolume(tree)
        for trash in sorted(self._mount.glob(f"*/{_TRASH}*")):
            delete_folder(trash)

    def _create_tree(self, path: Path, snapshot: str, file: str, text: str) -> None:
        with self._snapshots.scratch_tree() as tree:
            if snapshot:
                run("btrfs", "subvolume", "snapshot", self._snapshots.find(snapshot), tree)
            else:
                run("btrfs", "subvolume", "create", tree)
                (tree / VOLUMES).mkdir()
            (tree / file).write_text(text, "utf-8")
            sync_file_system(tree)
            tree.rename(path)
            sync_file_system(path)

    def _list_kept(self) -> list[Path]:
        return [self._mount / name for name in list_names(self._mount) if name.startswith(_KEPT)]

    def _name_kept_tree(self, suffix: str) -> Path:
        paths = (self._mount / f"{_KEPT}{suffix}{f'-{number}' if number > 1 else ''}" for number in count(1))
        return next(path for path in paths if not path.exists())
