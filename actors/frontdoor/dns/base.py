"""What the pieces of DNS upkeep share: the cluster's hosts and domains, and calls that block."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from functools import partial
from ipaddress import ip_address
from typing import Any

import msgspec

from ...dns.addresses import select_addresses
from ...dns.interface import DnsWorld
from ...dns.plans import RecordSet
from ...errors import Unavailable
from ...leader.answers.domains import DNS_ZONE
from ...messages import LeaderView, Message, NodeAnswer
from ...messages.dns import AskAboutDns, Subject
from ...state.values.dns import DnsZone, WebHost
from ...system import Actor, Promise
from ..base.part import PartContext, kept
from ..base.questions import Answers

ANSWER_S = 0.5
MAX_CALL_S = 600.0


class _Call(Message, frozen=True, kw_only=True):
    ref: int
    reply_to: str
    function: Callable[[], object]


class _Caller(Actor):
    """Runs one blocking call at a time. As many callers are started as needed, so that an unresponsive provider delays
    nothing else."""

    dedicated_thread = True

    def on_receive(self, message: Any) -> None:
        self.context.send(message.reply_to, NodeAnswer(ref=message.ref, node="", value=message.function()))


class DnsBase:
    """The state and helpers that all parts of DNS management share. Hosts are identified by the `host_id` of their
    nodes. `view` is the leader's latest view."""

    def __init__(self, shared: PartContext, world: DnsWorld, view: LeaderView) -> None:
        self.context, self.table = shared.door.context, shared.directory.hosts
        self.questions, self.sender = shared.questions, shared.sender
        self.world, self.view = world, view
        self.own: WebHost | None = None
        self._shared = shared
        self._idle_callers: list[str] = []
        self._callers = 0

    # -- the cluster

    def leader_host(self) -> str | None:
        leader = self._shared.directory.nodes.get(self._shared.claims.leader or "")
        return None if leader is None else leader.host_id

    def leads(self) -> bool:
        return self.leader_host() == self.table.host_id

    def web_hosts(self) -> list[WebHost]:
        """List the hosts that serve domains. For a host that has not announced its addresses, its address in the
        cluster is used."""
        known = {host.host_id: host for host in (*self.view.dns.hosts, self.own) if host is not None}
        hosts = dict.fromkeys([node.host_id for node in self.view.nodes if node.host_id not in self.view.hosts.workers])
        return [known.get(host) or WebHost(host_id=host, addresses=self._peer_addresses(host)[-1:]) for host in hosts]

    def reachable_hosts(self) -> list[str]:
        founder = self.view.hosts.founder
        return ["" if host == founder else host for host in (self.table.me, *self.table.connected)]

    def nodes_of(self, host: str) -> list[str]:
        return [node.name for node in self.view.nodes if node.host_id == host]

    def addresses_for(self, zone: DnsZone) -> dict[str, str]:
        """Return the addresses that the records of a zone may get, each with its host."""
        return select_addresses(self.web_hosts(), private=zone.is_private)

    def domains(self) -> list[str]:
        return sorted({site.domain for site in self.view.sites})

    def domains_in(self, zone: DnsZone) -> list[str]:
        state = self.view.dns.with_zone(zone)
        return [domain for domain in self.domains() if domain.endswith(zone.name) and state.zone_of(domain) is zone]

    def _peer_addresses(self, host: str) -> tuple[str, ...]:
        """Return the IP address at which this host reaches another one, and the address in the log."""
        if (record := self.view.hosts.find(host or self.view.hosts.founder)) is not None:
            with suppress(ValueError):  # It is a name.
                texts = self.table.routes.ip_of(record.address), record.address.rpartition(":")[0].strip("[]")
                return tuple([str(ip_address(text)) for text in texts])
        return ()

    def ask_hosts(self, hosts: Iterable[str], about: Subject) -> Promise:
        """Ask these hosts about a subject. The promise resolves to the answers that arrive in time, by host."""
        me, founder = self.context.name, self.view.hosts.founder
        doors = {host: me if host == self.table.host_id else f"{me}@{host or founder}" for host in hosts}
        asked = self.questions.ask_by_name(doors, partial(AskAboutDns, about=about), ANSWER_S)
        return asked.then(lambda got: {host: answer.value for host, answer in got.items() if answer.value is not None})

    # -- the world

    def find_own_addresses(self) -> Promise[None]:
        """Look up this host's addresses, and store them in `own`. If the network is down, the earlier addresses are
        kept."""

        def remember(host: WebHost) -> None:
            if host.addresses:
                self.own = msgspec.structs.replace(host, host_id=self.table.host_id)

        peer = "".join(self._peer_addresses(self.table.host_id)[-1:])
        return self.call(lambda: self.world.find_addresses(peer)).then(remember)

    def probe(self, addresses: Iterable[str]) -> Promise[dict[str, int]]:
        """Probe the health URL at each address, and return a promise of the statuses. Many NATs do not forward
        connections from inside, so a host behind a NAT is probed at the address at which the cluster reaches it."""
        inner = {
            host.translated: (*self._peer_addresses(host.host_id), *host.addresses[1:], host.translated)[0]
            for host in self.web_hosts()
        }
        targets = {address: inner.get(address, address) for address in addresses}
        probed = self.call(lambda: self.world.probe(list(targets.values())))
        return probed.then(lambda statuses: {address: statuses[target] for address, target in targets.items()})

    def exchange(self, name: str, expected: Sequence[RecordSet] = (), changes: Sequence[RecordSet] = ()) -> Promise:
        """Call the provider of a stored zone. The credentials are fetched each time: that needs a majority, so a
        former leader changes nothing."""

        def fetched(stored: dict[str, Any]) -> Promise:
            if changes and not self.leads():
                raise Unavailable("another host leads")
            return self.call(lambda: self.world.exchange(msgspec.convert(stored, DnsZone), expected, changes))

        return self.questions.ask_leader(DNS_ZONE(name), Unavailable(f"{name} was removed")).then(fetched)

    def call(self, function: Callable[[], object]) -> Promise:
        """Run a blocking function on another thread, and return a promise of its result."""
        if not self._idle_callers:
            self._callers += 1
            self._idle_callers.append(f"dns-caller-{self._callers}")
            self.context.spawn(_Caller, self._idle_callers[0])
        caller = self._idle_callers.pop()

        def answered(answers: Answers) -> object:
            if not answers:
                self.context.stop(caller)
                raise Unavailable(f"there is no answer within {MAX_CALL_S:g} s", hint="try again")
            self._idle_callers.append(caller)
            return answers[""].value

        return self.questions.ask_all({"": caller}, partial(_Call, function=function), MAX_CALL_S).then(answered)


@dataclass
class Recurring:
    """Something that is done again and again, but never twice at once."""

    due_s: float = 0.0
    is_running: bool = False

    def hasten(self, latest_s: float) -> None:
        self.due_s = min(self.due_s, latest_s)

    def start_if_due(self, now_s: float, pause_s: float, action: Callable[[], Promise]) -> None:
        """Start the action if it is due and not already running. If it fails, usually for lack of a leader, it is due
        again at once."""

        def ended(result: Promise) -> None:
            self.is_running = False
            if result.error is not None:
                self.due_s = 0.0

        if not self.is_running and now_s >= self.due_s:
            self.due_s, self.is_running = now_s + pause_s, True
            kept(None).then(lambda _: action()).on_settled(ended)
