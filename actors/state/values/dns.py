"""The DNS zones whose records the cluster manages, and where visitors reach its hosts. Only cluster 0 has these."""

import msgspec


class DnsZone(msgspec.Struct, frozen=True, kw_only=True):
    """A zone at a provider. `settings` contain credentials, and `index` is the log entry that stored them."""

    name: str
    provider: str
    settings: dict[str, str] = {}
    is_private: bool = False
    """Whether its records get the private addresses of the hosts."""
    index: int = 0
    names: tuple[str, ...] = ()
    """The names whose records are managed, including former domains."""
    addresses: tuple[str, ...] = ()
    """The addresses that count as ours. A removed host's address stays until no record has it."""


class WebHost(msgspec.Struct, frozen=True, kw_only=True):
    """The IP addresses at which a host serves domains, the preferred ones first. `host_id` is as in its nodes."""

    host_id: str = ""
    addresses: tuple[str, ...] = ()
    translated: str = ""
    """The address that no interface has, because it is translated. The host's own network may not reach it."""


class DnsState(msgspec.Struct, frozen=True, kw_only=True):
    """Zones are ordered by name. `hosts` include some that were removed, because records may still point at them."""

    zones: tuple[DnsZone, ...] = ()
    hosts: tuple[WebHost, ...] = ()

    def find_zone(self, name: str) -> DnsZone | None:
        return next((zone for zone in self.zones if zone.name == name), None)

    def zone_of(self, domain: str) -> DnsZone | None:
        """Return the innermost zone that contains a domain."""
        around = [zone for zone in self.zones if f".{domain}".endswith(f".{zone.name}")]
        return max(around, key=lambda zone: len(zone.name), default=None)

    def with_zone(self, new: DnsZone) -> DnsState:
        zones = [new, *[zone for zone in self.zones if zone.name != new.name]]
        return DnsState(zones=tuple(sorted(zones, key=lambda zone: zone.name)), hosts=self.hosts)

    def with_host(self, new: WebHost) -> DnsState:
        return DnsState(zones=self.zones, hosts=(*[host for host in self.hosts if host.host_id != new.host_id], new))

    def without_secrets(self) -> DnsState:
        zones = [msgspec.structs.replace(zone, settings={}) for zone in self.zones]
        return DnsState(zones=tuple(zones), hosts=self.hosts)

    def without_hosts(self) -> DnsState:
        """Forget all addresses, so that a restored cluster leaves the records of its original alone."""
        return DnsState(zones=tuple([msgspec.structs.replace(zone, addresses=()) for zone in self.zones]))
