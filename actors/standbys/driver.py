"""The lines that an engine exchanges with the driver in a member's container (`postgres/00-protocol.sh`)."""

import posixpath
from typing import get_args

import msgspec

from ..state.specs.service import ServiceSpec
from ..state.specs.volumes import staying_mounts
from ..state.values.standbys import MEMBERS, Line, Position
from .election import MemberState, Order, State

DRIVER = "/raftyard/standby.sh"
"""Where a container has the driver."""
VOLUME_VARIABLE = "RAFTYARD_VOLUME"
"""Tells the driver where the named volume is mounted."""
_PRINT_MOUNTS = """data=$(readlink -f "$PGDATA") || data=$PGDATA
while read -r _ _ _ _ at _; do case $data/ in "$at"/*) echo "mount $at" ;; esac; done </proc/self/mountinfo"""
TALK = ("sh", "-c", f"{_PRINT_MOUNTS}; exec sh {DRIVER} talk")
"""The command that reads orders, and writes reports. It first names the mounts that contain the data, because a
member that an earlier release has started still runs with its old driver."""
MAX_TEXT = 300


class MemberOrder(msgspec.Struct, frozen=True, kw_only=True):
    """An order with everything that the driver needs for it. `address` is the primary's, if it is known.
    rebuilds: the member deletes its data instead, and then has a new disk ID. upgrade: the verb that a major
    upgrade gives it instead."""

    group: str
    member: int
    order: Order
    address: str
    password: str
    rebuilds: bool = False
    upgrade: str = ""


class DriverReport(msgspec.Struct, frozen=True, kw_only=True):
    """What the driver of a member reports."""

    group: str
    """The ID of the group that the member belongs to, or empty."""
    said: MemberState
    streams: bool = False
    """Whether a standby is streaming from its primary."""
    copies: bool = False
    """Whether a standby is making a full copy."""
    lags: tuple[tuple[int, int], ...] = ()
    """From a primary: each standby that can confirm commits, and how many bytes it is behind."""
    trouble: str = ""
    """`foreign` if its volume has the data of another database, `copy` if copies keep failing, and `limits` if it runs
    with higher limits than it was given."""
    in_touch: bool = False
    """Whether a standby that does not stream reaches its primary, and makes progress."""
    stalled: bool = False
    """Whether a primary cannot commit to its own disk."""
    cramped: bool = False
    """Whether a second copy of its data would not fit."""
    strays: bool = False
    """Whether it has a tablespace outside its volume."""
    error: str = ""
    """PostgreSQL's last error, unless the member serves or streams."""
    starved: bool = False
    """Whether a standby has received no WAL for a long time, not even the primary's heartbeat."""
    space: str = ""
    """`low` or `none` if its disk is nearly or completely full."""
    upgrade: str = ""
    """Its step in a major upgrade."""

    @property
    def commits(self) -> bool:
        return self.said.state == "serving" and not self.stalled

    @property
    def rank(self) -> str:
        """The member's rank, which is empty unless it serves clients. Later primaries have higher ranks."""
        return f"{self.group}:{self.said.epoch:012d}" if self.said.state == "serving" else ""


def volume_target(spec: ServiceSpec) -> str:
    """Return where a database with standbys mounts its named volume."""
    return posixpath.normpath(staying_mounts(spec.volumes)[0].target)


def read_mount(text: bytes) -> str:
    """Return the mount that a line of `TALK` names, or nothing."""
    return _printable(text[6:].decode(errors="replace")) if text.startswith(b"mount /") else ""


def _printable(text: str) -> str:
    return "".join(filter(str.isprintable, text[:MAX_TEXT]))


def order_line(given: MemberOrder) -> bytes:
    order = given.order
    verb = "rebuild" if given.rebuilds else given.upgrade or order.verb
    line = ",".join([f"{epoch}:{start}" for epoch, start in order.line])
    words = given.group, order.disk, given.member + 1, order.epoch, verb, given.address or "-", line or "-"
    return f"{' '.join(map(str, words))} {given.password}\n".encode()


def read_report(text: bytes) -> DriverReport | None:
    """Parse a line, or return None if it is not a report. Words that this version does not know are ignored."""
    try:
        group, disk, epoch, word, offset, line, *more = text.decode().split()
        [state] = [known_state for known_state in get_args(State) if known_state == word]
        at = Position(_pairs(line), _number(offset)) if state == "sealed" else None
        words = {name: value for name, _, value in [setting.partition("=") for setting in more]}
        lags = _pairs(words["lags"]) if words.get("lags") else ()
        return DriverReport(
            group="" if group == "-" else group,
            said=MemberState(disk, _number(epoch), state, at),
            streams=words.get("streams") == "1",
            copies=words.get("copies") == "1",
            lags=tuple([(slot - 1, lag) for slot, lag in lags if 1 <= slot <= MEMBERS]),
            trouble=words.get("trouble", ""),
            in_touch=words.get("in_touch") == "1",
            stalled=words.get("stalled") == "1",
            cramped=words.get("cramped") == "1",
            strays=words.get("strays") == "1",
            upgrade=words.get("upgrade", ""),
            error=_printable(words.get("error", "").replace("~", " ")),
            starved=words.get("starved") == "1",
            space=words.get("space", ""),
        )
    except ValueError:
        return None


def _pairs(text: str) -> Line:
    return tuple([(_number(first), _number(other)) for first, other in [pair.split(":") for pair in text.split(",")]])


def _number(text: str) -> int:
    """Parse a number, and check that the log can store it, because a container can write anything."""
    if not 0 <= (number := int(text)) < 1 << 62:
        raise ValueError(text)
    return number
