"""Decides whether a node is ready or down, and says why. Pure.

A silent node may have a grace period. Each service has a limit for it: its own, or the cluster's. The node is down when
the first limit has passed. Replicas with a longer limit are lost from then on, but are not replaced yet.

As long as the replicas of a host show signs of life, only its server is missing, and the time counts from the last
sign.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

REPLACE_AFTER_S = 10.0
"""The default for nodes with real replicas on several hosts, which outlive a restart of the server and a short cut."""
RESTART_S = 90.0
"""The shortest limit if the server has announced its restart."""
WITHOUT_SERVER_S = 300.0
"""After this time, signs of life no longer count, because nobody restarts or updates these replicas."""


class Silence(NamedTuple):
    """For how long a node has not answered, and what else is known about its host."""

    server_ms: int = 0
    replicas_ms: int | None = None
    """The time since the last sign of life from its replicas, if there was any."""
    replicas_answer: bool = False
    is_restart_announced: bool = False

    @property
    def counted_ms(self) -> int:
        """The part of the silence that counts against a grace period."""
        if self.replicas_ms is None or self.server_ms >= WITHOUT_SERVER_S * 1_000:
            return self.server_ms
        return min(self.server_ms, self.replicas_ms)

    def extend_limit_s(self, limit_s: float) -> float:
        """Extend a limit for an announced restart, unless the replicas have fallen silent, too, as in a reboot."""
        is_recent = self.replicas_ms is not None and self.replicas_ms < self.server_ms + REPLACE_AFTER_S * 1_000
        is_rebooting = is_recent and not self.replicas_answer
        return max(limit_s, RESTART_S) if self.is_restart_announced and not is_rebooting else limit_s

    def exceeds_limit(self, limit_s: float) -> bool:
        return self.counted_ms >= self.extend_limit_s(limit_s) * 1_000


class NodeFacts(NamedTuple):
    """Everything that the status of a node depends on."""

    is_ready: bool
    """Its status in the log."""
    answers: bool
    silence: Silence = Silence()
    grace_s: float | None = None
    """The shortest limit of the cluster and the node's services. None without a grace period."""
    engine: Literal["working", "lost", "unknown"] = "working"
    """Unknown until a node with real replicas has reported to this leader."""
    leader_has_majority: bool = True


class StatusChange(NamedTuple):
    status: Literal["ready", "down"]
    reason: str


def decide_status(facts: NodeFacts) -> StatusChange | None:
    """Return the new status of a node with the reason, or None if it keeps its status."""
    if not facts.is_ready:
        can_run_replicas = facts.answers and facts.engine == "working"
        return StatusChange("ready", "it answers and can run replicas again") if can_run_replicas else None
    if facts.engine == "lost":
        return StatusChange("down", "its container engine does not answer")
    # Without a majority, the leader may be the one that is cut off, and the others would lose healthy replicas.
    if facts.answers or not facts.leader_has_majority:
        return None
    silence = facts.silence
    reason = f"it has not answered for {silence.server_ms / 1_000:.1f} s"
    if facts.grace_s is None:
        return StatusChange("down", reason)
    if not silence.exceeds_limit(facts.grace_s):
        return None
    if silence.replicas_answer and silence.server_ms >= WITHOUT_SERVER_S * 1_000:
        return StatusChange("down", f"{reason}; its replicas still run, but nothing supervises them")
    if silence.extend_limit_s(facts.grace_s) > facts.grace_s:
        return StatusChange("down", f"{reason}, and its announced restart may only take {RESTART_S:g} s")
    return StatusChange("down", f"{reason}, and its grace period is {facts.grace_s:g} s")
