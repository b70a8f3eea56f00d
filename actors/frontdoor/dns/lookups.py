"""Finds out where domains resolve to, and whether the hosts there answer. Runs on the leader's host."""

from collections.abc import Collection

from ...dns.addresses import is_loopback
from ...system import Promise
from .base import DnsBase, Recurring

CALM_S, TROUBLED_S = 600.0, 30.0
"""How often names are looked up. `TROUBLED_S` applies while a problem or a drain may make somebody edit records."""
PROBE_S = 5.0


class Lookups:
    def __init__(self, base: DnsBase) -> None:
        self.resolved: dict[str, tuple[str, ...]] = {}
        self.dead: list[str] = []
        """Addresses of hosts that are unreachable or removed, and whose web server does not answer either."""
        self._base = base
        self._resolving, self._probing = Recurring(), Recurring()
        self._occasion: tuple[object, ...] = ()

    def refresh(self, names: list[str], listed: Collection[str], *, is_troubled: bool) -> None:
        """Look up these names when that is due. `listed` are the addresses in all known records."""
        base, now_s, hosts = self._base, self._base.context.now(), self._base.web_hosts()
        known = {address for host in (*base.view.dns.hosts, *hosts) for address in host.addresses}
        reachable = base.reachable_hosts()
        in_use = {address for host in hosts if host.host_id in reachable for address in host.addresses}
        away = sorted(known - in_use)
        if (occasion := (names, away, base.view.draining)) != self._occasion:
            self._occasion, self._resolving.due_s = occasion, now_s
        elif is_troubled or base.view.draining:
            self._resolving.hasten(now_s + TROUBLED_S)
        if names and not all(map(is_loopback, in_use)):
            self._resolving.start_if_due(now_s, CALM_S, lambda: self._resolve(names))
        suspects = [address for address in away if address in listed]
        self.dead = [address for address in self.dead if address in suspects]
        if suspects:
            self._probing.start_if_due(now_s, PROBE_S, lambda: base.probe(suspects).then(self._take_statuses))

    def _resolve(self, names: list[str]) -> Promise:
        return self._base.call(lambda: self._base.world.resolve(names)).then(self._take_addresses)

    def _take_addresses(self, resolved: dict[str, tuple[str, ...]]) -> None:
        self.resolved = resolved

    def _take_statuses(self, statuses: dict[str, int]) -> None:
        self.dead = [address for address, status in statuses.items() if not status]
