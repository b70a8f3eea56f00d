"""Decides when visitors have left a drained host."""

from __future__ import annotations

from collections.abc import Collection

from raftyard.actors.dns.addresses import record_type
from raftyard.actors.parsing.printable import printable
from raftyard.actors.problems.words import some

from .printing import Answer

NOTICE_S = 15.0
"""How long load balancers and keepalived get to notice that the health URL fails."""
SPREAD_S = 5.0
"""Added to the TTL, for the provider's other name servers and for requests in progress."""


class LeavingVisitors:
    """Follows the answers to `GET /dns` during the drain of one node."""

    def __init__(self, node: str, began_s: float) -> None:
        self.staying: list[str] = []
        """The names whose records will keep pointing at its host."""
        self.node = node
        self._began_s = self._listed_s = began_s

    def wait_for(self, dns: Answer, drained: Collection[str], now_s: float) -> str:
        """Say what has yet to happen, or nothing. `drained` are all nodes that are drained."""
        host = next((host for host in dns["hosts"] if self.node in host["nodes"]), None)
        if host is None or len(dns["hosts"]) == 1 or not set(host["nodes"]).issubset(drained):
            return ""
        others = [other for other in dns["hosts"] if not set(other["nodes"]).issubset(drained)]
        spare = [at for other in others for at, state in other["states"].items() if state != "down"]
        types = set(map(record_type, spare))
        movable = [record for record in dns["results"] if record["is_managed"] and record["type"] in types]
        listing = [record for record in dns["results"] if set(record["addresses"]).intersection(host["addresses"])]
        self.staying = list(dict.fromkeys([record["name"] for record in listing if record not in movable]))
        zones = {record["zone"] for record in listing if record in movable}
        if pending := [zone for zone in dns["zones"] if zone["name"] in zones or not zone["is_read"]]:
            self._listed_s = now_s
            why = "".join([printable(f" ({zone['problem']})") for zone in pending if zone["problem"]][:1])
            return f"still in the DNS records of {some([zone['name'] for zone in pending], 'zone')}{why}"
        ttl_s = max([record["ttl_s"] for record in movable], default=0)
        if movable and now_s < self._listed_s + ttl_s + SPREAD_S:
            return f"withdrawn from DNS, waiting for the TTL of {ttl_s} s"
        if others and now_s < self._began_s + NOTICE_S:
            return f"giving load balancers {NOTICE_S:g} s to notice"
        return ""
