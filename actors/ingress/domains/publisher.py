"""DomainPublisher: tells the web server which domains route to which published ports, and obtains certificates.

    Cluster       ── ClusterSites, KnownCertificates ──> DomainPublisher ── serve ──> WebServer
                  <── NewCertificates ─────────────────                  ── obtain ─> Issuer
    PortPublisher ── PortsOpen ────────────────────────>

It has its own thread, because both are other processes that may take time to answer.
"""

from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from ...messages import DOMAIN_PUBLISHER, HOST, DescribeDomains, Message, NodeAnswer, cluster_actor
from ...messages.request_log import CountRequests, ReadRequests
from ...other_hosts.host_table import HostTable
from ...problems.domains import PENDING, ClosedDomain, DomainReport, expiring
from ...problems.words import some
from ...programs.request_log import UNLOGGED
from ...rollouts.guards import guard_digests
from ...state.specs.domains import PortClaim, Site
from ...state.specs.service import Domain, HostPort
from ...state.values.certificates import CertificateRecord, best_for, lacks_trust, without_key
from ...storage.disk_space import is_disk_full, is_disk_unwritable
from ...system import Actor, Timer
from ...system.backoff import Backoff
from ...units import NS_PER_MS, NS_PER_S, ns_from_s
from ..fault_reporter import FaultReporter
from ..ports.proxy_interface import PortsOpen
from ..ports.rival_ports import substitute_for
from ..requests.haproxy_log import encode_owner, is_owner_in
from ..requests.reader import RequestReader
from .haproxy_config import PROOF, PROOF_ELSEWHERE
from .inherited_guards import inherited_sites
from .issuer import Issuer
from .messages import (
    ClusterSites,
    FindPortOwner,
    HostLeft,
    KnownCertificates,
    NewCertificates,
    PublisherStarted,
    RecordsPending,
)
from .readiness_watch import AskLostHosts, ReadinessWatch
from .selection import Selection
from .strict_routes import beside_guards, with_strictness
from .taken_ports import Claims, PortOwner, TakenPorts, find_claimant
from .web_server import Route, WebServer, WebServerAway, WebServerBroken

_POLL_S, _SOON_S = 1.0, 0.2
_RESTS_S = 10.0
"""How long a rest lasts. While all is well and nothing changes, the polls during a rest only check whether the web
server is running."""
_BACKOFF = Backoff(first_s=(1.0, 3.0, 7.0, 15.0), longest_s=15.0)
"""The pauses between attempts to start the web server. Each attempt starts a process, which keeps failing while, for
example, another program has its port."""
_KNOWN_S = 15.0
"""The domains that were served before a start are kept for this time after the first leader has answered, until all
clusters and ports are known."""
_STORED_S = 5.0
"""How long a new certificate may take until it is in the log. After that, it is sent again: authorities only issue a
few for the same domain per week."""
_RECORDS_S = 15.0
"""How long to wait before asking an authority for a domain whose DNS records are being created."""
_WATCH_S = 10.0
"""How often a host without domains checks whether another program has the web ports."""
_RESERVED = "this is the domain of the dashboard; give the service another one, or change DASHBOARD_DOMAIN"
_REQUEST_READER = "request-log"
_LOOPBACK = {"0.0.0.0": "127.0.0.1", "::": "::1"}


