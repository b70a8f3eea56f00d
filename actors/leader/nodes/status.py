"""Decides whether a node is ready or down, and healthy, degraded or broken, and says why. Pure.

A silent node may have a grace period. Each service has a limit for it: its own, or the cluster's. The node is down when
the first limit has passed. Replicas with a longer limit are lost from then on, but are not replaced yet.

As long as the replicas of a host show signs of life, only its server is missing, and the time counts from the last
sign.

A node that cannot change its replicas is broken. The replicas that still answer stay. Once none has answered for the
grace period, the node is down as well.
"""

from typing import Literal, NamedTuple

from ...state.values.records import NodeHealth

REPLACE_AFTER_S = 10.0
"""The default grace period of nodes with real replicas on several hosts. Such replicas survive a restart of the server
and a short loss of the network."""
RESTART_S = 90.0
"""The shortest limit if the server has announced its restart."""
WITHOUT_SERVER_S = 300.0
"""After this time, signs of life no longer count, because nobody restarts or updates these replicas."""
NEEDED_TO_FOLLOW = ("disk", "routes")
NEEDED_BY_REPLICAS = (*NEEDED_TO_FOLLOW, "proxy", "connector", "resolver", "firewall")
"""The parts that a host needs in order to follow changes, and the parts without which its replicas are better off
elsewhere."""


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
    engine: Literal["working", "silent", "lost", "unknown"] = "working"
    """The state of the node's engine. `silent` means that its host's engine does not respond. `lost` means the same for
    a node's own engine, and that all its replicas are lost with it. It is `unknown` until a node with real replicas has
    reported it to this leader."""
    leader_has_majority: bool = True
    health: NodeHealth = "healthy"
    """Its health in the log."""
    faulty_parts: tuple[str, ...] | None = ()
    """The parts of its host that have a condition. None until a new leader can know them."""
    has_alternative: bool = False
    """Whether another host with a working engine accepts replicas."""
    stranded_ms: int | None = None
    """For how long none of its replicas has answered while its engine is silent. None if one does, or it has none."""


class StatusChange(NamedTuple):
    status: Literal["ready", "down"]
    reason: str
    health: NodeHealth = "healthy"


def decide_status(facts: NodeFacts) -> StatusChange | None:
    """Return the new status and health of a node with the reason, or None if it keeps both."""
    health, why = _decide_health(facts)
    if change := _decide_readiness(facts):
        return change._replace(health=health)
    if health == facts.health or not facts.leader_has_majority:
        return None
    return StatusChange("ready" if facts.is_ready else "down", why, health)


def _decide_health(facts: NodeFacts) -> tuple[NodeHealth, str]:
    """Decide the health of a node, and give the reason. Avoiding a host only helps if there is another one, so nothing
    changes if all hosts have the same trouble."""
    parts = facts.faulty_parts or ()
    may_break = facts.has_alternative or facts.health == "broken"
    if facts.engine == "silent" and may_break:
        return "broken", "its container engine does not respond"
    if not facts.answers and may_break and any(part in NEEDED_TO_FOLLOW for part in parts):
        return "broken", "it cannot store what the cluster decides"
    may_return = facts.answers or not facts.silence.exceeds_limit(facts.grace_s or REPLACE_AFTER_S)
    if (facts.faulty_parts is None or (may_return and facts.engine == "unknown")) and facts.health != "healthy":
        return facts.health, ""
    faulty = [part for part in NEEDED_BY_REPLICAS if part in parts]
    if faulty and (facts.has_alternative or facts.health != "healthy"):
        return "degraded", f"these parts of its host do not work: {', '.join(faulty)}"
    return "healthy", "all parts of its host work again" if facts.answers else "its host no longer reports any fault"


def _decide_readiness(facts: NodeFacts) -> StatusChange | None:
    if not facts.is_ready:
        can_run_replicas = facts.answers and facts.engine == "working"
        return StatusChange("ready", "it answers and can run replicas again") if can_run_replicas else None
    if facts.engine == "lost":
        return StatusChange("down", "its container engine does not answer")
    # Without a majority, the leader may be the one that is cut off, and the others would lose healthy replicas.
    if not facts.leader_has_majority:
        return None
    return _decide_if_stranded(facts) if facts.answers else _decide_if_silent(facts)


def _decide_if_stranded(facts: NodeFacts) -> StatusChange | None:
    limit_s = facts.grace_s or REPLACE_AFTER_S
    if not facts.has_alternative or facts.stranded_ms is None or facts.stranded_ms < limit_s * 1_000:
        return None
    return StatusChange("down", f"its container engine does not respond, and no replica has for {limit_s:g} s")


def _decide_if_silent(facts: NodeFacts) -> StatusChange | None:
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
