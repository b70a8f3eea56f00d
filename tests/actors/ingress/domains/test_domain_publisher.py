"""Domains on virtual time: what front doors and the PortPublisher say reaches the web server."""

import errno
from collections.abc import Collection, Mapping, Sequence

import msgspec
import pytest
from published_domains import OPEN, PORT, SITES, SimulatedIssuer, certificate, start

from raftyard.actors.ingress.domains.issuer import Obtained
from raftyard.actors.ingress.domains.messages import (
    ClusterSites,
    HostLeft,
    KnownCertificates,
    NewCertificates,
)
from raftyard.actors.ingress.domains.publisher import DOMAIN_PUBLISHER, DomainPublisher, Websites
from raftyard.actors.ingress.domains.selection import Selection
from raftyard.actors.ingress.domains.web_server import Route, SimulatedWebServer, WebServerAway
from raftyard.actors.ingress.ports.proxy_interface import PortsOpen
from raftyard.actors.messages import DescribeDomains, NodeAnswer
from raftyard.actors.problems.domains import PENDING
from raftyard.actors.state.specs.domains import Site
from raftyard.actors.state.specs.service import Domain
from raftyard.actors.state.values.certificates import CertificateRecord, Source
from raftyard.actors.system import Probe, Virtual

ROUTE = Route(domain="shop.test", path="/api", host="127.0.0.1", port=40001, owner="0//web")
OLD = Route(domain="old.test", path="", host="127.0.0.1", port=40002)


class RefusingWebServer(SimulatedWebServer):
    """Can lack its ports or its disk, and refuses weak certificates."""

    def __init__(self, *routes: Route) -> None:
        super().__init__(*routes)
        self.away = ""
        self.broken: OSError | None = None
        self.attempts = 0
        self.weak: tuple[str, ...] = ()

    def serve(self, routes: tuple[Route, ...], certificates: Mapping[str, str]) -> Mapping[str, str]:
        self.attempts += 1
        if self.away:
            raise WebServerAway(self.away)
        if self.broken is not None:
            raise self.broken
        super().serve(routes, certificates)
        return {domain: "its key is too small" for domain, pem in certificates.items() if pem in self.weak}


def test_a_domain_leads_to_the_published_port_of_its_service() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        assert system.run_until(lambda: [one.port for one in server.routes] == [0], 1.0), "nothing answers yet"
        door.send(DOMAIN_PUBLISHER, OPEN)
        assert system.run_until(lambda: server.routes == (ROUTE,), 1.0)
        assert server.certificates == {"shop.test": "acme certificate of shop.test"}
        door.send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=()))
        assert system.run_until(lambda: not server.routes, 1.0)


def test_domains_that_were_served_before_a_restart_stay_until_all_are_known() -> None:
    server = RefusingWebServer(ROUTE, OLD)
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(10.0)
        assert server.routes == (OLD, ROUTE), "the port of the service is not known yet, and has not changed"
        door.send(DOMAIN_PUBLISHER, OPEN)
        assert system.run_until(lambda: server.routes == (ROUTE,), 10.0)


def test_domains_stay_however_long_the_first_leader_takes() -> None:
    server = RefusingWebServer(ROUTE)
    with Virtual(seed=1) as system:
        system.spawn(DomainPublisher, DOMAIN_PUBLISHER, Websites(server=server, issuer=SimulatedIssuer()))
        system.run(60.0)
        system.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate("shop.test"),)))
        system.send(DOMAIN_PUBLISHER, SITES)
        system.run(5.0)
        assert server.routes == (ROUTE,), "the proxy has not reported its ports yet"


def test_a_port_keeps_its_number_while_the_proxy_restarts() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, OPEN)
        away = msgspec.structs.replace(OPEN.ports[0], number=0, problem="away")
        door.send(DOMAIN_PUBLISHER, PortsOpen(ports=(away,)))
        system.run(2.0)
        assert server.routes == (ROUTE,)


def test_users_learn_why_a_domain_is_not_served_and_when_it_is() -> None:
    server = RefusingWebServer()
    server.away = "port 443 is in use"
    with Virtual(seed=1) as system:
        seen: list[tuple[str, str]] = []
        system.events.subscribe(lambda event: seen.append((event.kind, str(event.data.get("reason", "")))))
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(3.0)
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="0"))
        closed = {"service": "web", "domain": "shop.test/api", "problem": "port 443 is in use"}
        assert door.expect(NodeAnswer).value == {"closed": [closed], "expiring": [], "guards": {}, "open": []}
        server.away = ""
        system.run(3.0)
        told = [event for event in seen if event[0].startswith("domain-")]
        assert told == [("domain-failed", "port 443 is in use"), ("domain-open", "")]