class Websites(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of the DomainPublisher. `host` is the address of published ports that specify none. `address`,
    `http_port` and `https_port` say where the web server listens."""

    server: WebServer
    issuer: Issuer
    has_own_authority: bool = False
    """Whether even public domains get certificates that browsers do not trust."""
    dashboard: Route | None = None
    """The route to this server's dashboard. No service gets any path of its domain."""
    host: str = "127.0.0.1"
    address: str = "127.0.0.1"
    http_port: int = 80
    https_port: int = 443
    taken_ports: TakenPorts | None = None
    ask_lost_hosts: AskLostHosts | None = None
    open_dns: Callable[[], Any] | None = None
    """Returns the `DnsWorld`, which is only loaded when it is needed."""
    request_log: Path | None = None
    """The folder of the web server's request log, if it has one."""

    @property
    def dashboard_domain(self) -> str:
        return "" if self.dashboard is None else self.dashboard.domain


def dashboard_route(domain: str, host: str, port: int) -> Route:
    """Return the route to the server that listens at this address.

    It uses HTTPS, so that the server sees the same origin as the browser. Only a server with a token speaks HTTPS, so
    a web server that outlives it never exposes one that is started without a token."""
    settings = Domain(name=domain, protocol="https")
    return Route(domain=domain, path="", host=_LOOPBACK.get(host, host), port=port, settings=settings, owner=UNLOGGED)


class _Sent(NamedTuple):
    """A new certificate, the digest of its predecessor, and when it was sent to the log."""

    certificate: CertificateRecord
    replaces: str
    at_ns: int


class _Poll(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the DomainPublisher to itself when it is time to compare what is served with what should be."""


class DomainPublisher(Actor):
    """The domains of all clusters on this host."""

    dedicated_thread = True

    def __init__(self, settings: Websites, hosts: HostTable | None = None) -> None:
        super().__init__()
        self._server = settings.server
        self._readiness = ReadinessWatch(settings.server, hosts or HostTable(), settings.ask_lost_hosts)
        self._settings = settings
        self._taken_ports = settings.taken_ports
        self._dashboard = settings.dashboard_domain
        self._dashboard_problem = ""
        self._claims: dict[str, tuple[PortClaim, ...]] = {}
        self._watch_at_s = 0.0
        self._port_owner: PortOwner | None = None
        """Who had the web ports at the last attempt to serve."""
        self._issuer = settings.issuer
        self._selection = Selection(uses_acme=bool(settings.issuer.port))
        self._http_port = settings.http_port
        self._host = _LOOPBACK.get(settings.host, settings.host)
        self._sites: dict[str, tuple[Site, ...]] = {}
        self._ports: dict[tuple[str, str, HostPort], int] = {}
        self._certificates: KnownCertificates | None = None
        """None until there is a leader. Hosts that only run replicas get none, and serve no domains."""
        self._unstored: dict[str, _Sent] = {}
        """New certificates that are not in the log yet, by domain."""
        self._records_due_s: dict[str, float] = {}
        self._served: tuple[Route, ...] = ()
        self._served_sites: dict[str, tuple[Site, ...]] = {}
        self._certified: frozenset[str] = frozenset()
        """The domains whose certificates the web server has."""
        self._tried: tuple[Route, ...] = ()
        self._outdated: tuple[str, ...] | None = None
        """The domains that are not served as they should be, if the reason is that the disk takes no writes."""
        self._away = ""
        """Why the web server did not serve the routes. Empty if it did."""
        self._backoff = _BACKOFF
        """When the web server is tried again after a failure."""
        self._is_broken = False
        """Whether the reason in `_away` is a fault of the web server itself."""
        self._before: dict[tuple[str, str], Route] = {}
        """The routes that were served before a restart, and whose sites and ports have not been reported again yet."""
        self._known_ns: int | None = None
        self._site_ports: dict[tuple[str, str, str, str], HostPort] = {}
        """The published port of each site, by cluster, service, domain and path."""
        self._owners: dict[str, str] = {}
        """The cluster that has each domain."""
        self._problems: dict[str, str] = {}
        """What was reported about each domain."""
        self._renewals: dict[str, str] = {}
        """Why certificates that are still valid cannot be renewed, by domain."""
        self._lacks = ""
        """The program that has to be installed."""
        self._timer: Timer | None = None
        self._rests_until_ns = 0

    def on_start(self) -> None:
        """Adopt the routes of a web server that has kept running since before a restart."""
        self._report_fault = self._server.report_fault = FaultReporter(self.context, "haproxy").report
        self._report_routes = FaultReporter(self.context, "routes").report
        self._served = tuple([route for route in self._server.served() if route.domain not in (PROOF, PROOF_ELSEWHERE)])
        self._before = {(route.domain, route.path): route for route in self._served}
        if self._served:
            self._poll_after(_POLL_S)
        self.context.send(HOST, PublisherStarted())

    def on_stop(self) -> None:
        """Leave the web server running without this program, if possible."""
        self._server.close()
        self._issuer.close()

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case ClusterSites():
                self._note_sites(message)
                self._note_claims(message)
            case FindPortOwner():
                owner = self._find_next_owner(message)
                had_owner = self._taken_ports is not None and self._taken_ports.has_had_owner()
                answer = NodeAnswer(ref=message.ref, node=DOMAIN_PUBLISHER, value=(owner, had_owner))
                self.context.send(message.reply_to, answer)
            case KnownCertificates():
                self._certificates = message
                if self._known_ns is None:
                    self._known_ns = self.context.now_ns() + ns_from_s(_KNOWN_S)
                self._poll_after(0)
            case RecordsPending() if self._issuer.port:
                self._records_due_s |= dict.fromkeys(message.domains, self.context.now() + _RECORDS_S)
            case HostLeft():
                self._certificates = None
                self._sites = {}
                self._served = ()
                with suppress(OSError):  # It has ended, and only its files remain.
                    self._server.serve((), {})
                    self._note_serving(())
                self._report_fault("")
                self._report_routes("")
            case PortsOpen():
                self._readiness.note_ports(message)
                keys = [(port.cluster, port.service, port.port) for port in message.ports]
                # While the proxy restarts, its ports have no number.
                ports = {
                    key: port.number or self._ports.get(key, 0) for key, port in zip(keys, message.ports, strict=True)
                }
                if ports != self._ports:
                    self._ports = ports
                    self._poll_after(0)
            case DescribeDomains():
                if message.retries:
                    self._retry_certificates(message.cluster, message.retries)
                answer = NodeAnswer(ref=message.ref, node=message.name, value=self._report_of(message.cluster))
                self.context.send(message.reply_to, answer)
            case ReadRequests() | CountRequests():
                if not self.context.is_alive(_REQUEST_READER):
                    self.context.spawn(RequestReader, _REQUEST_READER, self._settings.request_log)
                self.context.send(_REQUEST_READER, message)
            case _Poll():
                if self.context.now_ns() < self._rests_until_ns and self._server.is_running():
                    self._timer = self.context.after_aligned(_POLL_S, _Poll())
                else:
                    self._poll()
        self._readiness.update_answer(self._served, self.context.now())

    def _note_sites(self, message: ClusterSites) -> None:
        if message.drained_hosts is not None:
            self._readiness.drained = message.drained_hosts
        if message.sites != self._sites.get(message.cluster):
            if not message.sites:  # For a removed cluster, this may be the first message since a restart.
                self._before = {
                    key: route for key, route in self._before.items() if not is_owner_in(route.owner, message.cluster)
                }
            for site in self._sites.get(message.cluster, ()):
                if site not in message.sites:
                    self._before.pop((site.domain, site.path), None)
            self._sites[message.cluster] = message.sites
            self._poll_after(0)

    def _poll_after(self, delay_s: float) -> None:
        """Schedule the next poll, and end the current rest."""
        if self._timer is not None:
            self._timer.cancel()
        self._rests_until_ns = 0
        self._timer = self.context.after(delay_s, _Poll())

    def _poll(self) -> None:
        routes = self._routes()
        known = self._certificates
        if known is None or not (routes or self._served or self._tried):
            if self._served:
                self._poll_after(_POLL_S)  # The health URL needs no leader.
            return
        domains = tuple(dict.fromkeys([route.domain for route in routes]))
        self._lacks = ""
        if routes != self._tried or self._backoff.is_due(self.context.now_ns()) or self._were_ports_released():
            self._serve(routes, domains, known)
        self._report_fault(self._away if self._is_broken else "")
        self._report_routes(_outdated_routes(self._outdated) if self._outdated else "")
        closed = domains if self._outdated is None else self._outdated
        problems = dict.fromkeys(closed, self._away) if self._away else {}
        self._renewals = {}
        if not known.issuer:
            try:
                missing = self._obtain(domains, known.certificates)
            except OSError as error:
                missing = dict.fromkeys(domains, _unwritable(error))
            self._renewals = {name: why for name, why in missing.items() if self._is_renewal(name, known.certificates)}
            problems = {name: why for name, why in missing.items() if name not in self._renewals} | problems
        self._report(problems)
        self._poll_after(_SOON_S if PENDING in problems.values() else _POLL_S)
        if not (problems or self._renewals or self._unstored or self._before):
            self._rests_until_ns = self.context.now_ns() + ns_from_s(_RESTS_S)

    def _serve(self, routes: tuple[Route, ...], domains: tuple[str, ...], known: KnownCertificates) -> None:
        self._tried = routes
        self._away = ""
        self._is_broken = False
        self._outdated = None
        try:
            self._check_ports(routes)
            proof = self._proof(known.issuer) if routes else ()
            self._serve_with_certificates((*proof, *routes), domains, known.certificates)
            self._served = routes
            self._served_sites = dict(self._sites)
            self._backoff = _BACKOFF
            self._note_serving(routes)
            authority = next((record for record in known.certificates if record.source == "authority"), None)
            if authority is not None:
                self._server.publish_authority(without_key(authority.pem))
        except WebServerAway as error:
            self._away = str(error)
            self._lacks = error.lacks
            self._is_broken = isinstance(error, WebServerBroken)
            self._backoff = _BACKOFF if error.lacks else self._backoff.failed(self.context.now_ns())
        except OSError as error:
            self._away, self._outdated = _unwritable(error), self._find_outdated(routes)

    def _find_outdated(self, routes: tuple[Route, ...]) -> tuple[str, ...]:
        """List the domains that are not served as they should be while the disk takes no writes. The web server then
        only gets the routes that need neither a new configuration nor a certificate."""
        earlier = {route.domain for route in self._served}
        current = {route for route in self._server.served() if route.domain in earlier}
        return tuple(dict.fromkeys([route.domain for route in routes if route not in current]))

    def _routes(self) -> tuple[Route, ...]:
        """Return the routes of all clusters. If two clusters have the same domain, the first one gets it."""
        if self._known_ns is not None and self.context.now_ns() >= self._known_ns:
            self._before = {}
        found: dict[tuple[str, str], Route] = {}
        self._owners = {}
        last_ports = self._site_ports
        self._site_ports = {}
        strict: set[tuple[str, str]] = set()
        for cluster, sites in sorted(self._sites.items()):
            sites = (*sites, *inherited_sites(sites))
            strict |= beside_guards(sites)
            for site in sites:
                key = site.domain, site.path
                self._owners.setdefault(f"{site.domain}{site.path}", cluster)
                name = cluster, site.service, *key
                port = self._site_ports[name] = self._find_port(cluster, site, last_ports.get(name, site.port))
                number = self._ports.get((cluster, site.service, port), 0)
                if number:
                    self._before.pop(key, None)
                route = Route(domain=site.domain, path=site.path, host=port.host_ip or self._host, port=number)
                route = self._before.get(key, route)
                owner = encode_owner(cluster, site.stack, site.service)
                route = msgspec.structs.replace(route, settings=site.settings, is_strict=False, owner=owner)
                found.setdefault(key, route)
        of_services = [route for route in (self._before | found).values() if route.domain != self._dashboard]
        routes = with_strictness(of_services, strict)
        return tuple(sorted(routes if self._settings.dashboard is None else [*routes, self._settings.dashboard]))

    def _find_port(self, cluster: str, site: Site, last: HostPort) -> HostPort:
        """Return the published port of a site, or its substitute while Docker Compose holds that port. If the port has
        changed, the site keeps its `last` port until the proxy has opened the new one."""
        ports = substitute_for(site.port), site.port, last
        return next((port for port in ports if self._ports.get((cluster, site.service, port))), site.port)

    # -- who has the web ports

    def _note_claims(self, message: ClusterSites) -> None:
        """Record which ports a cluster's services claim. This message is repeated, so it is also the occasion to look
        for an owner of the web ports before any domain needs them."""
        has_changed = message.port_claims != self._claims.get(message.cluster)
        self._claims[message.cluster] = message.port_claims
        if has_changed and self._away:
            self._backoff = _BACKOFF
            self._poll_after(0)
        if has_changed or self.context.now() >= self._watch_at_s:
            self._watch_at_s = self.context.now() + _WATCH_S
            with suppress(OSError):  # The error is reported once a domain needs the ports.
                self._find_owner(is_idle=True)

    def _check_ports(self, routes: tuple[Route, ...]) -> None:
        """Raise WebServerAway if the web server would take the ports of a service or another program."""
        self._port_owner = self._find_owner() if routes else None
        if self._port_owner is not None:
            raise WebServerAway(self._port_owner.problem)

    def _were_ports_released(self) -> bool:
        """Check whether an administrator has ended the owner's claim, and may be about to deploy again."""
        return self._port_owner is not None and self._taken_ports is not None and not self._taken_ports.has_owner()

    def _note_serving(self, routes: tuple[Route, ...]) -> None:
        if self._taken_ports is not None:
            with suppress(OSError):  # The routes are served all the same.
                self._taken_ports.note_serving(bool(routes))

    def _find_owner(self, *, is_idle: bool = False) -> PortOwner | None:
        """Find out who owns the web ports. Returns None if the web server has them, or may take them. Raises
        OSError."""
        if self._served or self._server.served():
            return None
        claimant = self._find_claimant(self._claims)
        if self._taken_ports is None:
            return claimant
        now_s = self.context.now()
        proxy_ports = self._ports.values()
        return self._taken_ports.find_owner(now_s, claimant, self._sites, proxy_ports, is_idle=is_idle)

    def _find_next_owner(self, asked: FindPortOwner) -> PortOwner | None:
        if self._served:
            return None
        present = self._claims.get(asked.cluster, ())
        staying = [claim for claim in present if claim.stack != asked.stack or claim.service in asked.keeps]
        claimant = self._find_claimant(self._claims | {asked.cluster: (*staying, *asked.claims)})
        owner = None
        with suppress(OSError):
            owner = self._find_owner()
        is_replaced = owner is not None and (owner.cluster, owner.stack) == (asked.cluster, asked.stack)
        return claimant or (None if is_replaced else owner)

    def _find_claimant(self, claims: Claims) -> PortOwner | None:
        settings = self._settings
        return find_claimant(claims, (settings.http_port, settings.https_port), settings.address, settings.host)

    # -- certificates

    def _proof(self, issuer: str) -> tuple[Route, ...]:
        """Return the routes that lead an ACME authority to its proof, whichever host it asks."""
        if not self._issuer.port:
            return ()
        if issuer:
            return (Route(domain=PROOF_ELSEWHERE, path="", host=issuer, port=self._http_port),)
        return (Route(domain=PROOF, path="", host="127.0.0.1", port=self._issuer.port),)

    def _serve_with_certificates(
        self, routes: tuple[Route, ...], domains: tuple[str, ...], known: tuple[CertificateRecord, ...]
    ) -> None:
        """Serve the routes with their certificates. A domain whose certificate is refused gets its next best one."""
        while True:
            selected = self._selection.select(domains, known, self.context.wall_ns() // NS_PER_MS)
            refused = self._server.serve(routes, {domain: record.pem for domain, record in selected.items()})
            if not refused:
                self._certified = frozenset(selected)
                return
            self._selection.refuse(selected, refused)

    def _retry_certificates(self, cluster: str, services: tuple[str, ...]) -> None:
        """Ask the authority again for the failed domains of these services."""
        failed = [
            site.domain
            for site in self._sites.get(cluster, ())
            if site.service in services
            if site.domain in self._renewals or self._problems.get(f"{site.domain}{site.path}", "") not in ("", PENDING)
        ]
        if failed and self._issuer.port:
            self._issuer.retry(failed)
            self._poll_after(0)

    def _is_renewal(self, domain: str, known: tuple[CertificateRecord, ...]) -> bool:
        """Whether the former certificate of a domain is still valid."""
        now_ms = self.context.wall_ns() // NS_PER_MS
        best = best_for(domain, known, now_ms)
        return best is not None and best.source == "acme" and best.expires_ms > now_ms

    def _obtain(self, domains: tuple[str, ...], known: tuple[CertificateRecord, ...]) -> dict[str, str]:
        """Have missing certificates added to the log, and unneeded ones removed. Returns the reason for each domain
        that has no certificate."""
        now_ns = self.context.now_ns()
        now_s = self.context.wall_ns() / NS_PER_S
        self._send_again(domains, known, now_ns)
        awaited = [name for name in domains if self._issuer.port and lacks_trust(name, known, int(now_s * 1000))]
        if "" in self._unstored:
            return dict.fromkeys(awaited, PENDING)  # The authority has to be known first.
        self._records_due_s = {name: at_s for name, at_s in self._records_due_s.items() if at_s > self.context.now()}
        early = [name for name in self._records_due_s if best_for(name, known, int(now_s * 1000)) is None]
        wanted = [name for name in domains if name not in self._unstored and name not in early]
        obtained = self._issuer.obtain(wanted, self._selection.for_issuer(known), now_s)
        unused = self._selection.find_unused(domains, known, int(now_s * 1000))
        if obtained.certificates or unused:
            self._unstored |= {record.name: _Sent(record, before, now_ns) for record, before in obtained.certificates}
            new = NewCertificates(certificates=obtained.certificates, unused=unused)
            self.context.send(cluster_actor("0"), new)
        self._lacks = self._lacks or obtained.lacks
        return dict.fromkeys((*awaited, *early), PENDING) | obtained.problems

    def _send_again(self, domains: tuple[str, ...], known: tuple[CertificateRecord, ...], now_ns: int) -> None:
        """Send new certificates again, because the cluster may have had no leader. Skip a certificate if the log has
        it, or another new one, by now."""
        current = {(record.source, record.name): record.digest for record in known}
        self._unstored = {
            name: sent
            for name, sent in self._unstored.items()
            if name in ("", *domains) and current.get((sent.certificate.source, name), "") == sent.replaces
        }
        late = [sent for sent in self._unstored.values() if now_ns - sent.at_ns >= ns_from_s(_STORED_S)]
        if late:
            new = NewCertificates(certificates=tuple([(sent.certificate, sent.replaces) for sent in late]))
            self.context.send(cluster_actor("0"), new)
            self._unstored |= {sent.certificate.name: sent._replace(at_ns=now_ns) for sent in late}

    # -- what users learn

    def _report_of(self, cluster: str) -> DomainReport:
        known = () if self._certificates is None else self._certificates.certificates
        now_ms = self.context.wall_ns() // NS_PER_MS
        domains = dict.fromkeys([site.domain for site in self._sites.get(cluster, ())])
        has_dashboard = cluster == "0" and self._dashboard
        domains |= {self._dashboard: None} if has_dashboard else {}
        found = [expiring(domain, known, now_ms, self._renewals.get(domain, "")) for domain in domains]
        report: DomainReport = {
            "closed": self._closed(cluster),
            "expiring": [expiring for expiring in found if expiring is not None],
        }
        # A web server that has never run lets nobody in.
        report["guards"] = guard_digests((self._served_sites if self._served else self._sites).get(cluster, ()))
        if self._certificates is not None:
            served = self._served_sites.get(cluster, ())
            report["open"] = [f"{site.domain}{site.path}" for site in served if site.domain in self._certified]
        if has_dashboard:
            report["dashboard"] = {"domain": self._dashboard, "problem": self._dashboard_problem}
        if refused := list(self._selection.refused(domains, known)):
            report["refused"] = refused
        return report

    def _closed(self, cluster: str) -> list[ClosedDomain]:
        """List the domains of a cluster that are not served."""
        found: list[ClosedDomain] = []
        for site in self._sites.get(cluster, ()):
            name = f"{site.domain}{site.path}"
            owner = self._owners.get(name, cluster)
            if owner != cluster:
                taken = f"it belongs to a service of cluster {owner.partition(':')[0]}"
                found.append({"service": site.service, "domain": name, "problem": f"{taken}; choose another domain"})
            elif problem := self._problems.get(name):
                closed_domain: ClosedDomain = {"service": site.service, "domain": name, "problem": problem}
                found.append(closed_domain | {"lacks": self._lacks} if self._lacks else closed_domain)
        return found

    def _report(self, problems: dict[str, str]) -> None:
        """Emit an event for each domain whose problem has changed."""
        self._dashboard_problem = problems.get(self._dashboard, "")
        problems = problems | {self._dashboard: _RESERVED}
        for cluster, sites in self._sites.items():
            for site in sites:
                name = f"{site.domain}{site.path}"
                problem = problems.get(site.domain, "")
                if self._problems.get(name) != problem:
                    self._problems[name] = problem
                    if problem == PENDING:
                        continue
                    kind = "domain-failed" if problem else "domain-open"
                    id = cluster.partition(":")[0]
                    self.context.emit(kind, cluster=id, service=site.service, domain=name, reason=problem)


def _outdated_routes(domains: tuple[str, ...]) -> str:
    return f"the new routes of {some(list(domains), 'domain')} cannot be stored"


def _unwritable(error: OSError) -> str:
    reason = error.strerror or str(error)
    advice = "repair its disk" if is_disk_unwritable(error) else "correct its permissions"
    advice = "free some space" if is_disk_full(error) else advice
    return f"the directory .domains of the server cannot be used ({reason}); {advice}"
