"""Decides when visitors have left a drained host."""

from collections.abc import Iterable
from typing import NamedTuple

from ..problems.words import some
from ..responses import DnsHostView, DnsList, DnsRecordView, DrainReason

NOTICE_S = 15.0
"""How long load balancers and keepalived get to notice that the health URL fails."""
SPREAD_S = 5.0
"""Added to the TTL, for the provider's other name servers and for requests in progress."""


class Visitors(NamedTuple):
    """What must still happen before visitors have left a host, and the DNS names that will keep pointing at it."""

    waiting: tuple[DrainReason, ...] = ()
    staying: tuple[str, ...] = ()


class _Withdrawal(NamedTuple):
    """When the records were first seen without the host, and for how long resolvers may keep the earlier ones."""

    seen_s: float
    ttl_s: int


class LeavingVisitors:
    """Remembers since when nodes are drained, and since when their hosts are missing from DNS."""

    def __init__(self) -> None:
        self._drained_s: dict[str, float] = {}
        self._withdrawals: dict[str, _Withdrawal] = {}

    def note_drained(self, nodes: Iterable[str], now_s: float) -> None:
        """Record which nodes are drained now, and forget all others."""
        self._drained_s = {node: self._drained_s.get(node, now_s) for node in nodes}
        self._withdrawals = {node: known for node, known in self._withdrawals.items() if node in self._drained_s}

    def nodes_in_dns(self) -> list[str]:
        """List the drained nodes whose hosts are not yet known to have been withdrawn from DNS."""
        return [node for node in self._drained_s if node not in self._withdrawals]

    def judge(self, node: str, dns: DnsList, now_s: float) -> Visitors:
        """Report whether visitors have left a node's host. They only leave if all of its nodes are drained, and there
        is another host."""
        host = next((host for host in dns["hosts"] if node in host["nodes"]), None)
        if host is None or len(dns["hosts"]) == 1 or not self._is_drained(host):
            self._withdrawals.pop(node, None)
            return Visitors()
        others = [other for other in dns["hosts"] if not self._is_drained(other)]
        spare = [address for other in others for address, state in other["states"].items() if state != "down"]
        types = {"AAAA" if ":" in address else "A" for address in spare}
        movable = [record for record in dns["results"] if record["is_managed"] and record["type"] in types]
        listing = [record for record in dns["results"] if set(record["addresses"]).intersection(host["addresses"])]
        staying = tuple(dict.fromkeys([record["name"] for record in listing if record not in movable]))
        listed_in = [record["zone"] for record in listing if record in movable]
        reason = self._wait_for_dns(node, dns, movable, listed_in, now_s)
        if reason is None and others and now_s < max([self._drained_s[name] for name in host["nodes"]]) + NOTICE_S:
            sentence = f"giving load balancers {NOTICE_S:g} s to notice"
            reason = {"kind": "load-balancers", "names": [], "sentence": sentence}
        return Visitors(() if reason is None else (reason,), staying)

    def _is_drained(self, host: DnsHostView) -> bool:
        return all(node in self._drained_s for node in host["nodes"])

    def _wait_for_dns(
        self, node: str, dns: DnsList, movable: list[DnsRecordView], listed_in: list[str], now_s: float
    ) -> DrainReason | None:
        """Say why a drain still waits for DNS, if it does.

        `listed_in` are the zones that have yet to withdraw the host. A new leader has to read each zone first, which
        does not undo a withdrawal."""
        if listed_in:
            self._withdrawals.pop(node, None)
        if node not in self._withdrawals:
            if pending := [zone for zone in dns["zones"] if zone["name"] in listed_in or not zone["is_read"]]:
                names = [zone["name"] for zone in pending]
                why = next((f" ({zone['problem']})" for zone in pending if zone["problem"]), "")
                sentence = f"still in the DNS records of {some(names, 'zone')}{why}"
                return {"kind": "dns-records", "names": names, "sentence": sentence}
            if not movable:
                return None
            self._withdrawals[node] = _Withdrawal(now_s, max([record["ttl_s"] for record in movable]))
        seen_s, ttl_s = self._withdrawals[node]
        if now_s >= seen_s + ttl_s + SPREAD_S:
            return None
        return {"kind": "dns-ttl", "names": [], "sentence": f"withdrawn from DNS, waiting for the TTL of {ttl_s} s"}
