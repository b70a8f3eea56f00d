"""A simulated disk, whose data is only safe after a sync, and which can be slow, full or failing, tear writes, or
flip bits.

Like a real file, it contains records with a length and a checksum, and after a crash only these bytes are available.
All random choices come from the caller's random stream.
"""

import zlib
from collections.abc import Sequence
from struct import Struct

import msgspec

from ..causes.core import write_storage_full
from ..raft.core import Restored
from ..raft.events import Persist, RandomStream, Snapshot
from .base import StorageBroken, StorageDamaged
from .memory import MemoryStorage
from .simulated_disk import SimulatedDisk


class DiskFaults(msgspec.Struct, frozen=True, kw_only=True):
    """The behaviour of the disk. Fractions are from 0 to 1. By default, there are no faults, and a sync takes a
    millisecond."""

    sync_ms: float = 1.0
    jitter_ms: float = 0.0
    slow: float = 0.0
    """The fraction of syncs that take slow_ms instead."""
    slow_ms: float = 200.0
    is_full: bool = False
    failing_sync: float = 0.0
    """The fraction of syncs that fail. As on a real disk, the data may or may not be lost."""


_RECORD = Struct("<II")


class SimulatedStorage:
    """The disk of one member. It outlives the actors that use it. `lose_power` simulates a power failure.

    `save`, `save_many` and `save_snapshot` write and sync. Through `unsynced`, they only write, and `sync` is
    separate. It also has the faults of `disk`, its host's disk.
    """

    def __init__(
        self,
        initial: Restored,
        faults: DiskFaults = DiskFaults(),  # noqa: B008 (frozen)
        mend: str = "remove the node and add it again",
        disk: SimulatedDisk | None = None,
    ) -> None:
        self.faults = faults
        self.disk = disk or SimulatedDisk()
        self._mend = mend
        self._file = bytearray(_record(initial))
        self._synced = len(self._file)
        self._starts = 0
        self._is_open = False
        self._failing = False
        self._cache = MemoryStorage(initial)
        # The combined effect of the records up to a position, so that only newly synced ones have to be read to
        # determine what is durable.
        self._safe: MemoryStorage | None = None
        self._safe_end = 0
        self.unsynced = _Unsynced(self)

    # -- Storage ------------------------------------------------------------------------------------------------------

    def load(self) -> Restored:
        records, end = self._read()
        del self._file[end:]
        self._safe = None
        # The data is durable from here on, because real storage syncs what it has read before it uses it.
        self._synced = end
        self._cache = _replay(records)
        self._is_open = True
        return self._cache.load()

    def start(self, at_least: int) -> int:
        self._check_disk()
        self._starts = max(self._starts + 1, at_least)
        return self._starts

    def save(self, persist: Persist) -> None:
        self.save_many((persist,))

    def save_many(self, persists: Sequence[Persist]) -> None:
        self.write_many(persists)
        self.sync()

    def save_snapshot(self, snapshot: Snapshot, keep_from: int) -> None:
        self.write_snapshot(snapshot, keep_from)
        self.sync()

    def read_snapshot(self, index: int, offset: int, size: int) -> tuple[bytes, int] | None:
        if not self._is_open:
            raise StorageBroken("the storage is closed; load it again before using it")
        return self._cache.read_snapshot(index, offset, size)

    def close(self) -> None:
        self._is_open = False

    # -- behaviour of the disk

    def write_many(self, persists: Sequence[Persist]) -> None:
        """Write to the page cache, which survives a crash of the program, but perhaps not a power failure."""
        self._check_writable()
        self._cache.save_many(persists)
        self._file += _record(tuple(persists))

    def write_snapshot(self, snapshot: Snapshot, keep_from: int) -> None:
        """Append a record, and create a new file at the next load. Real storage would replace the old one."""
        self._check_writable()
        self._cache.save_snapshot(snapshot, keep_from)
        self._file += _record((snapshot, keep_from))

    def sync_ns(self, random: RandomStream) -> int:
        """Determine how long the next sync takes, and whether it will fail."""
        faults = self.faults
        self._failing = random.random() < faults.failing_sync
        if faults.slow and random.random() < faults.slow:
            return round(faults.slow_ms * 1e6)
        return round((faults.sync_ms + faults.jitter_ms * random.random()) * 1e6)

    def sync(self) -> None:
        """Make all written data durable, or fail, after which nothing is accepted until `load`."""
        if not self._is_open:
            raise StorageBroken("the simulated disk lost power during a sync")
        if self._failing:
            self._failing = False
            self._is_open = False
            # As on Linux, data that could not be synced is marked as clean, and may never be written.
            del self._file[self._synced :]
            raise StorageBroken("the simulated disk failed to sync; the node reads the remaining data again")
        self._synced = len(self._file)

    def lose_power(self, random: RandomStream) -> None:
        """Simulate a power failure. Data that was not synced is lost or damaged: only a part of it is written, possibly
        with errors."""
        unsynced = len(self._file) - self._synced
        if unsynced:
            keep = int(random.random() * (unsynced + 1))
            del self._file[self._synced + keep :]
            if keep and random.random() < 0.5:
                # The sectors of a write reach the disk in any order.
                self._flip(self._synced + int(random.random() * keep), random)
        self._is_open = False

    def decay(self, random: RandomStream) -> bool:
        """Flip a bit in the middle of the synced data. Returns False if there is too little data.

        The last record is excluded, because storage that appends records cannot distinguish its damage from an
        incomplete write.
        """
        starts = [start for start, _ in self._walk() if start < self._synced]
        if len(starts) < 3:
            return False
        self._flip(starts[1] + int(random.random() * (starts[-1] - starts[1])), random)
        return True

    def _flip(self, position: int, random: RandomStream) -> None:
        self._safe = None
        self._file[position] ^= 1 << int(random.random() * 8)

    def _check_writable(self) -> None:
        if not self._is_open:
            raise StorageBroken("the storage is closed; load it again before saving to it")
        self._check_disk(is_full=self.faults.is_full)

    def _check_disk(self, *, is_full: bool = False) -> None:
        if is_full or self.disk.fault == "exhausted":
            self._is_open = False
            raise StorageBroken(write_storage_full("the simulated disk is full"))
        if self.disk.fault == "read-only":
            self._is_open = False
            raise StorageBroken("the simulated disk is read-only; repair it")

    # -- inspection ---------------------------------------------------------------------------------------------

    @property
    def durable(self) -> Restored:
        """The data that would remain after a power failure now. Checkers compare it with what was acknowledged."""
        begin = 0 if self._safe is None else self._safe_end
        synced = [(start, data) for start, data in self._walk(begin) if start < self._synced]
        if synced:
            self._safe = _replay([data for _, data in synced], self._safe)
            self._safe_end = _end_of(*synced[-1])
        assert self._safe is not None, "a disk is never without its first record"
        return self._safe.content()

    def _walk(self, at: int = 0) -> list[tuple[int, bytes]]:
        """List the start and the data of each valid record, up to the first invalid one."""
        found = []
        while (data := self._at(at)) is not None:
            found.append((at, data))
            at = _end_of(at, data)
        return found

    def _at(self, at: int) -> bytes | None:
        if at + _RECORD.size > len(self._file):
            return None
        length, crc = _RECORD.unpack_from(self._file, at)
        data = bytes(self._file[at + _RECORD.size : at + _RECORD.size + length])
        return data if 0 < length == len(data) and zlib.crc32(data) == crc else None

    def _read(self) -> tuple[list[bytes], int]:
        """Return the valid records, and where they end. Raises StorageDamaged if a valid one follows an invalid one."""
        walked = self._walk()
        end = _end_of(*walked[-1]) if walked else 0
        if not walked or any(self._at(at) is not None for at in range(end + 1, len(self._file))):
            raise StorageDamaged(f"the simulated disk is damaged at byte {end}; {self._mend}")
        return [data for _, data in walked], end


