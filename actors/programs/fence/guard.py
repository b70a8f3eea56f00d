"""Decides when the fence closes without the server. Times are on a monotonic clock.

An heir only takes over after this machine has been silent for 25 s. So any answer from the heir's machine extends a
lease here, whatever the state of its server. Our own server begins to count anew after each restart, and may keep
restarting. This program does not reset its count when that happens.
"""

from collections.abc import Iterable
from typing import NamedTuple

PROBE_AFTER_MS, STOP_MS = 3_000, 15_000
GRACE_S = 3
"""The time between the stop signal and the kill."""
_SERVER_FIRST_MS = 1_000
"""A server that is working gets this head start, because it also runs the hooks of services."""
_STALL_MS, _SPARED_MS = 5_000, 3_000


class Lease(NamedTuple):
    """What the server knows about one heir of a stack. It `is_confirmed` if the heir has answered this server."""

    stack: str
    epoch: int
    heir: str
    ip: str
    port: int
    services: tuple[str, ...]
    silence_ms: int
    is_confirmed: bool

    @property
    def key(self) -> tuple[str, int, str]:
        return self.stack, self.epoch, self.heir


class Guard:
    """The leases of all stacks of this host."""

    def __init__(self) -> None:
        self.leases: list[Lease] = []
        self._renewed_ms: dict[tuple[str, int, str], int] = {}
        self._told_ms = self._spared_until_ms = 0
        self._looked_ms: int | None = None

    def follow_server(self, leases: Iterable[Lease], told_ms: int) -> None:
        before = self._renewed_ms
        self._renewed_ms = {}
        self.leases = list(leases)
        self._told_ms = told_ms
        for lease in self.leases:
            renewed_ms = told_ms - lease.silence_ms
            known_ms = before.get(lease.key, renewed_ms)
            self._renewed_ms[lease.key] = max(known_ms, renewed_ms) if lease.is_confirmed else known_ms

    def list_overdue(self, now_ms: int) -> list[Lease]:
        """List the leases that have not been renewed for a while, so that their heirs' machines should be probed."""
        return [lease for lease in self.leases if PROBE_AFTER_MS <= now_ms - self._renewed_ms[lease.key] < STOP_MS]

    def record_answer(self, lease: Lease, asked_ms: int) -> None:
        """Extend a lease that is still valid. Once a lease has expired, only the server can find out which host has the
        stack."""
        if lease.key in self._renewed_ms and 0 <= asked_ms - self._renewed_ms[lease.key] < STOP_MS:
            self._renewed_ms[lease.key] = asked_ms

    def list_fenced(self, now_ms: int) -> list[str]:
        """List the services that must not run. This has to be called at least every second."""
        if self._looked_ms is not None and now_ms - self._looked_ms >= _STALL_MS:
            self._spared_until_ms = now_ms + _SPARED_MS  # The server may have stalled, too, and have news soon.
        self._looked_ms = now_ms
        if now_ms < self._spared_until_ms:
            return []
        limit_ms = STOP_MS + (_SERVER_FIRST_MS if now_ms - self._told_ms < _SERVER_FIRST_MS else 0)
        expired = [lease for lease in self.leases if now_ms - self._renewed_ms[lease.key] >= limit_ms]
        return sorted({service for lease in expired for service in lease.services})
