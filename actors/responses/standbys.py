"""Databases with standbys, and their major upgrades."""

from typing import Literal, TypedDict


class MemberView(TypedDict):
    """A replica of a database with standbys."""

    slot: int
    node: str | None
    """The name of its node. None while it has no host."""
    task: int | None
    role: Literal["primary", "standby"]
    state: str
    """serving: it admits clients. streaming: it receives the changes of the primary. copying: it makes a full copy.
    electing: it takes part in an election. hanging: it runs, but reports nothing. blocked: it cannot get the data.
    unreachable: its host does not respond. waiting: no node can run it. unknown: the cluster has a new leader.
    stalled: a primary cannot write to its disk. Also connecting, starting, stopping and stopped."""
    lag_bytes: int | None
    """How much of the primary's WAL a standby still has to store. None unless it can confirm commits."""
    error: str | None
    """PostgreSQL's last error, while the replica neither serves nor streams."""


class StandbysView(TypedDict):
    """How a database with standbys is doing."""

    primary: str | None
    """The name of the node whose replica accepts writes. None if none does."""
    members: list[MemberView]
    survives_failure: bool
    """Whether it would continue after the failure of any one host."""


class UpgradeView(TypedDict):
    """The last major upgrade of a database with standbys, to this image and volume."""

    phase: Literal["checking", "copying", "switching", "completed", "failed", "reverted"]
    """checking: the old version still serves. copying, switching: clients are refused. failed: the old version
    continues."""
    image: str
    volume: str
    reason: str | None
    """Why it has failed."""
    former_volume: str | None
    """The volume that the database has left in its last upgrade or revert."""
    switched_ms: int | None
    """When the database left that volume, in milliseconds since 1970."""
    edits: str | None
    """The edits that a Compose file from before that upgrade or revert needs."""
