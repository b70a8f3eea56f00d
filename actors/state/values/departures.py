"""What the state records of a service that has left the file of its stack, but is not removed yet.

`state/releases/departure_choice.py` explains the design.
"""

from typing import Literal

import msgspec

Resource = Literal["data", "port", "name", "address", "subnet", "device", "room"]
Phase = Literal["serving", "handed-over", "stopped", "returned"]
"""serving: it runs, with its domains and proxied ports. handed-over: it runs, but its successors have taken the domains
and ports that they share with it. stopped: it was in the way of a successor. returned: it serves again, because the
release has failed."""


class Obstacle(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """Something that a successor needs, and cannot have while the leaving service runs."""

    successor: str
    resource: Resource
    name: str = ""
    is_new: bool = False
    """Whether the successor was added by this release, so that the previous release does not need it."""


class Leaver(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """A service that a deployment omits, but only removes once the release has succeeded. If it has `obstacles`, it
    stops at once, unless it `stays_for` others."""

    name: str
    obstacles: tuple[Obstacle, ...] = ()
    stays_for: tuple[str, ...] = ()
    outdated: dict[str, int] = {}
    """See `Departure` for both."""


class Departure(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """How far a service has come in leaving its stack."""

    release: int
    """The first release that lacks the service."""
    first_index: int
    last_index: int
    """The log entries of the first and the last deployment that has omitted it."""
    since_ms: int = 0
    """The time of the last deployment that omitted the service, on the cluster clock."""
    phase: Phase = "serving"
    obstacles: tuple[Obstacle, ...] = ()
    opened_by: str = ""
    """A successor that has started on the service's data. After that, the service never returns automatically."""
    displaced: dict[str, str] = {}
    """The successors that were stopped so that the service could return, each with a description of its failure, if it
    had failed."""
    held_until_ms: int = 0
    """The service is not removed before this time, because its successor may be failing its visitors."""
    handed_over_ms: int = 0
    """When its domains and ports were last handed over."""
    stays_for: tuple[str, ...] = ()
    """The services that wait for it to stop. A worker is removed just before the first of them starts. A service with
    `obstacles` stops once no job is running."""
    outdated: dict[str, int] = {}
    """The services that may still use it, because their mounted settings were edited while they ran. Each has the ID of
    the first task that gets the new settings."""

    @property
    def keeps_addresses(self) -> bool:
        """Whether it has the domains and proxied ports that it shares with its successors."""
        return self.phase in ("serving", "returned")
