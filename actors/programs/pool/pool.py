"""A mounted pool, with a thread that watches its space."""

import json
import logging
import os
from collections.abc import Callable
from pathlib import Path
from threading import Event, Lock, Thread
from typing import Any

from .conversions import Conversions
from .loop_device import attached, remove_device
from .sizes import MIN_STEP_MIB, Room
from .snapshots import Snapshots
from .space import Space
from .system import MIB, Refused, run
from .trees import DATA, LABELS, Trees

FILE = "pool.img"
_OPTIONS = "noatime,nodiscard,flushoncommit,max_inline=0"
"""The mount options.

Without `flushoncommit`, a snapshot could contain a database row, but not the file that was written before that row.
`flushoncommit` could deadlock with inline extents, so those are turned off.
"""
_BUSY_S, _IDLE_S, _FAILED_S = 0.05, 0.25, 2.0
_IDLE_TARGET_S = 1.0
"""The time between checks of a pool without live data. It can be long, because space is then reserved in advance."""
_MAX_SKIPPED = 8
"""Metadata and the disk change slowly, so they are skipped in up to this many checks while the amount of data stays the
same."""
_UNUSED_S = 90.0
"""How long a pool without room keeps a snapshot that no transfer needs. Even without writes, a target that works gets a
new snapshot every minute."""
_log = logging.getLogger("pool")


class Pool:
    """Mounts the file in `folder` unless it is mounted. `ordinary` is Docker's directory of volumes."""

    def __init__(self, folder: Path, ordinary: Path) -> None:
        self._folder = folder
        self._mount = folder / "mount"
        self._mount.mkdir(exist_ok=True)
        with attached(folder / FILE) as self._device:
            if not self.is_mounted():
                run("mount", "-t", "btrfs", "-o", _OPTIONS, self._device, self._mount)
        self.space = Space(folder / FILE, self._device, self._mount)
        self.snapshots = Snapshots(self._mount)
        self.trees = Trees(self._mount, self.snapshots)
        self.conversions = Conversions(self._mount, self.trees, ordinary)
        self.changing = Lock()
        """Held while entries are listed, appear or disappear."""
        self.copying = Lock()
        """Held while the data of entries is copied or deleted, which can take a long time."""
        self._failure = ""
        self._room_to_share: Room | None = None
        """The room of which snapshots may use half, if the pool has been short of space since the first one was taken.
        It is measured at that moment, and again whenever it has grown."""
        self._dropped: list[str] = []
        """The last snapshots that were deleted to make room."""
        self._is_closed = False
        self._wake_up = Event()
        self._watcher = Thread(target=self._watch_space, daemon=True)
        self._watcher.start()

    def recover(self) -> None:
        """Clean up after an earlier start of this program. A pool that is too full for that must still open."""
        try:
            self.snapshots.recover()
            self.conversions.settle()
            self.conversions.discard_copy()
            self.trees.empty_trash()
        except (OSError, Refused) as error:
            _log.warning("cannot clean up pool=%s reason=%s", self._folder.name, error)

    def is_mounted(self) -> bool:
        return os.path.ismount(self._mount)

    def describe(self) -> dict[str, Any]:
        with self.changing:
            self.conversions.settle()
            epoch = self.trees.read_epoch()
            volumes = {name: self._describe_entry(entry) for name, entry in self.trees.list_entries().items()}
        return {
            "epoch": epoch,
            "volumes": volumes,
            "snapshots": self.snapshots.names(),
            "used_mib": self.space.used_mib(),
            "size_mib": (self._folder / FILE).stat().st_size // MIB,
            "shortage": f"the disk of {self._folder} is full" if self.space.is_short() else self._failure,
        }

    def activate(self, epoch: int, snapshot: str) -> None:
        """Make the data live. Writers can start at once, so the watcher must not finish a long wait first."""
        self.trees.activate(epoch, snapshot)
        self._wake_up.set()

    def take_snapshot(self, name: str) -> None:
        if not self.trees.live.exists():
            raise Refused("the pool has no live data")
        if not self.snapshots.names():
            # A full pool has to keep a snapshot that costs little, or its data could never leave this host.
            self._room_to_share = self.space.measure_room()
        self.snapshots.take(self.trees.live, name)

    def send_snapshot(self, name: str, base: str, write: Callable[[bytes], None]) -> None:
        try:
            self.snapshots.send(name, base, write)
        except Refused:
            if name in self._dropped or base in self._dropped:
                advice = "free some space there, or stop the services that write"
                raise Refused(f"its disk is too full to keep a snapshot until it is sent; {advice}") from None
            raise

    def close(self) -> None:
        """Unmount the pool. Readers that remain, such as a user's shell, keep the device until they end."""
        self._is_closed = True
        self._wake_up.set()
        self._watcher.join()
        if self.is_mounted():
            run("umount", "--lazy", self._mount)
        remove_device(self._device)

    def _describe_entry(self, entry: Path) -> dict[str, Any]:
        status = (entry / DATA).stat()
        return {
            "path": str(entry / DATA),
            "labels": json.loads((entry / LABELS).read_bytes()),
            "is_live": entry.is_relative_to(self.trees.live),
            # In btrfs, an empty directory has the size 0.
            "is_new": (status.st_size, status.st_uid, status.st_gid, status.st_mode & 0o7777) == (0, 0, 0, 0o755),
        }

    def _watch_space(self) -> None:
        last_mib = -1
        skipped = 0
        while not self._is_closed:
            try:
                data_mib = self.space.data_mib()
                idle_s = _IDLE_S if os.access(self.trees.live, os.F_OK) else _IDLE_TARGET_S
                wait_s = _BUSY_S if data_mib > last_mib + 1 else idle_s
                skipped += 1
                if data_mib != last_mib or skipped > _MAX_SKIPPED:
                    last_mib = data_mib
                    skipped = 0
                    self._make_room()
                    self._failure = ""
            except (OSError, Refused) as error:
                wait_s = _FAILED_S
                last_mib = -1
                self._failure = str(error)
            self._wake_up.wait(wait_s)
            self._wake_up.clear()

    def _make_room(self) -> None:
        if not self.is_mounted():  # The path now belongs to the disk itself.
            return
        self.space.grow()
        try:
            self.space.shrink()
        except (OSError, Refused) as error:
            _log.warning("cannot shrink pool=%s reason=%s", self._folder.name, error)
        if not self.space.is_short():
            self._room_to_share = None
            return
        room = self.space.measure_room()
        if self._room_to_share is not None and room.has_grown_since(self._room_to_share):
            self._room_to_share = room
        if self.trees.live.exists() and (names := self._list_costly_snapshots(room)):
            _log.warning("the disk is full, so snapshots are deleted pool=%s", self._folder.name)
            self._dropped = names
            self.snapshots.delete(names)
            run("btrfs", "filesystem", "sync", self._mount)  # Wakes the thread that frees their space.

    def _list_costly_snapshots(self, room: Room) -> list[str]:
        """List the snapshots that have to go during a shortage."""
        if self._room_to_share is None or room.has_halved_since(self._room_to_share):
            return self.snapshots.names()
        if room.free_mib < MIN_STEP_MIB:
            # The room cannot halve any more, but a snapshot for an absent target may hold files that were deleted.
            return self.snapshots.list_unused(_UNUSED_S)
        return []
