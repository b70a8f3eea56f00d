"""How the replicas of a service are replaced. `scheduling/replacement.py` decides it, and the log records it."""

from typing import Literal

import msgspec

Order = Literal["stop-first", "start-first"]
FailureAction = Literal["pause", "continue", "rollback"]


class Replacement(msgspec.Struct, frozen=True, kw_only=True, array_like=True):
    """The policy in effect for the updates, restarts and drains of a service, which may differ from its spec.

    A service with a canary starts first, and is reversible. The `why_…` fields are only shown to users; no decision
    depends on them.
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
    """Whether a replica stops before its successor opens the same data. If so, the old version must not return to that
    data automatically."""


CAUTIOUS = Replacement(
    why_stops_first="its update_config does not say start-first",
    why_not_rolled_back="its update_config does not say rollback",
)
"""The policy of a new service until the leader has chosen one. It is part of the state, so never change it."""
