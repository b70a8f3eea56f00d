"""The fence: a source only runs replicas while each heir has promised not to replace it. Times use each host's clock.

The source counts from when it asked, and the heir from when it answered, so delays only shorten a lease. An heir that
starts counts from its start. A refused connection to its server therefore promises as much as an answer. So does a
frozen server, which counts from when it continues. `programs/fence` takes the part of a source's missing server.
"""

from collections.abc import Iterable

RENEW_MS = 2_000
PROBE_AFTER_MS = 3_000
"""After this silence, a host tries to connect to the other machine."""
LOST_MS = 5_000
"""After this silence, the source asks the leader to release it from the heir."""
STOP_MS, KILL_MS = 15_000, 19_000
PROMISE_MS = 25_000
"""Invariant: LOST_MS < STOP_MS < KILL_MS < PROMISE_MS. A source has therefore ended its replicas before the promise of
any heir expires."""


class SourceLeases:
    """The leases of a source in one epoch, by the host of each target.

    Invariants: every heir is a target, and for every target, `_added_ms <= _renewed_ms`. A refused connection can
    extend a valid lease, but never revives an expired one.
    """

    def __init__(self) -> None:
        self._heirs: tuple[str, ...] = ()
        self._renewed_ms: dict[str, int] = {}
        self._confirmed: set[str] = set()
        """The targets whose servers have answered. Any other target may have become the source while this server was
        down."""
        self._added_ms: dict[str, int] = {}

    def restart_leases(self, now_ms: int) -> None:
        """Restart all lease timers, and forget which targets have answered. After a stall, this server knows no more
        than after a start."""
        self._added_ms = dict.fromkeys(self._added_ms, now_ms)
        self._renewed_ms = dict(self._added_ms)
        self._confirmed = set()

    def follow_order(self, targets: Iterable[str], heirs: tuple[str, ...], now_ms: int) -> None:
        """Adopt the targets and heirs of a new order. A new heir needs another snapshot before a failover, and counts
        from that snapshot's arrival."""
        self._added_ms = {host: self._added_ms.get(host, now_ms) for host in targets}
        self._renewed_ms = {host: self._renewed_ms.get(host, now_ms) for host in self._added_ms}
        self._renewed_ms |= {host: now_ms for host in heirs if host not in self._heirs}
        self._heirs = heirs

    def record_answer(self, host: str, asked_ms: int) -> None:
        """Renew a lease after an answer. An answer that has waited during a stall of this server says nothing about the
        time since."""
        if host in self._renewed_ms and asked_ms >= self._added_ms[host]:
            self._renewed_ms[host] = max(self._renewed_ms[host], asked_ms)
            self._confirmed.add(host)

    def record_refusal(self, host: str, asked_ms: int) -> None:
        """Extend a lease after a refused connection, but only if the lease is still valid. Once it has expired, the
        heir may have replaced this source before the heir's server stopped."""
        if host in self._renewed_ms and 0 <= asked_ms - self._renewed_ms[host] < STOP_MS:
            self._renewed_ms[host] = asked_ms

    def list_silent(self, now_ms: int, limit_ms: int) -> tuple[str, ...]:
        """List the targets that have not renewed their leases for `limit_ms`, or have never answered."""
        since_ms = self._added_ms | {host: ms for host, ms in self._renewed_ms.items() if host in self._confirmed}
        return tuple([host for host, ms in since_ms.items() if now_ms - ms >= limit_ms])

    def describe_heirs(self, now_ms: int) -> list[tuple[str, int, bool]]:
        """Return a tuple for each heir: its host, how long it has been silent, and whether its server has answered this
        server."""
        return [(host, now_ms - self._renewed_ms[host], host in self._confirmed) for host in self._heirs]

    def silence_ms(self, now_ms: int) -> int:
        """Return the longest silence of any heir."""
        return max([now_ms - self._renewed_ms[host] for host in self._heirs], default=0)

    def allows_starts(self, now_ms: int) -> bool:
        """Check whether replicas may start. They do not if the fence may be about to close."""
        return self._confirmed.issuperset(self._heirs) and self.silence_ms(now_ms) < STOP_MS - LOST_MS


class TargetPromise:
    """What a target has promised to the source of one epoch, and when it last knew that the source's machine runs."""

    def __init__(self, now_ms: int) -> None:
        self._promised_ms = self._alive_ms = now_ms

    def renew_promise(self, now_ms: int) -> None:
        self._promised_ms = self._alive_ms = now_ms

    def record_life(self, now_ms: int) -> None:
        """Record that the source's machine answers. Its replicas may be running, even without a server that could stop
        them."""
        self._alive_ms = now_ms

    def silence_ms(self, now_ms: int) -> int:
        return now_ms - self._alive_ms

    def has_expired(self, now_ms: int) -> bool:
        return now_ms - self._promised_ms >= PROMISE_MS
