"""What the leader tells each host of a pool, and what the hosts report."""

from typing import Literal

import msgspec

from ..state.values.copies import Handover

ROUND_S = 10.0
"""The interval between rounds."""
MAX_LAST_COPY_FAILURES = 3
"""After this many failures without writers, a source that lacks room is not expected to send its data. The last writes
can still cost it a snapshot."""


class SnapshotId(msgspec.Struct, frozen=True, order=True, array_like=True):
    """Identifies a snapshot by the order under which the source took it, and by the time of day there. Within one pool,
    later snapshots sort higher."""

    pool: int
    epoch: int
    revision: int
    time_ms: int

    def __str__(self) -> str:
        return "-".join(map(str, msgspec.structs.astuple(self)))

    @staticmethod
    def parse(name: str) -> SnapshotId:
        return SnapshotId(*map(int, name.split("-")))


class PoolOrder(msgspec.Struct, frozen=True, kw_only=True):
    """The order that tells a host its role in a `Pool`. See `Pool` for most fields. Hosts are identified by their IDs.
    Each host stores its order.

    Invariants: `heirs` are among the `targets`. `leaving` volumes are among the `volumes`, and `entering` ones are not.
    """

    stack: str
    id: int
    epoch: int
    revision: int
    role: Literal["source", "target", "successor", "retired"]
    source: str = ""
    targets: tuple[str, ...] = ()
    heirs: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ()
    services: tuple[str, ...] = ()
    entering: tuple[str, ...] = ()
    leaving: tuple[str, ...] = ()
    """The volumes that enter and leave the pool. The source prepares for both, and moves them once `may_convert` is
    set."""
    may_convert: bool = False
    may_be_new: tuple[str, ...] = ()
    is_suspended: bool = False
    """The data is being rearranged, so a snapshot of it would be useless."""
    handover: Handover | None = None
    handed_over: int = 0


class PoolStatus(msgspec.Struct, frozen=True, kw_only=True):
    """A host's progress in carrying out the order with this `revision`, which the host has stored."""

    stack: str
    revision: int = 0
    epoch: int = 0
    """The last epoch for which the host has assumed its role."""
    is_done: bool = False
    """The order has been carried out, including any preparation or conversion."""
    volumes: tuple[str, ...] = ()
    newest: SnapshotId | None = None
    """The newest snapshot. A target reports it with the last time at which it was still current."""
    age_ms: int = 0
    used_mib: int = 0
    received_mib: int = 0
    expected_mib: int | None = None
    """From a target: how much of a snapshot has arrived, and about how large it is, if it is a complete copy."""
    problem: str = ""
    """What has failed, and is being tried again."""
    failure: str = ""
    """Why a conversion was given up."""
    shortage: str = ""
    """Why the pool cannot grow."""
    lacks_room: bool = False
    """From the source: syncs fail because the disk is too full to keep a snapshot while the stack writes."""
    failures: int = 0
    """From the source: how many rounds have failed since it has received its order."""
    lost: tuple[str, ...] = ()
    """From the source: the targets that do not answer."""
    silent_ms: int = 0
    """From a target: for how long the source's machine has not answered."""
    is_free: bool = False
    """From a target: the lease that it has given to the source has expired."""
    is_shutting_down: bool = False
    is_idle: bool = False
    """From the source, during a handover: none of the stack's replicas runs, and none will start."""
    awaits_source: bool = False
    """From a target: it has had no contact with the source since one of the two was shut down."""

    @property
    def may_send_when_stopped(self) -> bool:
        """For a source whose replicas have stopped: whether its problem may only be left over from their writes."""
        return self.lacks_room and self.failures < MAX_LAST_COPY_FAILURES
