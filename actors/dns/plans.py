"""Decides which record sets of a zone are ours, and which addresses they should have. No set is ever emptied."""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec

from ..state.values.dns import DnsZone
from .addresses import record_type
from .verdicts import ANSWERING, Verdict

TTL_S = 60


class RecordSet(msgspec.Struct, frozen=True, kw_only=True):
    """The records with one full name and type. Only A and AAAA have `addresses`, which are sorted."""

    name: str
    type: str
    addresses: tuple[str, ...] = ()
    ttl_s: int = TTL_S
    target: str = ""
    """The name to which a CNAME points."""


class Entry(NamedTuple):
    """An existing or missing record set, and the addresses that it should have. If the set is left alone, `foreign`
    says why."""

    record: RecordSet
    wanted: tuple[str, ...]
    foreign: str = ""


class ZonePlan(NamedTuple):
    """The plan for one zone. `names` and `addresses` are what the log should remember, as in DnsZone."""

    entries: tuple[Entry, ...]
    names: tuple[str, ...]
    addresses: tuple[str, ...]

    @property
    def changes(self) -> tuple[RecordSet, ...]:
        """The sets to write. Existing ones come first, because they have visitors."""
        changed = [entry for entry in self.entries if entry.wanted != entry.record.addresses]
        changed.sort(key=lambda entry: not entry.record.addresses)
        return tuple(msgspec.structs.replace(entry.record, addresses=entry.wanted) for entry in changed)

    @property
    def aliases(self) -> list[str]:
        """The names whose addresses only a resolver knows. A CNAME for a managed name needs no attention."""
        indirect = [entry.record for entry in self.entries if entry.record.type not in ("A", "AAAA")]
        return [record.name for record in indirect if record.target not in self.names]

    @property
    def write_test(self) -> tuple[RecordSet, ...]:
        """A set to write unchanged, which reveals credentials that can only read."""
        return tuple([entry.record for entry in self.entries if entry.record.addresses and not entry.foreign][:1])


def plan_zone(
    zone: DnsZone, domains: Collection[str], records: Sequence[RecordSet], verdicts: Mapping[str, Verdict]
) -> ZonePlan:
    """Plan the records of these domains, and of former ones. `verdicts` has the addresses of all current hosts."""
    index = _ZoneIndex(zone.name, records)
    ours = {*zone.addresses, *verdicts}
    served = {index.answering_name(domain) for domain in domains}
    entries = []
    for name in sorted({*served, *zone.names}):
        existing = [_plan_set(record, ours, verdicts) for record in index.deciding_sets(name)]
        if name in served:
            entries += existing or [_plan_new_set(name, verdicts)]
        else:
            entries += [entry for entry in existing if not entry.foreign]
    names = {entry.record.name for entry in entries if entry.wanted and not entry.foreign}
    listed = {address for entry in entries for address in entry.record.addresses if address in ours}
    return ZonePlan(tuple(entries), tuple(sorted(names)), tuple(sorted({*listed, *verdicts})))


def _plan_set(record: RecordSet, ours: Collection[str], verdicts: Mapping[str, Verdict]) -> Entry:
    if record.type == "NS":
        return Entry(record, (), "it is delegated to other name servers")
    if not record.addresses:
        return Entry(record, (), f"it follows {record.target}" if record.target else "it is an alias")
    if others := [address for address in record.addresses if address not in ours]:
        return Entry(record, record.addresses, f"{others[0]} is not one of the hosts' addresses")
    return Entry(record, _choose_addresses(record, verdicts))


def _plan_new_set(name: str, verdicts: Mapping[str, Verdict]) -> Entry:
    """Plan the record set for a new name. It is an AAAA set only if no host has an IPv4 address. Hosts often have an
    IPv6 address that the internet cannot reach, so users otherwise create AAAA sets themselves."""
    record = RecordSet(name=name, type=min(map(record_type, verdicts), default="A"))
    return Entry(record, _choose_addresses(record, verdicts))


def _choose_addresses(record: RecordSet, verdicts: Mapping[str, Verdict]) -> tuple[str, ...]:
    usable = {address: verdict for address, verdict in verdicts.items() if record_type(address) == record.type}
    answering = {address for address, verdict in usable.items() if verdict in ANSWERING}
    if not answering:
        return record.addresses
    chosen = {address for address in record.addresses if usable.get(address, "down") != "down"}
    chosen |= {address for address in answering if usable[address] == "ready"}
    return tuple(sorted(chosen if chosen & answering else chosen | answering))


class _ZoneIndex:
    """Finds the records with which a name server answers a question for an address."""

    def __init__(self, zone: str, records: Sequence[RecordSet]) -> None:
        self._zone = zone
        self._existing = {name for record in records for name in self._up_from(record.name)}
        self._delegated = {record.name for record in records if record.type == "NS"}
        self._sets: dict[str, list[RecordSet]] = {}
        for record in records:
            if record.type in ("A", "AAAA", "CNAME", "ALIAS"):
                self._sets.setdefault(record.name, []).append(record)

    def answering_name(self, domain: str) -> str:
        """Return the wildcard that answers for a domain (RFC 4592), or the domain itself. Creating a record for such a
        domain would divert its visitors from the wildcard's addresses."""
        closest = next((name for name in self._up_from(domain) if name in self._existing), self._zone)
        return f"*.{closest}" if closest != domain and f"*.{closest}" in self._sets else domain

    def deciding_sets(self, name: str) -> list[RecordSet]:
        if self._delegated.intersection(self._up_from(name)):
            return [RecordSet(name=name, type="NS")]
        return self._sets.get(name, [])

    def _up_from(self, name: str) -> Iterator[str]:
        """Yield a name and its parents below the zone."""
        while len(name) > len(self._zone):
            yield name
            name = name.partition(".")[2]