class _Unsynced:
    """Writes to a simulated disk without syncing it."""

    def __init__(self, disk: SimulatedStorage) -> None:
        self.save_many = disk.write_many
        self.save_snapshot = disk.write_snapshot


def _record(value: Restored | tuple[Persist, ...] | tuple[Snapshot, int]) -> bytes:
    if isinstance(value, Restored):
        kind = b"R"
    elif isinstance(value[0], Persist):
        kind = b"P"
    else:
        kind = b"S"
    data = kind + msgspec.msgpack.encode(value)
    return _RECORD.pack(len(data), zlib.crc32(data)) + data


def _end_of(start: int, data: bytes) -> int:
    return start + _RECORD.size + len(data)


def _replay(records: Sequence[bytes], storage: MemoryStorage | None = None) -> MemoryStorage:
    """Apply records to a new storage, or on top of the earlier records in `storage`."""
    for record in records:
        if storage is None:
            storage = MemoryStorage(_RESTORED.decode(record[1:]))
        elif record[:1] == b"P":
            storage.save_many(_PERSISTS.decode(record[1:]))
        else:
            storage.save_snapshot(*_SNAPSHOT.decode(record[1:]))
    assert storage is not None, "a file begins with what its member found first"
    return storage


_RESTORED = msgspec.msgpack.Decoder(Restored)
_PERSISTS = msgspec.msgpack.Decoder(tuple[Persist, ...])
_SNAPSHOT = msgspec.msgpack.Decoder(tuple[Snapshot, int])
