"""SendWindow: how many commands a front door has in flight, so that an overloaded group still answers in time.

A command in the log is applied even if its caller has left. If all commands entered the log at once, each would wait
longer than the last, until none was answered in time. The surplus therefore waits at the door, where it can be refused.
"""

import math

IN_FLIGHT_SHARE = 0.2
"""The part of its timeout that a command should spend in flight."""
MARGIN = 1.5
"""A command that has waited at the door needs this many times as long as the last one took, or it is refused."""


class SendWindow:
    """Learns from each answer how many commands the group applies within that time."""

    __slots__ = ("_fastest_s", "needed_s", "size")

    def __init__(self) -> None:
        self.size = math.inf
        self.needed_s = 0.0
        """How much time must be left for a command that is sent now."""
        self._fastest_s = math.inf

    def note_answer(self, took_s: float, in_flight: int, timeout_s: float) -> None:
        """Note how long a command took. `in_flight` counts it, and the commands that were ahead of it."""
        if took_s < self._fastest_s:
            self._fastest_s = took_s
        # A long round trip is no overload, and needs a large window.
        wanted_s = max(timeout_s * IN_FLIGHT_SHARE, 2 * self._fastest_s)
        self.size = in_flight * wanted_s / took_s if took_s else math.inf
        self.needed_s = MARGIN * took_s