def test_a_web_server_that_cannot_start_is_tried_less_and_less_often() -> None:
    server = RefusingWebServer()
    server.away = "port 443 is in use"
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(60.0)
        assert server.attempts < 10
        door.send(DOMAIN_PUBLISHER, OPEN)
        tried = server.attempts
        assert system.run_until(lambda: server.attempts > tried, 0.1), "something has changed"
        server.away = ""
        assert system.run_until(lambda: server.routes == (ROUTE,), 16.0)


def test_a_web_server_is_rarely_asked_while_all_is_well_but_restarted_within_a_second() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, OPEN)
        system.run(60.5)
        assert 5 < server.attempts < 10
        server.routes = ()
        assert system.run_until(lambda: server.routes == (ROUTE,), 1.0)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate("shop.test", "own"),)))
        assert system.run_until(lambda: server.certificates["shop.test"].startswith("own"), 0.1)


def test_a_full_disk_is_reported_and_forgotten_once_there_is_room() -> None:
    server = RefusingWebServer()
    server.broken = OSError(errno.ENOSPC, "No space left on device")
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, OPEN)
        system.run(3.0)
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="0"))
        (closed,) = door.expect(NodeAnswer).value["closed"]
        assert "No space left on device" in closed["problem"]
        server.broken = None
        assert system.run_until(lambda: server.routes == (ROUTE,), 2.0)


def test_an_expired_certificate_does_not_replace_its_successor() -> None:
    """The user's certificate was for two domains, and only one of them has another one so far."""
    server = RefusingWebServer()
    names = "shop.test", "www.shop.test"
    own = msgspec.structs.replace(certificate("shop.test", "own", expires_s=1), names=names)
    sites = tuple([msgspec.structs.replace(SITES.sites[0], domain=name) for name in names])
    with Virtual(seed=1) as system:
        door = start(system, server)
        known = KnownCertificates(certificates=(own, certificate("shop.test")), issuer="10.0.0.1")
        door.send(DOMAIN_PUBLISHER, known)
        door.send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=sites))
        assert system.run_until(lambda: bool(server.routes), 1.0)
        assert server.certificates == {"shop.test": "acme certificate of shop.test", "www.shop.test": own.pem}


def test_a_domain_whose_certificate_is_refused_gets_another_and_users_learn_why() -> None:
    server, own = RefusingWebServer(), certificate("shop.test", "own")
    server.weak = (own.pem,)
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(own,)))
        door.send(DOMAIN_PUBLISHER, SITES)
        ((new, _),) = door.expect(NewCertificates).certificates
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(own, new)))
        assert system.run_until(lambda: server.certificates == {"shop.test": new.pem}, 1.0)
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="0"))
        refused = {"name": "shop.test", "domain": "shop.test", "problem": "its key is too small"}
        assert door.expect(NodeAnswer).value["refused"] == [refused]


@pytest.mark.parametrize(("port", "source"), [(0, "local"), (8402, "acme")])
def test_the_authority_that_is_set_decides_which_certificate_is_served(port: int, source: Source) -> None:
    server, issuer = RefusingWebServer(), SimulatedIssuer()
    issuer.port = port
    with Virtual(seed=1) as system:
        door = start(system, server, issuer)
        both = certificate("shop.test"), certificate("shop.test", "local")
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=both))
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(1.0)
        assert server.certificates == {"shop.test": f"{source} certificate of shop.test"}


@pytest.mark.parametrize(("port", "unused"), [(0, []), (4000, ["local shop.test"])])
def test_a_provisional_certificate_is_removed_once_the_authority_has_issued_one(port: int, unused: list[str]) -> None:
    selection = Selection(uses_acme=bool(port))
    known = certificate("shop.test"), certificate("shop.test", "local"), certificate("new.test", "local")
    assert list(selection.find_unused(["shop.test", "new.test"], known, 0)) == unused


def test_a_public_domain_is_pending_until_the_certificate_of_the_authority_is_in_the_log() -> None:
    issuer, site = SimulatedIssuer(), msgspec.structs.replace(SITES.sites[0], domain="shop.example.com")
    issuer.port = 4000
    with Virtual(seed=1) as system:
        door = start(system, RefusingWebServer(), issuer)
        door.send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=(site,)))
        for source, problems in (("local", [PENDING]), ("acme", [])):
            door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate(site.domain, source),)))
            system.run(1.0)
            asker = Probe(system, source)
            asker.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to=source, name="", cluster="0"))
            assert [one["problem"] for one in asker.expect(NodeAnswer).value["closed"]] == problems


