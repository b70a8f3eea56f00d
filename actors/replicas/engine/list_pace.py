"""Limits how often an Engine reads its list. One list costs the engine as much as a tenth of a replica's start.

The limit is an average. Each step towards a start waits for a list, so a few lists may follow each other at once.
"""

from ...units import NS_PER_MS

MIN_INTERVAL_MS = 50
INTERVAL_PER_REPLICA_MS = 0.5
"""The interval grows by this much per replica, because longer lists take more time. It exceeds the minimum from about a
hundred replicas on."""
MAX_AHEAD_MS = 250
"""How much earlier a list may be read than with even intervals."""
GAP_PER_CHANGE_MS, MAX_GAP_MS = 20, 400
"""While several replicas are starting or stopping, each further one adds this much to the gap between two lists. The
engine needs longer than that for each of them, and more lists would only take its processor."""


class ListPace:
    """A leaky bucket for the lists of one Engine."""

    def __init__(self) -> None:
        self.interval_ns = MIN_INTERVAL_MS * NS_PER_MS
        self._even_ns = 0
        """When the next list would be allowed if all lists so far had been evenly spaced."""
        self._requested_ns = 0

    def wait_ns(self, now_ns: int, changing: int = 0) -> int:
        """Return the time until the next list is allowed, while this many replicas are starting or stopping."""
        gap_ns = min(GAP_PER_CHANGE_MS * (changing - 1), MAX_GAP_MS) * NS_PER_MS
        return max(0, self._even_ns - MAX_AHEAD_MS * NS_PER_MS - now_ns, self._requested_ns + gap_ns - now_ns)

    def note_request(self, now_ns: int) -> None:
        self._requested_ns = now_ns
        self._even_ns = max(self._even_ns, now_ns) + self.interval_ns

    def note_length(self, replicas: int) -> None:
        self.interval_ns = round(max(MIN_INTERVAL_MS, INTERVAL_PER_REPLICA_MS * replicas) * NS_PER_MS)
