"""Decides how long the replicas of a silent node are waited for. Pure, because it receives the time.

Each service has a limit: its own, or that of the cluster. A node is down when the first limit of its replicas has
passed. Those with a longer one are lost from then on, but are not replaced yet.

As long as the replicas of a host show signs of life, only its server is missing, and the time counts from the last
sign.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ..state.machine import ClusterState
from ..state.values.number_runs import Mask
from ..state.values.records import NodeRecord
from ..transport.host_table import ReplicaSign
from ..units import NS_PER_MS, NS_PER_S
from .liveness import Liveness

SILENT_AFTER_MS = 2_000
"""From then on, plans are made without the node."""
REPLACE_AFTER_S = 10.0
"""The default for nodes with real replicas on several hosts, which outlive a restart of the server and a short cut."""
RESTART_S = 90.0
"""The shortest limit if the server has announced its restart."""
WITHOUT_SERVER_S = 300.0
"""After this time, signs of life no longer count, because nobody restarts or updates these replicas."""
DOUBT_MS = 10_000
"""For how long a node's report is waited for after an election or a silence. Its engine may not answer."""


class GracePeriods:
    """The result of the last `look`."""

    def __init__(self, liveness: Liveness, replica_sign: Callable[[str], ReplicaSign | None]) -> None:
        self._liveness = liveness
        self._replica_sign = replica_sign
        self.silent: dict[str, float] = {}
        """The nodes that do not answer but are not down yet, each with its limit in seconds."""
        self.awaited: tuple[tuple[str, str], ...] = ()
        """(service, node) where the node is down, but the limit of the service has not passed."""
        self.in_doubt: tuple[str, ...] = ()
        """The nodes whose replicas may have ended unnoticed, because they have not reported since the election, or
        since they were silent."""
        self._doubted_until_ns: dict[str, int] = {}

    def confirmed(self, node: str) -> None:
        """A node has reported that its replicas still run."""
        self._doubted_until_ns[node] = 0

    def look(self, state: ClusterState, now_ns: int, has_engine: Mapping[str, bool]) -> Mask | None:
        """The nodes whose grace period has not ended, or None if no node has any. `has_engine` is what nodes have
        reported, by name: nobody waits for one that answers while its engine does not."""
        self.silent, self.awaited, self.in_doubt = {}, (), ()
        table, has_grace = state.node_table(), state.with_grace_period()
        if not table.count(has_grace):
            return None
        spared = has_grace.copy()
        is_quiet = self._liveness.silent(now_ns, self._liveness.down_after_ms) | ~table.ready
        for node in table.among(has_grace & table.is_present & is_quiet):
            silence_ms = self._liveness.silence_ms(now_ns, node.number)
            sign = None if node.engine else self._replica_sign(node.host_id)
            default_s, limits_s = _limits_s(state, node, _least_s(node, sign, silence_ms / 1_000, now_ns))
            waited_ms = silence_ms
            if sign is not None and silence_ms < WITHOUT_SERVER_S * 1_000:
                waited_ms = min(silence_ms, (now_ns - sign.heard_ns) // NS_PER_MS)
            if node.status == "ready":
                limit_s = min([default_s, *limits_s.values()])
                spared[node.number] = waited_ms < limit_s * 1_000
                if silence_ms >= SILENT_AFTER_MS:
                    self.silent[node.name] = max(limit_s, WITHOUT_SERVER_S if sign and sign.is_current else 0)
                    self._doubted_until_ns.pop(node.name, None)
            elif has_engine.get(node.name, True):
                self.awaited += tuple([(name, node.name) for name in limits_s if waited_ms < limits_s[name] * 1_000])
        ready, until_ns = table.among(has_grace & table.ready), now_ns + DOUBT_MS * NS_PER_MS
        self.in_doubt = tuple(
            [node.name for node in ready if now_ns < self._doubted_until_ns.setdefault(node.name, until_ns)]
        )
        return spared


def _least_s(node: NodeRecord, sign: ReplicaSign | None, silence_s: float, now_ns: int) -> float:
    """An announced restart does not count if the replicas have fallen silent, too: the host is rebooting."""
    is_recent = sign is not None and (now_ns - sign.heard_ns) / NS_PER_S < silence_s + REPLACE_AFTER_S
    has_ended = sign is not None and is_recent and not sign.is_current
    return RESTART_S if node.is_restarting and not has_ended else 0.0


def _limits_s(state: ClusterState, node: NodeRecord, least_s: float) -> tuple[float, dict[str, float]]:
    """The limit of the cluster for this node, and that of each service with replicas there."""
    default_s = state.settings().replace_after_s or REPLACE_AFTER_S
    services = map(state.service_table().all.__getitem__, state.tasks_on(node.name).desired().service_numbers())
    limits_s = {one.name: max(least_s, one.spec.replace_after_s or default_s) for one in services}
    return max(least_s, default_s), limits_s