def test_a_wildcard_certificate_is_served_for_the_domains_that_it_covers() -> None:
    server = RefusingWebServer()
    own = msgspec.structs.replace(certificate("test.org", "own"), names=("test.org", "*.test.org"))
    names = "*.test.org", "*.a.test.org", "a.test.org", "b.a.test.org", "test.org"
    sites = tuple([msgspec.structs.replace(SITES.sites[0], domain=name) for name in names])
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(own,), issuer="10.0.0.1"))
        door.send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=sites))
        system.run(1.0)
        assert server.certificates == dict.fromkeys(("*.test.org", "a.test.org", "test.org"), own.pem)


def test_a_host_that_has_left_the_cluster_serves_nothing_any_more() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, OPEN)
        assert system.run_until(lambda: bool(server.routes), 1.0)
        door.send(DOMAIN_PUBLISHER, HostLeft())
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(3.0)
        assert not server.routes


def test_a_domain_of_two_clusters_belongs_to_the_first_and_the_other_learns_it() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, msgspec.structs.replace(SITES, cluster="1:7"))
        door.send(DOMAIN_PUBLISHER, OPEN)
        assert system.run_until(lambda: server.routes == (ROUTE,), 1.0)
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="1:7"))
        (closed,) = door.expect(NodeAnswer).value["closed"]
        assert closed["problem"] == "it belongs to a service of cluster 0; choose another domain"


def test_the_issuing_host_obtains_what_is_missing_once() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(), issuer="10.0.0.1"))
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(3.0)
        assert server.certificates == {}, "another host obtains them"
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=()))
        made = door.expect(NewCertificates).certificates
        assert made == ((certificate("shop.test"), ""),)
        system.run(1.0)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate("shop.test"),)))
        assert system.run_until(lambda: "shop.test" in server.certificates, 1.0)
        assert len([one for one in door.received if isinstance(one, NewCertificates)]) <= 1


def test_a_new_certificate_is_sent_until_it_is_stored_instead_of_obtaining_another_one() -> None:
    issuer = SimulatedIssuer()
    with Virtual(seed=1) as system:
        door = start(system, RefusingWebServer(), issuer)
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=()))
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(20.0)  # There is no leader.
        sent = [one.certificates for one in door.received if isinstance(one, NewCertificates)]
        assert len(sent) > 1 and set(sent) == {((certificate("shop.test"), ""),)}
        assert issuer.asked == ["shop.test"]
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate("shop.test"),)))
        system.run(20.0)
        assert len([one for one in door.received if isinstance(one, NewCertificates)]) == len(sent)


def test_the_certificate_of_the_user_comes_first_and_expired_ones_of_former_domains_go() -> None:
    server = RefusingWebServer()
    with Virtual(seed=1) as system:
        door = start(system, server)
        known = (certificate("shop.test"), certificate("shop.test", "own"), certificate("old.test", expires_s=1))
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=known))
        door.send(DOMAIN_PUBLISHER, SITES)
        assert door.expect(NewCertificates).unused == ("acme old.test",)
        assert server.certificates == {"shop.test": "own certificate of shop.test"}


def test_a_domain_whose_certificate_is_not_renewed_is_served_and_reported() -> None:
    class Refusing(SimulatedIssuer):
        def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
            return Obtained(problems=dict.fromkeys(domains, "port 80 is closed; open it"))

    with Virtual(seed=1) as system:
        door = start(system, RefusingWebServer(), Refusing())
        door.send(DOMAIN_PUBLISHER, SITES)
        system.run(2.0)
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="0"))
        found = door.expect(NodeAnswer).value
        assert not found["closed"]
        assert [(one["name"], one["problem"]) for one in found["expiring"]] == [
            ("shop.test", "port 80 is closed; open it")
        ]


def test_a_guard_applies_before_its_port_is_known_again_and_makes_its_neighbours_strict() -> None:
    server = RefusingWebServer(ROUTE, OLD)
    guard = Domain(name="shop.test", path="/api", allow=("::1",))
    sites = (
        msgspec.structs.replace(SITES.sites[0], settings=guard),
        Site(domain="same-service.test", path="", service="web", port=PORT),
        Site(domain="shop.test", path="", service="other", port=PORT),
    )
    with Virtual(seed=1) as system:
        start(system, server).send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=sites))
        assert system.run_until(lambda: len(server.routes) == 5, 1.0)
        assert [one.is_strict for one in server.routes] == [False, True, True, True, True]
        inherited = server.routes[2]
        assert (inherited.domain, inherited.path, inherited.settings.allow) == ("same-service.test", "/api", ("::1",))
        assert server.routes[-1] == msgspec.structs.replace(ROUTE, settings=guard, is_strict=True)
