"""Decides how large a pool should be. All sizes are in MiB."""

from typing import NamedTuple

MIN_POOL_MIB = 256
MIN_STEP_MIB = 32
MAX_SHRINK_MIB = 1024


class Disk(NamedTuple):
    """The disk that contains a pool's file."""

    free_mib: int
    total_mib: int

    @property
    def spare_mib(self) -> int:
        """How much space pools may take. The rest is for the engine, the system and Raftyard's log."""
        return max(0, self.free_mib - min(self.total_mib // 20, 1024))

    @property
    def plenty_mib(self) -> int:
        """How much space pools may take in advance, before they need it."""
        return max(0, self.free_mib - min(self.total_mib // 4, 20 * 1024))

    @property
    def headroom_mib(self) -> int:
        """The free space to keep in a pool. It has to be enough for a fast writer until the pool has grown."""
        return max(MIN_POOL_MIB, min(self.total_mib // 16, 1024))


class Room(NamedTuple):
    """The space that is left for data in a pool, if it grows as far as its disk allows."""

    free_mib: int
    certain_mib: int
    """What remains if btrfs assigns another chunk to metadata, which it can do at any moment."""

    def is_short(self, disk: Disk) -> bool:
        return self.certain_mib < disk.headroom_mib // 2

    def has_grown_since(self, earlier: Room) -> bool:
        """Check for a gain of at least a step. Smaller ones come and go in the accounting of btrfs."""
        return self.free_mib >= earlier.free_mib + MIN_STEP_MIB

    def has_halved_since(self, earlier: Room) -> bool:
        return self.free_mib < earlier.free_mib // 2 or self.certain_mib < earlier.certain_mib // 2


def plan_size(size_mib: int, used_mib: int, disk: Disk, assigned_mib: int = 0, empty_metadata_mib: int = 0) -> int:
    """Return the next size of a pool. Snapshots keep overwritten data, so the goal is twice the size of the data.

    `assigned_mib` is the space that btrfs has assigned to either data or metadata. Neither can use the other's free
    space.
    """
    margin_mib = disk.headroom_mib // 2
    needed_mib = max(used_mib + empty_metadata_mib + disk.headroom_mib, assigned_mib + margin_mib)
    step_mib = min(needed_mib + margin_mib - size_mib, disk.spare_mib) if size_mib < needed_mib else 0
    if size_mib < used_mib * 3 // 2 + disk.headroom_mib:
        step_mib = max(step_mib, min(2 * used_mib + disk.headroom_mib + margin_mib - size_mib, disk.plenty_mib))
    return size_mib + step_mib // MIN_STEP_MIB * MIN_STEP_MIB


def find_room(size_mib: int, taken_mib: int, disk: Disk, assigned_mib: int) -> Room:
    largest_mib = size_mib + disk.spare_mib // MIN_STEP_MIB * MIN_STEP_MIB
    free_mib = largest_mib - taken_mib
    at_risk_mib = min(largest_mib - assigned_mib, _find_metadata_chunk_mib(largest_mib))
    return Room(free_mib, max(0, free_mib - at_risk_mib))


def _find_metadata_chunk_mib(size_mib: int) -> int:
    """See `calc_chunk_size` and `init_alloc_chunk_ctl_policy_regular` in Linux's fs/btrfs."""
    return min(size_mib // 10, 1024 if size_mib > 50 * 1024 else 256)


def plan_smaller_size(size_mib: int, peak_mib: int, disk: Disk, assigned_mib: int, empty_metadata_mib: int) -> int:
    """Return the next, smaller size of a pool whose data has stayed below `peak_mib`. The pool keeps the size that it
    would grow to on an empty disk, so that it does not grow again at once. Each step is small, because the pool cannot
    grow while btrfs moves data."""
    roomy = disk._replace(free_mib=1 << 40)
    wanted_mib = plan_size(0, peak_mib, roomy, assigned_mib, empty_metadata_mib)
    is_worthwhile = size_mib - wanted_mib >= max(disk.headroom_mib // 2, wanted_mib // 8)
    return max(wanted_mib, size_mib - MAX_SHRINK_MIB) if is_worthwhile else size_mib
