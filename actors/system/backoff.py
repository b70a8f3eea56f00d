"""Pauses that grow with each failure, and the time of the next attempt."""

import msgspec

from ..units import ns_from_s


class Backoff(msgspec.Struct, frozen=True, kw_only=True):
    """An exponential backoff.

    `first_s` are the pauses after the first failures. Each further one is twice as long, up to `longest_s`."""

    first_s: tuple[float, ...]
    longest_s: float
    failures: int = 0
    pause_s: float = 0.0
    """The pause after the last failure."""
    retry_ns: int = 0
    """When that pause ends."""

    def failed(self, now_ns: int) -> Backoff:
        """The backoff after one more failure at this time."""
        if self.failures < len(self.first_s):
            pause_s = self.first_s[self.failures]
        else:
            pause_s = min(2 * self.pause_s, self.longest_s)
        return msgspec.structs.replace(
            self, failures=self.failures + 1, pause_s=pause_s, retry_ns=now_ns + ns_from_s(pause_s)
        )

    def is_due(self, now_ns: int) -> bool:
        """Whether it is time for the next attempt."""
        return now_ns >= self.retry_ns
