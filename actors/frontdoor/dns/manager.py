"""Drives the upkeep of DNS on one host. All hosts probe each other, and the leader's host decides."""

from collections.abc import Iterator
from functools import partial
from typing import TypedDict

from ...dns.addresses import find_owners, record_type
from ...dns.interface import DnsWorld
from ...dns.plans import TTL_S
from ...dns.verdicts import Observation, Verdict, merge_verdicts
from ...ingress.domains.messages import RecordsPending
from ...messages import DOMAIN_PUBLISHER, NOBODY, LeaderView
from ...messages.dns import Subject
from ...problems.dns import provider_problem, record_problems
from ...problems.kinds import problem
from ...problems.words import some
from ...responses import DnsList, DnsRecordView, ProblemView
from ...state.values.commands import RecordWebHost
from ...system import Promise
from ..base.part import PartContext, kept
from .base import DnsBase, Recurring
from .keeper import ZoneKeeper
from .lookups import Lookups
from .views import describe_entry, describe_hosts, describe_lookup, describe_zone

ROUND_S = 2.0
ADDRESSES_S = 600.0
"""How often a host checks whether its addresses have changed."""


class ProbeReport(TypedDict):
    """What a host tells the leader's host. Fields are only added."""

    verdicts: dict[str, Verdict]
    problems: dict[str, str]
    """Why the host cannot use the provider, by zone."""


