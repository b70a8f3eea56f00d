"""How the replicas of a service are replaced. `scheduling/replacement.py` decides it, and the log records it."""

from __future__ import annotations

from typing import Literal

import msgspec

Order = Literal["stop-first", "start-first"]
FailureAction = Literal["pause", "continue", "rollback"]


class Replacement(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The policy for the updates, restarts and drains of a service, whatever its spec states.

    A service with a canary starts first, and is reversible. The reasons are for users, and nothing decides by them.
    """

    order: Order = "stop-first"
    rollback_order: Order = "stop-first"
    on_failure: FailureAction = "pause"
    has_canary: bool = False
    """New replicas are on trial beside the old ones: they must listen, and must not end."""
    is_reversible: bool = False
    """The previous version can safely return, so a failed update is rolled back unless the spec says otherwise."""
    why_stops_first: str = ""
    why_not_rolled_back: str = ""
    runs_once: bool = False
    """A replica could not run beside its successor on the same host, whatever the spec said about the order."""
    hands_over_data: bool = False
    """A replica stops before its successor opens the same data, so its version must not return to that by itself."""


CAUTIOUS = Replacement(
    why_stops_first="its update_config does not say start-first",
    why_not_rolled_back="its update_config does not say rollback",
)
"""What holds for a new service until the leader has decided otherwise. It is part of the state, so never change it."""
