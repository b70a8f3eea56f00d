"""Records which assignments each node has received and confirmed, in columns."""

import numpy as np

from ..state.values.number_runs import Ints, Mask
from ..units import NS_PER_MS

RESEND_MS = 300
"""The interval at which unconfirmed assignments are sent again."""
NEVER = -1


class SentAssignments:
    """What the leader has sent to each node, by the node's number. A version is a version of the node's assignments,
    and times are nanoseconds on the leader's clock."""

    def __init__(self) -> None:
        self._confirmed: Ints = np.zeros(0, dtype=np.int64)
        self._sent: Ints = np.zeros(0, dtype=np.int64)
        self._sent_ns: Ints = np.zeros(0, dtype=np.int64)

    def know(self, nodes: int) -> None:
        """Set the number of nodes."""
        new = nodes - self._sent.size
        if new > 0:
            nothing = np.full(new, NEVER, dtype=np.int64)
            self._confirmed = np.append(self._confirmed, nothing)
            self._sent = np.append(self._sent, nothing)
            self._sent_ns = np.append(self._sent_ns, nothing)

    def due(self, now_ns: int, versions: Ints, is_present: Mask) -> list[int]:
        """Nodes that have not confirmed their latest version, unless it was just sent, in the order in which they
        joined."""
        if (self._confirmed == versions).all():
            return []  # the usual case
        is_behind = is_present & (self._confirmed != versions)
        is_on_its_way = (self._sent == versions) & (now_ns - self._sent_ns < RESEND_MS * NS_PER_MS)
        return np.flatnonzero(is_behind & ~is_on_its_way).tolist()

    def sent(self, number: int, version: int, now_ns: int) -> None:
        self._sent[number], self._sent_ns[number] = version, now_ns

    def confirmed(self, number: int, version: int) -> None:
        if number < self._confirmed.size:
            self._confirmed[number] = version

    def note_ignored(self, number: int) -> None:
        """Stop waiting for the answer of a node that has ignored its assignments."""
        if number < self._sent.size:
            self._sent[number] = NEVER

    def forget(self, number: int) -> None:
        """Send a node's assignments again, because its answer may have been lost."""
        if number < self._confirmed.size:
            self._confirmed[number] = NEVER
