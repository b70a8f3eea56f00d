"""What a cluster agrees on about a stack with copies. `docs/decisions/copies.md` explains the protocol."""

from typing import Literal

import msgspec


class Target(msgspec.Struct, frozen=True, kw_only=True):
    """An engine that receives copies."""

    engine: str
    has_copy: bool = False
    heir_since: int = 0
    """The revision at which the target became an *heir*. An heir may replace the source, so the source stops if the
    heir stops answering."""
    handed_over: int = 0
    """If this target was the source before, the `stopped_since` of its handover. A nonzero value means that it need not
    keep its data."""


class Handover(msgspec.Struct, frozen=True, kw_only=True):
    """A planned transfer: the source stops the stack to pass it on to another host. Meanwhile, the source is not
    replaced by a copy that may lack writes."""

    stopped_since: int = 0
    """The revision since which nothing writes, so that snapshots are complete."""
    is_stuck: bool = False
    """The source can do nothing more, so its shutdown need not wait."""


class Takeover(msgspec.Struct, frozen=True, kw_only=True):
    """A failover: at `at_ms`, a stack continued on `node` with its data as of `data_ms`. Both are wall clock times.
    Later writes remain on `former_node`, in volumes whose names end with the `kept_suffix` of `former_epoch`."""

    node: str
    former_node: str
    former_engine: str
    former_epoch: int
    data_ms: int
    at_ms: int
    jobs: tuple[str, ...] = ()
    """The jobs that had to run again."""
    has_returned: bool = False
    """The former engine has been the source again since then, so any live data that it has is newer."""


class Pool(msgspec.Struct, frozen=True, kw_only=True):
    """The volumes of a stack that are copied together. `id`, `epoch` and `revision` are the log entries that created
    this record, that last changed its source, and that last changed anything.

    Invariants:
    - `id <= epoch <= revision`. A step that was decided for an earlier revision has no effect.
    - An engine has at most one role: `source`, target or `retired`.
    - The place of all `volumes` is the `source`.
    - Every heir has a copy. A new source, or a conversion of volumes, leaves no heirs, because earlier copies may lack
      data.
    - The `successor` is a target, and `is_chosen` requires one.
    - `is_unused` requires `converting` volumes, and a `handover` requires `volumes`.
    """

    stack: str
    id: int
    epoch: int
    revision: int
    count: int
    """How many engines should have the data, including the source."""
    wanted: tuple[str, ...] = ()
    """The volumes that should be in the pool."""
    volumes: tuple[str, ...] = ()
    """The volumes that are currently in the pool."""
    services: tuple[str, ...] = ()
    """The services that mount any of the volumes."""
    source: str | None = None
    """The engine on which replicas use the volumes."""
    targets: tuple[Target, ...] = ()
    retired: tuple[str, ...] = ()
    """Engines that still have to delete their copies."""
    converting: tuple[str, ...] = ()
    """The volumes that are entering or leaving the pool, while their replicas wait."""
    is_unused: bool = False
    """Whether the replicas that use the `converting` volumes have ended."""
    failure: str = ""
    """Why a conversion has failed. The next deployment tries again."""
    successor: str | None = None
    """The target that is about to become the source."""
    is_chosen: bool = False
    """A user has named the successor."""
    is_restoring: bool = False
    move_round: tuple[int, int] = (0, 0)
    """The ID and the round of the move in progress, so that each round has its own revision."""
    takeover: Takeover | None = None
    """The most recent failover."""
    earlier_takeovers: tuple[Takeover, ...] = ()
    handover: Handover | None = None

    @property
    def takeovers(self) -> tuple[Takeover, ...]:
        """The recent failovers, oldest first."""
        return () if self.takeover is None else (*self.earlier_takeovers, self.takeover)

    @property
    def target_engines(self) -> tuple[str, ...]:
        return tuple([target.engine for target in self.targets])

    @property
    def engines(self) -> tuple[str, ...]:
        """All engines that receive an order for this pool: the source, the targets and the retired engines."""
        return *(() if self.source is None else (self.source,)), *self.target_engines, *self.retired

    @property
    def entering(self) -> tuple[str, ...]:
        return tuple([name for name in self.wanted if name not in self.volumes])

    @property
    def leaving(self) -> tuple[str, ...]:
        return tuple([name for name in self.volumes if name not in self.wanted])


class PoolStep(msgspec.Struct, frozen=True):
    """A decision of the leader about a pool (`state/copies/steps.py`)."""

    verb: Literal[
        "place",
        "convert",
        "settle",
        "add",
        "confirm",
        "trust",
        "distrust",
        "retire",
        "forget",
        "seal",
        "unseal",
        "take-over",
    ]
    engine: str = ""
    volumes: tuple[str, ...] = ()
    failure: str = ""
    data_ms: int = 0
    at_ms: int = 0


class HandoverStep(msgspec.Struct, frozen=True):
    """A step in the handover of a pool (`state/copies/handovers.py`)."""

    verb: Literal["stop", "stopped", "hand-over", "give-up", "resume"]
    engine: str = ""


def kept_suffix(epoch: int) -> str:
    """Return what is added to the names of volumes whose data of this epoch was replaced by a failover."""
    return f".replaced-{epoch}"


def is_kept_volume(name: str) -> bool:
    """Check whether a name ends with a `kept_suffix`."""
    volume, _, epoch = name.rpartition(".replaced-")
    return bool(volume) and epoch.isdecimal()
