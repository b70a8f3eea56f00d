"""The pools of one installation: finds, creates and deletes them."""

from pathlib import Path
from threading import RLock

from .pool import FILE, Pool
from .space import create_file
from .system import Refused, delete_folder, list_names, sync_file, sync_file_system


class HostPools:
    """Each pool has a directory in `folder`. `ordinary` is Docker's directory of volumes."""

    def __init__(self, folder: Path, ordinary: Path) -> None:
        self._folder = folder
        self.ordinary = ordinary
        self._mounted: dict[str, Pool] = {}
        self._locks: dict[str, RLock] = {}

    def names(self) -> list[str]:
        return [name for name in list_names(self._folder) if (self._folder / name / FILE).exists()]

    def find(self, name: str) -> Pool | None:
        """Return a pool, mounting it if necessary, or None if it does not exist."""
        with self._lock(name):
            if name in self._mounted and not self._mounted[name].is_mounted():
                self._mounted.pop(name).close()
            if name not in self._mounted and (self._folder / name / FILE).exists():
                self._mounted[name] = Pool(self._folder / name, self.ordinary)
                self._mounted[name].recover()
            return self._mounted.get(name)

    def get(self, name: str) -> Pool:
        pool = self.find(name)
        if pool is None:
            raise Refused(f"this host has no pool of {name}")
        return pool

    def provide(self, name: str, data_mib: int = 0) -> Pool:
        """Return a pool, which is created for this much data if it is missing."""
        with self._lock(name):
            if self.find(name) is None:
                (self._folder / name).mkdir(0o700, exist_ok=True)
                create_file(self._folder / name / FILE, data_mib)
                sync_file_system(self._folder)
            return self.get(name)

    def release(self, name: str) -> None:
        """Delete the snapshots of a pool, and the pool itself unless it has volumes."""
        with self._lock(name):
            if pool := self.find(name):
                if pool.trees.live.exists():
                    raise Refused(f"the pool of {name} has live data")
                pool.snapshots.delete(pool.snapshots.names())
                if pool.trees.list_entries():
                    sync_file_system(pool.trees.live.parent)
                    return
                self._mounted.pop(name).close()
            delete_folder(self._folder / name)
            sync_file(self._folder)

    def _lock(self, name: str) -> RLock:
        return self._locks.setdefault(name, RLock())
