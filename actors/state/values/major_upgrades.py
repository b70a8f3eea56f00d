"""What the log knows about the major upgrades of a database with standbys (docs/decisions/major-upgrades.md)."""

import re
from typing import Literal

import msgspec

from ..specs.containers import Mount

Phase = Literal["checking", "copying", "switching", "completed", "failed", "reverted"]
"""See `responses.UpgradeView`."""
NEXT_PHASE: dict[Phase, Phase] = {"checking": "copying", "copying": "switching", "switching": "completed"}

_MAJOR = re.compile(r"(?:^|/)(?:postgres|postgis):(\d{1,3})|[:-]pg(\d{1,3})")
"""Finds the major version in `postgres:17-alpine`, `postgis/postgis:17-3.5` and `pgvector/pgvector:pg17`."""


def major_version(image: str) -> int:
    """Return the major version in an image's name, or 0 if the name has none. Either way, a member refuses data of
    another version."""
    found = _MAJOR.search(image)
    return 0 if found is None else int(found[1] or found[2])


class Edition(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """An image, and the data that belongs to it. volume: the cluster's name for the source of the mount."""

    image: str
    mount: Mount
    volume: str
    pinned: str = ""


class Switch(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A database has changed its edition at this time of day. retired: all volumes that it has left so far."""

    former: Edition
    current: Edition
    retired: tuple[str, ...]
    at_ms: int
    is_revert: bool = False

    def describe_edits(self) -> str:
        """Describe the edits that a Compose file from before the switch needs."""
        old, new = self.former.mount, self.current.mount
        what = "change the volume's `name` from" if new.external or new.exact_name else "rename the volume"
        target = "" if old.target == new.target else f", mounted at {new.target}"
        return f"set `image: {self.current.image}`, and {what} {old.source} to {new.source}{target}"


class Upgrade(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The last attempt to upgrade a service, which began with the log entry `number`.

    template, group, engines: what the service and its database had at that time. reason: why it has failed. switch: the
    last switch, which may belong to an earlier attempt.
    """

    service: str
    number: int
    phase: Phase
    target: Edition
    template: int
    group: int
    engines: tuple[str, ...]
    reason: str = ""
    switch: Switch | None = None

    @property
    def successor(self) -> str:
        """The temporary service in which the new version is prepared."""
        return f"{self.service}-upgrade"

    @property
    def is_active(self) -> bool:
        return self.phase in NEXT_PHASE

    @property
    def refuses_clients(self) -> bool:
        return self.is_active and self.phase != "checking"
