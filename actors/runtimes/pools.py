"""The interface of an engine's pools. A pool holds the volumes of a stack with copies, and snapshots of all of them.

Only the host that runs the stack has *live* data, and only there do the engine's volumes exist.
"""

from collections.abc import Sequence
from typing import Protocol

import msgspec

from ..programs.fence.guard import Lease
from .copy_program import CopyProgram


class PoolContents(msgspec.Struct, frozen=True, kw_only=True):
    """What a pool contains. Names are sorted."""

    epoch: int | None = None
    """The epoch with which `activate` marked the live data. None if there is no live data."""
    volumes: tuple[str, ...] = ()
    """The volumes in the live data."""
    snapshots: tuple[str, ...] = ()
    """The snapshots that are complete, and on the disk."""
    used_mib: int = 0
    shortage: str = ""
    """Why the pool cannot grow, although it should."""


class RuntimePools(Protocol):
    """Manages the pools of an engine. A pool has the name of its stack, and is used by one thread at a time.

    Methods block, and raise EngineAway, EngineRefused, or EngineConflict while a container has a volume that they would
    change. What they have done survives a power cut, and each can be repeated after one.
    """

    def read_notes(self) -> dict[str, bytes]:
        """Return the note of each pool. This is quick, and needs no answer of the engine."""

    def write_note(self, pool: str, note: bytes) -> None:
        """Store what the server has to know about a pool after a restart, whether or not the pool exists."""

    def tell_leases(self, leases: Sequence[Lease]) -> None:
        """Give the fence program all leases of this host. It runs while there are any. This never blocks or raises."""

    def take_fenced(self) -> list[str]:
        """Return the IDs of the replicas that the fence program has stopped since the last call. This is quick, too."""

    def open(self, pool: str) -> PoolContents:
        """Mount a pool, complete what was interrupted, and give the engine any of its volumes that it lacks. This is
        called before every round. A pool that does not exist is empty, and is not created."""

    def reserve(self, pool: str, data_mib: int) -> None:
        """Create a pool or let it grow, so that it can hold this much data in all, and changes of that data."""

    def activate(self, pool: str, epoch: int, snapshot: str) -> None:
        """Create live data from a snapshot, and mark it, in one step. Refused if there is live data already. Without a
        snapshot, mark the live data, which is created empty if there is none."""

    def prepare_conversion(self, pool: str, entering: tuple[str, ...], leaving: tuple[str, ...]) -> None:
        """Make room for `move_in` and `move_out`, or say why they would fail. Replicas still use the volumes."""

    def move_in(self, pool: str, volume: str, *, may_be_new: bool) -> None:
        """Move an ordinary volume into the live data. After a failure, it is unchanged."""

    def move_out(self, pool: str, volume: str) -> None:
        """Make a volume of the live data an ordinary one again. After a failure, it is unchanged."""

    def deactivate(self, pool: str, suffix: str, copied: str) -> None:
        """Give up the live data. Its volumes are kept, with `suffix` added to their names, until a user removes them.
        But if nothing has changed since the snapshot `copied`, they are deleted."""

    def keep_snapshot(self, pool: str, snapshot: str, suffix: str) -> None:
        """Keep the volumes of a snapshot, with `suffix` added to their names, as `deactivate` does."""

    def is_current(self, pool: str, snapshot: str) -> bool:
        """Check cheaply that the live data is still equal to a snapshot. If in doubt, return False."""

    def take_snapshot(self, pool: str, name: str) -> None:
        """Take a snapshot of the live data."""

    def delete_snapshots(self, pool: str, names: tuple[str, ...]) -> None: ...

    def send(self, pool: str, snapshot: str, base: str) -> CopyProgram:
        """Start to read what has changed since the snapshot `base`, or everything. The frames are `d`, and finally `.`.
        Several of these programs can run while other methods are called."""

    def receive(self, pool: str, snapshot: str) -> CopyProgram:
        """Start to write what `send` has read. Empty data ends it, and the frame `.` follows once the snapshot is on
        the disk. Closing the program before that discards it."""

    def release(self, pool: str) -> None:
        """Delete the snapshots of a pool without live data. Also delete the pool and its note, unless it contains kept
        volumes."""
