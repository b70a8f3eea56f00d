"""Maps file owners between hosts. Users and groups have different IDs on each host, so copies preserve their names
instead."""

import grp
import os
import pwd
from collections.abc import Collection

import msgspec

_SERVER = ""
"""Stands for the user who runs Raftyard, and for that user's group. Processes have both by default."""
_MOST = 1_000


class Owners(msgspec.Struct, frozen=True, kw_only=True):
    """The numbers of a host's users and groups, by name."""

    users: dict[str, int] = {}
    groups: dict[str, int] = {}


def local_owners(numeric: Collection[str] = ()) -> Owners:
    """Read the users and groups of this host. `numeric` lists the `user` settings of replicas. Numeric IDs among these
    are the same on all hosts, so they are left out."""
    uids = {user.partition(":")[0] for user in numeric}
    gids = {user.rpartition(":")[2] for user in numeric}
    users = {entry.pw_name: entry.pw_uid for entry in pwd.getpwall()[:_MOST] if str(entry.pw_uid) not in uids}
    groups = {entry.gr_name: entry.gr_gid for entry in grp.getgrall()[:_MOST] if str(entry.gr_gid) not in gids}
    return Owners(users=users | {_SERVER: os.geteuid()}, groups=groups | {_SERVER: os.getegid()})


def renumbered(there: dict[str, int], here: dict[str, int]) -> dict[int, int]:
    """Map the other host's numbers to this host's, where they differ. The server's own user comes last, and so takes
    precedence."""
    numbers = {number: here[name] for name, number in there.items() if name in here}
    return {old: new for old, new in numbers.items() if old != new}
