"""Decides when an ACME authority may be asked for which domain, and remembers that across restarts.

The numbers keep within the limits of Let's Encrypt (https://letsencrypt.org/docs/rate-limits/): five failures per
domain and hour, 1,152 failures in a row of which one is forgiven each day, and 300 orders in three hours.
"""

from collections.abc import Collection
from pathlib import Path

import msgspec

from ...storage.durable_files import replace_file

_HOUR_S, _DAY_S = 3_600.0, 86_400.0
_PAUSES_S = ((1, 60.0), (2, 300.0), (3, 900.0), (4, 1_800.0), (50, _HOUR_S), (100, 6 * _HOUR_S))
"""Pairs of a number of consecutive failures and the pause that applies up to that number. Beyond the last pair, the
pause is a day."""
_PER_HOUR = 5
_MAX_FAILURES_ON_REQUEST = 500
"""After this many failures in a row, deployments no longer end the pause. Otherwise, a busy CI would reach the
limit."""
_ORDERS_S, _MOST_ORDERS = 3 * _HOUR_S, 300
_MOST_RETRIES = _MOST_ORDERS // 2
"""Domains that keep failing may only use half of the orders. The rest is reserved for new domains and renewals."""
_LONGEST_WAIT_S = 7 * _DAY_S
"""None of the authority's rate limits lasts longer than this."""
_FORGOTTEN_S = 30 * _DAY_S


class Failures(msgspec.Struct, frozen=True, kw_only=True):
    """The attempts for a domain since its last certificate. Times are in seconds since 1970."""

    count: int = 0
    latest_s: tuple[float, ...] = ()
    """When the last five attempts ended."""
    reason: str = ""
    """Why the last attempt failed, and what to do. Empty during the first attempt."""
    refused_until_s: float = 0.0
    """The time until which the authority has asked us to wait."""


class _Stored(msgspec.Struct, kw_only=True):
    authority: str
    orders_s: list[float] = []
    domains: dict[str, Failures] = {}


class Attempts:
    """The attempts at one authority, stored in a file. Attempts at other authorities do not count. Methods that change
    the file raise OSError."""

    def __init__(self, file: Path, authority: str) -> None:
        self._file = file
        try:
            stored = msgspec.json.decode(file.read_bytes(), type=_Stored)
        except OSError, msgspec.DecodeError:
            stored = None
        self._stored = stored if stored and stored.authority == authority else _Stored(authority=authority)
        self._tried: set[str] = set()
        """The domains that were tried since this program has started, and since they were last added."""
        self.requested: set[str] = set()
        """The domains whose pause a deployment has ended. The limits of the authority still apply."""

    def failures(self, domain: str) -> Failures:
        return self._stored.domains.get(domain, Failures())

    def next_of(self, domains: Collection[str], now_s: float) -> str | None:
        """Select the domain to try now, among the domains that need a certificate. The one with the fewest failures
        comes first."""
        self._tried.intersection_update(domains)
        self.requested.intersection_update(domains)
        ready = [domain for domain in domains if self._is_due(domain, now_s)]
        first = min(ready, key=lambda domain: self.failures(domain).count, default=None)
        return first if first is not None and self.allows(first, now_s) else None

    def allows(self, domain: str, now_s: float) -> bool:
        """Check whether the authority may be asked for a domain now."""
        orders = sum(now_s - at_s <= _ORDERS_S for at_s in self._stored.orders_s)
        return self._is_due(domain, now_s) and orders < (_MOST_RETRIES if self.failures(domain).count else _MOST_ORDERS)

    def begin(self, domain: str, now_s: float) -> None:
        """Record the start of an attempt. It counts as failed until it succeeds, because this program may end first."""
        before = self.failures(domain)
        latest_s = (*before.latest_s, now_s)[-_PER_HOUR:]
        self._tried.add(domain)
        self.requested.discard(domain)
        self._stored.domains[domain] = Failures(count=before.count + 1, latest_s=latest_s, reason=before.reason)
        self._stored.orders_s = [*self._stored.orders_s, now_s][-_MOST_ORDERS:]
        self._save(now_s)

    def fail(self, domain: str, now_s: float, reason: str, refused_until_s: float = 0.0) -> None:
        begun = self.failures(domain)
        self._stored.domains[domain] = Failures(
            count=begun.count,
            latest_s=(*begun.latest_s[:-1], now_s),
            reason=reason,
            refused_until_s=min(refused_until_s, now_s + _LONGEST_WAIT_S),
        )
        self._save(now_s)

    def succeed(self, domain: str, now_s: float) -> None:
        self._stored.domains.pop(domain, None)
        self._save(now_s)

    def _is_due(self, domain: str, now_s: float) -> bool:
        failures = self.failures(domain)
        if not failures.latest_s or now_s < failures.latest_s[-1] - _DAY_S:  # The clock was wrong.
            return True
        if now_s < failures.refused_until_s or sum(now_s - at_s <= _HOUR_S for at_s in failures.latest_s) >= _PER_HOUR:
            return False
        if domain in self.requested and failures.count < _MAX_FAILURES_ON_REQUEST:
            return True
        # Whoever restarts the server or adds the domain again has probably corrected something.
        is_new = domain not in self._tried
        pause_s = next((0.0 if is_new else pause_s for most, pause_s in _PAUSES_S if failures.count <= most), _DAY_S)
        return now_s >= failures.latest_s[-1] + pause_s

    def _save(self, now_s: float) -> None:
        self._stored.domains = {
            name: failures
            for name, failures in self._stored.domains.items()
            if any(now_s - at_s < _FORGOTTEN_S for at_s in failures.latest_s)
        }
        replace_file(self._file, msgspec.json.encode(self._stored))
