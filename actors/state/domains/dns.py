"""Applies commands about DNS zones, and about the addresses that their records get."""

from msgspec.structs import replace

from ..tables.cluster_tables import ClusterTables, Handlers
from ..values import commands as c
from ..values.changes import Change
from ..values.records import Outcome, Refused

MAX_ZONES = 50
MAX_REMOVED_HOSTS = 10


def store_zone(tables: ClusterTables, change: Change, command: c.StoreDnsZone) -> Outcome:
    """Add a zone, or replace its settings."""
    zone, known = replace(command.zone, index=change.index), tables.dns.find_zone(command.zone.name)
    if known is not None:
        zone = replace(zone, names=known.names, addresses=known.addresses)
    elif len(tables.dns.zones) >= MAX_ZONES:
        raise Refused("exists", f"there are {MAX_ZONES} DNS zones, which is the maximum; remove some")
    tables.dns = tables.dns.with_zone(zone)
    change.emit("dns-zone-added", zone=zone.name, provider=zone.provider)
    return Outcome()


def remove_zone(tables: ClusterTables, change: Change, command: c.ForgetDnsZone) -> Outcome:
    if tables.dns.find_zone(command.name) is None:
        raise Refused("unknown-zone", f"there is no DNS zone {command.name}")
    tables.dns = replace(tables.dns, zones=tuple([zone for zone in tables.dns.zones if zone.name != command.name]))
    change.emit("dns-zone-removed", zone=command.name)
    return Outcome()


def claim_records(tables: ClusterTables, _: Change, command: c.ClaimDnsRecords) -> Outcome:
    if (zone := tables.dns.find_zone(command.zone)) is None:
        return Outcome(duplicate=True)
    tables.dns = tables.dns.with_zone(replace(zone, names=command.names, addresses=command.addresses))
    return Outcome()


def record_host(tables: ClusterTables, _: Change, command: c.RecordWebHost) -> Outcome:
    hosts, present = tables.dns.with_host(command.host).hosts, {node.host_id for node in tables.nodes.present()}
    forgotten = [host for host in hosts if host.host_id not in present][:-MAX_REMOVED_HOSTS]
    tables.dns = replace(tables.dns, hosts=tuple([host for host in hosts if host not in forgotten]))
    return Outcome()


HANDLERS: Handlers = {
    c.StoreDnsZone: store_zone,
    c.ForgetDnsZone: remove_zone,
    c.ClaimDnsRecords: claim_records,
    c.RecordWebHost: record_host,
}
