"""What the log knows about a database with standbys: which of its three members may accept writes.

A commit is acknowledged once the primary and one standby have it on their disks. An election begins with a new epoch in
the log. Members that learn of the epoch are *sealed*, and report how much data they have. Of two sealed members, the
one with the longer history becomes the primary. This is safe because any two members include one that has every
acknowledged commit, and because they leave the former primary without a standby to confirm its commits. Safety does not
depend on clocks: timeouts only decide when to try. docs/decisions/standbys.md has the reasons.
"""

from hashlib import sha256
from typing import Literal

import msgspec
from msgspec.structs import replace

MEMBERS = 3
"""Members are numbered from 0. Member 0 runs in slot 1 of its service."""
Line = tuple[tuple[int, int], ...]
"""The ancestry of a history: its epochs, each with the offset at which it began."""
FIRST: Line = ((0, 0),)
EPOCHS_SKIPPED = 1_000
"""How many epochs to skip if members are ahead of a restored log, because members that have not reported yet may be
even further ahead."""


class Position(msgspec.Struct, frozen=True, array_like=True):
    """How far a member's data extends. `line` ends with the epoch of its last record."""

    line: Line
    offset: int

    def rank(self) -> tuple[int, int]:
        return self.line[-1][0], self.offset


class Group(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The state of the protocol. `disks` are random IDs, which are new whenever a member finds its volume empty.
    `founder` has the only copy until a standby has confirmed a commit for the first time.

    counts_from: a member that has returned to an old copy lacks what its previous disk has confirmed. It only counts in
    elections once it has a record of this epoch or a later one.

    Invariants:
    - `epoch` never decreases, and has at most one primary, so another primary needs a new epoch.
    - While there is a `primary`, `line` ends with `epoch`.
    - Only the `founder` can be elected. Once it is None, it stays None, and every election needs two sealed members.
    """

    epoch: int = 1
    primary: int | None = None
    line: Line = FIRST
    disks: tuple[str, ...] = ("",) * MEMBERS
    founder: int | None = 0
    counts_from: tuple[int, ...] = (0,) * MEMBERS


ADOPTED = Group(epoch=0, primary=0)
"""The initial group of a database that existed before it got standbys. In epoch 0, it keeps serving alone while the
other members copy its data."""


class Decision(msgspec.Struct, frozen=True, array_like=True):
    """A leader's decision. It has no effect in another epoch, so it may arrive late or twice.

    register: the `member` has this `disk`, which perhaps already `has_data` of the group. begin: the next epoch, or one
    far above `seen`. elect: the `member` leads from this `position`. protect: a standby has confirmed a commit. locate:
    the primary has this `address`. release: the `member` starts again on another host.
    """

    verb: Literal["register", "begin", "elect", "protect", "locate", "release"]
    epoch: int
    member: int = 0
    disk: str = ""
    position: Position | None = None
    address: str = ""
    seen: int = 0
    has_data: bool = False


def apply(group: Group, decision: Decision) -> Group:
    """The group after a decision. Addresses and hosts are no part of the protocol."""
    epoch, member, at = decision.epoch, decision.member, decision.position
    if epoch != group.epoch:
        return group
    if decision.verb == "register":
        known = replace(group, disks=with_item(group.disks, member, decision.disk))
        if epoch == 0 or group.disks[member] in ("", decision.disk):
            return known
        since = epoch + 1 if decision.has_data and group.founder is None else 0
        known = replace(known, counts_from=with_item(group.counts_from, member, since))
        # The former disk may still confirm commits somewhere. With it, there would be four members.
        return apply(known, Decision("begin", epoch))
    if decision.verb == "begin":
        return replace(group, epoch=decision.seen + EPOCHS_SKIPPED if decision.seen else epoch + 1, primary=None)
    if decision.verb == "elect" and group.primary is None and at is not None:
        return replace(group, primary=member, line=(*at.line, (epoch, at.offset)))
    if decision.verb == "protect":
        return replace(group, founder=None)
    return group


def with_item[Item](items: tuple[Item, ...], member: int, item: Item) -> tuple[Item, ...]:
    return *items[:member], item, *items[member + 1 :]


class Database(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A service with standbys. Its `volume` has the same name on the `engines` of all members. A member without a host
    has the engine None. The place of the volume is the engine of the last primary.

    number: the log entry with which the group began. address: the address of the primary's container. secret: taken
    from the first disk ID, which only the kernel of a member knew. has_lost_place: the last primary has lost its disk,
    and has no successor yet. data_mount: where members have their data in anonymous volumes, which earlier versions
    accepted.

    passed_over: the members that a user does not want as the next primary. rebuilding: a standby that a user wants to
    delete its data in this epoch.

    Invariants: `engines` has an item for each member, and no two members share an engine.
    """

    service: str
    volume: str
    number: int
    group: Group
    engines: tuple[str | None, ...]
    address: str = ""
    secret: str = ""
    has_lost_place: bool = False
    data_mount: str = ""
    passed_over: tuple[int, ...] = ()
    rebuilding: int | None = None

    @property
    def id(self) -> str:
        """The ID by which members recognise a new group. Later groups have higher IDs."""
        return f"{self.number:012x}{_derived('id', self.secret)[:8]}"

    @property
    def password(self) -> str:
        """The password for replication."""
        return _derived("password", self.secret)[:32]


def _derived(purpose: str, secret: str) -> str:
    return sha256(f"{purpose} {secret}".encode()).hexdigest()
