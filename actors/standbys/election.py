"""Computes the leader's orders for the members of a group, and its decisions from their reports. Nothing here is
specific to PostgreSQL.

The safety of elections rests on `needed`: any two members include one that has every acknowledged commit, so a member
that covers two sealed ones, counting itself, has them all. `state/values/standbys.py` has the whole argument.
"""

from collections.abc import Collection, Mapping
from typing import Literal

import msgspec

from ..state.values.standbys import FIRST, MEMBERS, Decision, Group, Line, Position

State = Literal["empty", "stopping", "busy", "sealed", "following", "leading", "serving"]
"""A primary is `leading` until a standby has confirmed its first commit."""


class MemberState(msgspec.Struct, frozen=True, array_like=True):
    """What a member says about itself. Only a sealed one has a `position`."""

    disk: str
    epoch: int
    state: State
    position: Position | None = None


class Order(msgspec.Struct, frozen=True, array_like=True):
    """An order that tells a member which role to take. A member ignores orders for another disk, or for an epoch below
    the highest that it has stored.

    found: create or adopt the data, and then serve alone in epoch 0, or be sealed in a later one.
    """

    disk: str
    epoch: int
    verb: Literal["found", "seal", "lead", "follow"]
    line: Line = ()


def order(group: Group, member: int) -> Order:
    disk = group.disks[member]
    if member == group.founder and group.line == FIRST:
        return Order(disk, group.epoch, "found", FIRST)
    if group.primary is None:
        return Order(disk, group.epoch, "seal")
    return Order(disk, group.epoch, "lead" if member == group.primary else "follow", group.line)


def decide(
    group: Group, reports: Mapping[int, MemberState], unwanted: Collection[int] = (), barred: Collection[int] = ()
) -> Decision | None:
    """Return the leader's next entry for the log. `unwanted` members are silent or should leave, and lose ties.
    `barred` ones are not elected while another member still could be. A mistake in either is never unsafe."""
    for member, report in sorted(reports.items()):
        if report.disk != group.disks[member]:
            return Decision("register", group.epoch, member, report.disk, has_data=report.state != "empty")
    seen = max([report.epoch for report in reports.values()], default=0)
    if seen > group.epoch:
        return Decision("begin", group.epoch, seen=seen)
    current = {member: report for member, report in reports.items() if report.epoch == group.epoch}
    if group.primary is None:
        return _election(group, current, unwanted, barred)
    said = current.get(group.primary)
    is_copied = group.epoch == 0 and any(report.state == "following" for report in current.values())
    if (said is not None and _has_ended(group, said)) or is_copied or group.primary in unwanted:
        return Decision("begin", group.epoch)
    if said is not None and said.state == "serving" and group.epoch and group.founder is not None:
        return Decision("protect", group.epoch)
    return None


def _has_ended(group: Group, primary: MemberState) -> bool:
    """Check whether the primary has restarted, and so cannot lead in this epoch again. A founder is empty until it has
    begun."""
    if primary.state == "empty":
        return group.line != FIRST
    return primary.position is not None and primary.position.line == group.line


def _election(
    group: Group, reports: Mapping[int, MemberState], unwanted: Collection[int], barred: Collection[int]
) -> Decision | None:
    sealed = {member: report.position for member, report in reports.items() if report.position is not None}
    sealed = {member: at for member, at in sealed.items() if at.rank()[0] >= group.counts_from[member]}
    if group.founder is not None:
        sealed = {member: at for member, at in sealed.items() if member == group.founder}
    safe = [member for member, at in sealed.items() if count_covered(at, sealed.values()) >= needed(group)]
    candidates = [member for member in safe if member not in barred]
    if not candidates and (len(sealed) == MEMBERS or group.founder is not None):
        candidates = safe
    if not candidates:
        return None
    best = max(candidates, key=lambda member: (sealed[member].rank(), member not in unwanted, -member))
    return Decision("elect", group.epoch, best, position=sealed[best])


def count_covered(at: Position, sealed: Collection[Position]) -> int:
    """Count the sealed members whose position is not beyond this one."""
    return len([other for other in sealed if other.rank() <= at.rank()])


def needed(group: Group) -> int:
    """Return how many sealed members a new primary has to cover, including itself."""
    return MEMBERS // 2 + 1 if group.founder is None else 1