class DnsManager:
    """Keeps the records of managed DNS zones up to date. Without zones, it has no timer, and only follows the leader's
    views."""

    def __init__(self, shared: PartContext, world: DnsWorld, view: LeaderView) -> None:
        self.base = DnsBase(shared, world, view)
        self._lookups = Lookups(self.base)
        self._keepers: dict[tuple[int, int], ZoneKeeper] = {}
        """The keeper of each zone. The key is the zone's index and the term in which this host leads, or 0 if it does
        not lead."""
        self._observations: dict[str, Observation] = {}
        self._reports: dict[str, ProbeReport] = {}
        self._verdicts: dict[str, Verdict] = {}
        self._announcing = Recurring()
        self._has_rounds = False

    def follow_view(self, view: LeaderView) -> None:
        base, before = self.base, self.base.view
        base.view = view
        if base.table.is_worker or base.table.has_left:
            return
        self._announcing.start_if_due(base.context.now(), ADDRESSES_S, self._announce_addresses)
        term = view.term if base.leads() else 0
        zones = {(zone.index, term): zone for zone in view.dns.zones}
        self._keepers = {key: self._keepers.get(key) or ZoneKeeper(base, zone) for key, zone in zones.items()}
        for key, zone in zones.items():
            self._keepers[key].zone = zone
        if zones and not self._has_rounds:
            self._begin_round()
        if base.leads():
            self._delay_certificates(before)
            self._watch_records()

    def _watch_records(self) -> None:
        records = self._list_records()
        listed = {address for record in records for address in record["addresses"]}
        self._lookups.refresh(self._names_to_look_up(), listed, is_troubled=any(self._record_problems(records)))
        for keeper in self._keepers.values():
            if any(self._record_problems([record for record in records if record["zone"] == keeper.zone.name])):
                keeper.expect_edits()

    def _announce_addresses(self) -> Promise:
        def announce(_: None) -> Promise | None:
            own = self.base.own
            if own is None or own in self.base.view.dns.hosts:
                return None
            return self.base.sender.change(RecordWebHost(host=own), NOBODY)

        return self.base.find_own_addresses().then(announce)

    def _delay_certificates(self, before: LeaderView) -> None:
        """Delay the certificates of new domains whose records are still to be created. A certificate authority would
        refuse a domain that has no record yet."""
        known = {site.domain for site in before.sites}
        for keeper in self._keepers.values():
            new = [name for name in self.base.domains_in(keeper.zone) if name not in known]
            if set(new).difference(keeper.zone.names) and not keeper.problem:
                self.base.context.send(DOMAIN_PUBLISHER, RecordsPending(domains=tuple(new)))

    # -- rounds

    def _begin_round(self) -> None:
        base, began_s = self.base, self.base.context.now()
        self._has_rounds = bool(self._keepers) and not base.table.has_left
        if not self._has_rounds:
            self._observations, self._reports, self._verdicts = {}, {}, {}
            return

        def ended(_: Promise) -> None:
            base.questions.later(max(0.0, began_s + ROUND_S - base.context.now()), self._begin_round)

        # Without domains, no web server runs.
        addresses = [address for zone in base.view.dns.zones if base.view.sites for address in base.addresses_for(zone)]
        probed = base.probe(addresses)
        probed.then(partial(self._take_statuses, began_s))
        probed.on_settled(ended)

    def _take_statuses(self, began_s: float, statuses: dict[str, int]) -> None:
        base, known, now_s = self.base, self._observations, self.base.context.now()
        self._observations = {
            address: known.get(address, Observation()).after_probe(began_s, now_s, is_ready=status == 200)
            for address, status in statuses.items()
        }
        if base.leads():
            hosts = [host for host in base.reachable_hosts() if host not in base.view.hosts.workers]
            base.ask_hosts(hosts, "probes").then(self._update_zones)
        else:
            for keeper in self._keepers.values():
                keeper.check_access()

    def _update_zones(self, reports: dict[str, ProbeReport]) -> None:
        self._reports, self._verdicts = reports, {}
        seen = {host: report["verdicts"] for host, report in reports.items()}
        for keeper in self._keepers.values():
            verdicts = merge_verdicts(self.base.addresses_for(keeper.zone), seen)
            self._verdicts |= verdicts
            keeper.update_records(verdicts)

    # -- what others learn

    def ask_leader(self, about: Subject) -> Promise:
        """Ask the leader's host about a subject. The promise resolves to its answer, or to None if there is none."""
        host = self.base.leader_host()
        return kept(None) if host is None else self.base.ask_hosts([host], about).then(lambda got: got.get(host))

    def describe(self, about: Subject) -> ProbeReport | DnsList | list[ProblemView] | None:
        keepers = self._keepers.values()
        if about == "probes":
            verdicts = {address: seen.verdict for address, seen in self._observations.items()}
            return ProbeReport(verdicts=verdicts, problems={keeper.zone.name: keeper.problem for keeper in keepers})
        if not self.base.leads():
            return None
        records = self._list_records()
        if about == "problems":
            return [*self._record_problems(records), *self._zone_problems(), *self._address_problems(records)]
        zones = [describe_zone(keeper.zone, keeper.problem, is_read=keeper.plan is not None) for keeper in keepers]
        hosts = describe_hosts(self.base, self._verdicts) if self.base.view.sites else []
        return DnsList(metadata={"count": len(records)}, results=records, zones=zones, hosts=hosts)

    def _names_to_look_up(self) -> list[str]:
        """List the names whose addresses no provider reports, so that they have to be resolved. Managed names are left
        out: looking up a record that is about to be created would make resolvers cache its absence."""
        zones = [keeper.zone for keeper in self._keepers.values() if keeper.plan is not None or not keeper.problem]
        told = {domain for zone in zones for domain in self.base.domains_in(zone)}
        aliases = [name for keeper in self._keepers.values() if keeper.plan is not None for name in keeper.plan.aliases]
        return [*aliases, *[domain for domain in self.base.domains() if domain not in told]]

    def _list_records(self) -> list[DnsRecordView]:
        resolved = {name: self._lookups.resolved.get(name, ()) for name in self._names_to_look_up()}
        plans = [(keeper.zone, keeper.plan) for keeper in self._keepers.values() if keeper.plan is not None]
        records = [describe_entry(zone, entry) for zone, plan in plans for entry in plan.entries]
        for record in records:
            if record["name"] in resolved:
                record["addresses"] = record["wanted"] = list(resolved.pop(record["name"]))
        return [*records, *[describe_lookup(name, addresses) for name, addresses in resolved.items()]]

    def _record_problems(self, records: list[DnsRecordView]) -> Iterator[ProblemView]:
        return record_problems(records, find_owners(self.base.web_hosts()), self._lookups.dead, TTL_S)

    def _zone_problems(self) -> Iterator[ProblemView]:
        base = self.base
        for keeper in self._keepers.values():
            zone, usable = keeper.zone, base.addresses_for(keeper.zone)
            if keeper.problem:
                yield provider_problem(zone.name, keeper.problem)
                continue
            for host, report in sorted(self._reports.items()):
                if host != base.table.host_id and (why := report["problems"].get(zone.name)):
                    yield provider_problem(zone.name, why, base.table.address_of(host or base.view.hosts.founder))
            lacking = [host.host_id for host in base.web_hosts() if host.host_id not in usable.values()]
            if lacking and not zone.is_private:
                nodes = [node for host in lacking for node in base.nodes_of(host)]
                yield problem("dns-no-address", zone=zone.name, names=some(nodes))

    def _address_problems(self, records: list[DnsRecordView]) -> Iterator[ProblemView]:
        """Report withdrawn addresses of hosts that consider themselves ready. Other problems explain the rest."""
        types = {record["type"] for record in records if record["is_managed"]}
        for address, host in find_owners(self.base.web_hosts()).items():
            is_ready = host in self._reports and self._reports[host]["verdicts"].get(address) == "ready"
            if is_ready and self._verdicts.get(address) == "down" and record_type(address) in types:
                yield problem("dns-withdrawn", address=address)
