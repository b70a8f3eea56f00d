"""Questions about domains and their certificates."""

from ..specs.domains import PortClaim, Site
from ..tables.cluster_tables import ClusterTables
from ..values.certificates import CertificateRecord
from ..values.dns import DnsState


class DomainQueries:
    """Available as `state.domains`."""

    def __init__(self, tables: ClusterTables) -> None:
        self._tables = tables

    def sites(self) -> tuple[Site, ...]:
        """The domains of all services."""
        return self._tables.services.sites()

    def port_claims(self) -> tuple[PortClaim, ...]:
        """The ports that the web server for domains must leave to services."""
        return self._tables.services.port_claims()

    def certificates(self) -> tuple[CertificateRecord, ...]:
        """The certificates of domains, with their keys."""
        return self._tables.certificates

    def dns(self) -> DnsState:
        """The DNS zones, with their credentials, and the addresses of hosts."""
        return self._tables.dns
