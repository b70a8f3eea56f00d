"""A leader's information about another member: how far its log matches, and what is in flight to it."""

from collections import deque
from enum import Enum

WIDE = 1 << 30
"""A window without a limit, so that only the configuration applies."""


class ProgressState(Enum):
    PROBE = "probe"
    """The matching part of the logs is not known, so one message is sent at a time."""
    REPLICATE = "replicate"
    """The logs match up to what was sent, so messages follow each other without waiting for answers."""
    SNAPSHOT = "snapshot"
    """The member needs entries that are no longer in the log, so it receives the snapshot in parts."""


class Sending:
    """The progress of sending a snapshot to a member, in bytes."""

    __slots__ = ("index", "total", "received", "asked", "moved_ns")

    def __init__(self, index: int, now_ns: int) -> None:
        self.index = index
        self.total = -1
        """The size of the snapshot, or -1 until its first part has been read."""
        self.received = 0
        """What has arrived from the beginning without a gap."""
        self.asked = 0
        """How many bytes have been requested from the caller for sending. Those between `received` and this offset are
        in flight."""
        self.moved_ns = now_ns
        """When `received` last increased, or the parts were last sent again."""


class Progress:
    """Entries up to `match` are durable on the member, and `next` is sent next. Always match < next."""

    __slots__ = (
        "match",
        "next",
        "state",
        "last_heard_ns",
        "round",
        "told_commit",
        "told_ns",
        "inflight",
        "inflight_bytes",
        "window",
        "snapshot",
    )

    def __init__(self, next_index: int, now_ns: int) -> None:
        self.match = 0
        self.next = next_index
        self.state = ProgressState.PROBE
        self.last_heard_ns = now_ns
        self.round = 0
        """The newest confirmation round that the member has answered."""
        self.told_commit = 0
        """The commit index in the last message to the member. While it is behind the leader's, the member is told."""
        self.told_ns = now_ns
        """When entries were last sent to the member."""
        self.inflight: deque[tuple[int, int]] = deque()
        """(last index, bytes) of each unanswered message with entries, oldest first."""
        self.inflight_bytes = 0
        self.window = WIDE
        """The maximum number of messages with entries in flight, in addition to the limits of the configuration.

        The member rejects messages whose predecessor has not arrived. If the network reorders messages, sending all
        of them again after each rejection would cause even more rejections. Therefore, a rejection reduces this
        number to one, and each success doubles it.
        """
        self.snapshot: Sending | None = None

    def sent(self, last_index: int, size: int) -> None:
        self.inflight.append((last_index, size))
        self.inflight_bytes += size

    def acknowledged(self, match: int) -> None:
        """Record that the member has all entries up to `match`. Answers may be late or duplicated, so `match` must
        never decrease."""
        self.match = match
        if self.next <= match:
            self.next = match + 1
        if self.window < WIDE:
            self.window *= 2
        inflight = self.inflight
        while inflight and inflight[0][0] <= match:
            self.inflight_bytes -= inflight.popleft()[1]

    def send_snapshot(self, index: int, now_ns: int) -> Sending:
        """Start sending a snapshot. If an older one was being sent, its parts are discarded."""
        self.state = ProgressState.SNAPSHOT
        self.clear_inflight()
        self.snapshot = sending = Sending(index, now_ns)
        return sending

    def probe(self, next_index: int) -> None:
        self.snapshot = None
        self.state = ProgressState.PROBE
        self.next = max(next_index, self.match + 1)
        self.window = 1
        self.clear_inflight()

    def replicate(self) -> None:
        self.snapshot = None
        self.state = ProgressState.REPLICATE
        self.clear_inflight()

    def forget(self) -> None:
        """Reset the progress of a member that has restarted, because it may have lost entries."""
        self.match = 0
        self.probe(self.next)

    def clear_inflight(self) -> None:
        self.inflight.clear()
        self.inflight_bytes = 0
