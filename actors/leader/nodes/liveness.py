"""Determines which nodes respond, and which do not. Pure, because it receives the time.

Nodes are numbers, and their data is in columns, so a tick evaluates thousands of them in microseconds.
"""

from collections.abc import Sequence

import numpy as np

from ...state.values.number_runs import Ints, Mask
from ...units import NS_PER_MS
from ..ticks import TICK_MS

DOWN_AFTER_MS = 600
"""The silence after which a node is down. By then, a worker has missed three messages of the control loop (every 200
ms), or a voter six of Raft's heartbeats (by default every 100 ms). Real hosts then get a grace period before their
replicas are replaced: see status.py."""
SILENT_AFTER_MS = 2_000
"""The silence after which plans leave a node out, although it is still in its grace period."""
NEVER = -1


class Liveness:
    """Records when the last message of each node arrived, in nanoseconds of the leader's clock."""

    def __init__(self, now_ns: int, heartbeat_ms: int = TICK_MS) -> None:
        self.down_after_ms = DOWN_AFTER_MS + max(0, heartbeat_ms - TICK_MS)
        """The silence after which a node is down. It grows with the heartbeat interval, to allow the same delay."""
        self._heard: Ints = np.zeros(0, dtype=np.int64)
        self._known: Ints = np.zeros(0, dtype=np.int64)
        """Silence before this time does not count."""
        # A new leader has not heard from any node yet, so the time before does not count.
        self._since_ns = now_ns
        self._ticked_ns = now_ns

    def set_node_count(self, nodes: int, now_ns: int) -> None:
        """Set the number of nodes. A node that has just joined gets time to respond, and one that returns counts as
        new."""
        new = nodes - self._heard.size
        if new > 0:
            self._heard = np.append(self._heard, np.full(new, NEVER, dtype=np.int64))
            self._known = np.append(self._known, np.full(new, now_ns, dtype=np.int64))

    def record_answer(self, number: int, at_ns: int) -> None:
        if number < self._heard.size and at_ns > self._heard[number]:
            self._heard[number] = at_ns

    def tick(self, now_ns: int, passed: int = 1) -> None:
        """Record a tick that was due after `passed` intervals of TICK_MS. If it is late, this process was busy, so the
        delay does not count as silence of the nodes."""
        late_ns = now_ns - self._ticked_ns - passed * TICK_MS * NS_PER_MS
        self._ticked_ns = now_ns
        if late_ns > TICK_MS * NS_PER_MS:
            self._since_ns = now_ns
            # A grace period is only extended. If it began again, it would never end on a leader that is always busy.
            self._known = np.minimum(np.maximum(self._heard, self._known) + late_ns, now_ns)

    def changed_nodes(self, now_ns: int, is_present: Mask, is_ready: Mask) -> tuple[list[int], list[int]]:
        """Find the ready nodes that have stopped answering, and the down nodes that answer again."""
        limit_ns = self.down_after_ms * NS_PER_MS
        if self._heard.size and now_ns - int(self._heard.min()) < limit_ns and is_ready.all():
            return [], []  # The usual case: all nodes are ready and respond. Small arrays cost as much as large ones.
        since = np.maximum(np.maximum(self._heard, self._known), self._since_ns)
        is_silent = now_ns - since >= limit_ns
        answers = (self._heard != NEVER) & (now_ns - self._heard < limit_ns // 2)
        down = np.flatnonzero(is_ready & is_silent)
        ready = np.flatnonzero(is_present & ~is_ready & answers)
        return down.tolist(), ready.tolist()

    def oldest_answer_ns(self, nodes: Mask) -> int:
        """Return the oldest of these nodes' latest answers: all of them have answered since that time."""
        return int(self._heard[nodes].min()) if self._heard.size == nodes.size and nodes.any() else NEVER

    def silent_nodes(self, now_ns: int, for_ms: int) -> Mask:
        """Select the nodes that have not answered for this long, without the time in which this process was busy."""
        return now_ns - np.maximum(self._heard, self._known) >= for_ms * NS_PER_MS

    def silence_ms(self, now_ns: int, number: int) -> int:
        """Return for how long a node has been silent, or 0 if it has only just joined."""
        if number >= self._heard.size:
            return 0
        return (now_ns - max(int(self._heard[number]), int(self._known[number]))) // NS_PER_MS

    def lost_nodes(self, now_ns: int, numbers: Sequence[int], after_s: float) -> list[int]:
        """Select the nodes that have been silent for this long."""
        since_ns = now_ns - int(after_s * 1_000) * NS_PER_MS
        return [
            number
            for number in numbers
            if number < self._heard.size
            and max(int(self._heard[number]), int(self._known[number]), self._since_ns) <= since_ns
        ]
