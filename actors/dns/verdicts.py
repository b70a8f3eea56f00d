"""Turns probes of the health URL into a verdict about each address.

Every host probes all addresses. So a new leader knows for how long an address has been failing, and a leader that has
lost its public network does not withdraw everybody else.
"""

from collections.abc import Collection, Mapping
from typing import Literal, NamedTuple

from .addresses import record_type

DOWN_AFTER_S = 7.5
"""How long an address has to fail before it is down. This is counted from the first probe that fails, so about ten
seconds have passed since the last good one."""
BACK_AFTER_S = 60.0
Verdict = Literal["ready", "failing", "down", "returning"]
"""The state of a host. `failing` and `returning` are transitions between the other two, and change no record."""
ANSWERING = ("ready", "returning")
_PRECEDENCE: tuple[Verdict, ...] = ("returning", "ready", "failing", "down")


class Observation(NamedTuple):
    """What one host knows about an address."""

    verdict: Verdict = "ready"
    since_s: float = 0.0

    def after_probe(self, began_s: float, now_s: float, *, is_ready: bool) -> Observation:
        match self.verdict, is_ready:
            case "ready", False:
                return Observation("failing", began_s)
            case "down", True:
                return Observation("returning", now_s)
            case "returning", False:
                return Observation("down")
            case "failing", True:
                return Observation("ready")
            case "failing", False if now_s - self.since_s >= DOWN_AFTER_S:
                return Observation("down")
            case "returning", True if now_s - self.since_s >= BACK_AFTER_S:
                return Observation("ready")
        return self


def merge_verdicts(owners: Mapping[str, str], reports: Mapping[str, Mapping[str, Verdict]]) -> dict[str, Verdict]:
    """Judge each address by the reports of the other hosts: it works if any of them reaches it. The owner's own report
    only counts if no other host has reported on the address, or if no host reaches any other, as behind a firewall that
    only admits a CDN."""
    by_others = {
        address: [seen[address] for host, seen in reports.items() if host != owner and address in seen]
        for address, owner in owners.items()
    }
    reached = {record_type(address) for address, verdicts in by_others.items() if _best(verdicts) in ANSWERING}
    merged = {}
    for address, verdicts in by_others.items():
        own = reports.get(owners[address], {}).get(address)
        is_enough = bool(verdicts) and record_type(address) in reached
        merged[address] = _best(verdicts) if own is None or is_enough else own
    return merged


def _best(verdicts: Collection[Verdict]) -> Verdict:
    return min(verdicts, key=_PRECEDENCE.index) if verdicts else "failing"
