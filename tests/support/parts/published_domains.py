"""A DomainPublisher in virtual time, with a simulated issuer of certificates."""

from collections.abc import Collection, Sequence

from raftyard.actors.ingress.domains.issuer import Obtained, due
from raftyard.actors.ingress.domains.messages import ClusterSites, KnownCertificates
from raftyard.actors.ingress.domains.publisher import DOMAIN_PUBLISHER, DomainPublisher, Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import PortsOpen, PortStatus
from raftyard.actors.state.specs.domains import Site
from raftyard.actors.state.specs.service import HostPort
from raftyard.actors.state.values.certificates import CertificateRecord, Source
from raftyard.actors.system import Probe, Virtual

PORT = HostPort(published=0, target=80, mode="ingress", host_ip="127.0.0.1")
SITES = ClusterSites(cluster="0", sites=(Site(domain="shop.test", path="/api", service="web", port=PORT),))
OPEN = PortsOpen(ports=(PortStatus(cluster="0", service="web", port=PORT, number=40001),))


class SimulatedIssuer:
    """Every domain has a certificate from the second request on."""

    port = 0

    def __init__(self) -> None:
        self.asked: list[str] = []

    def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
        missing = due(domains, known, "acme", now_s)
        self.asked += missing
        return Obtained(tuple([(certificate(domain), before) for domain, before in missing.items()]))

    def close(self) -> None:
        """Nothing runs."""


def certificate(domain: str, source: Source = "acme", expires_s: int = 10**10) -> CertificateRecord:
    return CertificateRecord(
        name=domain,
        names=(domain,),
        source=source,
        pem=f"{source} certificate of {domain}",
        digest=f"{source} {domain}",
        expires_ms=expires_s * 1000,
        renew_ms=expires_s * 1000,
    )


def start(system: Virtual, server: SimulatedWebServer, issuer: SimulatedIssuer | None = None) -> Probe:
    """The publisher, and who tells it what there is."""
    system.spawn(DomainPublisher, DOMAIN_PUBLISHER, Websites(server=server, issuer=issuer or SimulatedIssuer()))
    door = Probe(system, "cluster/0")
    door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=(certificate("shop.test"),)))
    return door


class NoIssuer:
    port = 0

    def obtain(self, *_: object) -> Obtained:
        return Obtained(())

    def close(self) -> None:
        """Nothing runs."""
