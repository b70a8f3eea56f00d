"""Describes records and hosts for users."""

from collections.abc import Mapping

from ...dns.addresses import record_type
from ...dns.plans import Entry
from ...dns.verdicts import Verdict
from ...responses import DnsHostView, DnsRecordView, DnsZoneView
from ...state.values.dns import DnsZone
from .base import DnsBase


def describe_zone(zone: DnsZone, problem: str, *, is_read: bool) -> DnsZoneView:
    return DnsZoneView(
        name=zone.name, provider=zone.provider, is_private=zone.is_private, is_read=is_read, problem=problem
    )


def describe_entry(zone: DnsZone, entry: Entry) -> DnsRecordView:
    return {
        "name": entry.record.name,
        "type": entry.record.type,
        "zone": zone.name,
        "addresses": list(entry.record.addresses),
        "wanted": list(entry.wanted),
        "is_managed": not entry.foreign,
        "note": entry.foreign or ("" if entry.wanted else "no host is ready for visitors"),
        "ttl_s": entry.record.ttl_s,
    }


def describe_lookup(name: str, addresses: tuple[str, ...]) -> DnsRecordView:
    return {
        "name": name,
        "type": ", ".join(sorted(set(map(record_type, addresses)))),
        "zone": "",
        "addresses": list(addresses),
        "wanted": list(addresses),
        "is_managed": False,
        "note": "",
    }


def describe_hosts(base: DnsBase, verdicts: Mapping[str, Verdict]) -> list[DnsHostView]:
    return [
        {
            "nodes": base.nodes_of(host.host_id),
            "addresses": list(host.addresses),
            "states": {address: verdicts[address] for address in host.addresses if address in verdicts},
        }
        for host in base.web_hosts()
    ]
