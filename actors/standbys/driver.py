"""The lines that an engine exchanges with the driver in a member's container. `postgres.sh` describes them."""

from __future__ import annotations

from typing import get_args

import msgspec

from ..state.values.standbys import MEMBERS, Line, Position
from .election import MemberState, Order, State

DRIVER = "/raftyard/standby.sh"
"""Where a container has `postgres.sh`."""
TALK = ("sh", DRIVER, "talk")
"""The command that reads orders, and writes reports."""


class MemberOrder(msgspec.Struct, frozen=True, kw_only=True):
    """An order with everything that the driver needs for it. `address` is that of the primary, if it is known."""

    group: str
    member: int
    order: Order
    address: str
    password: str


class DriverReport(msgspec.Struct, frozen=True, kw_only=True):
    """group: the ID of the one that the member belongs to, or empty. streams: a standby hears from its primary. copies:
    it is making a full copy. lags: of a primary, (member, bytes) of the standbys that can confirm commits.

    trouble: `foreign` if its volume has the data of another database, `copy` if copies keep failing, `limits` if it
    runs with higher limits than it was given.
    """

    group: str
    said: MemberState
    streams: bool = False
    copies: bool = False
    lags: tuple[tuple[int, int], ...] = ()
    trouble: str = ""

    @property
    def rank(self) -> str:
        """Empty unless it serves clients. Later primaries have higher ones."""
        return f"{self.group}:{self.said.epoch:012d}" if self.said.state == "serving" else ""


def order_line(given: MemberOrder) -> bytes:
    order = given.order
    line = ",".join([f"{epoch}:{start}" for epoch, start in order.line])
    words = given.group, order.disk, given.member + 1, order.epoch, order.verb, given.address or "-", line or "-"
    return f"{' '.join(map(str, words))} {given.password}\n".encode()


def read_report(text: bytes) -> DriverReport | None:
    """None if the line is not a report. Words that this version does not know are ignored."""
    try:
        group, disk, epoch, word, offset, line, *more = text.decode().split()
        [state] = [one for one in get_args(State) if one == word]
        at = Position(_pairs(line), _number(offset)) if state == "sealed" else None
        words = {name: value for name, _, value in [one.partition("=") for one in more]}
        lags = _pairs(words["lags"]) if words.get("lags") else ()
        return DriverReport(
            group="" if group == "-" else group,
            said=MemberState(disk, _number(epoch), state, at),
            streams=words.get("streams") == "1",
            copies=words.get("copies") == "1",
            lags=tuple([(slot - 1, lag) for slot, lag in lags if 1 <= slot <= MEMBERS]),
            trouble=words.get("trouble", ""),
        )
    except ValueError:
        return None


def _pairs(text: str) -> Line:
    return tuple([(_number(one), _number(other)) for one, other in [pair.split(":") for pair in text.split(",")]])


def _number(text: str) -> int:
    """One that the log can store. A container can write anything."""
    if not 0 <= (number := int(text)) < 1 << 62:
        raise ValueError(text)
    return number
