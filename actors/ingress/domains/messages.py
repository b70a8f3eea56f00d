"""The messages that the DomainPublisher receives and sends."""

from ...messages import Message
from ...state.specs.domains import PortClaim, Site
from ...state.values.certificates import CertificateRecord


class ClusterSites(Message, frozen=True, kw_only=True, gc=False):
    """From a front door: the domains of its cluster, which is called `cluster` in reports about ports."""

    cluster: str
    sites: tuple[Site, ...]
    drained_hosts: tuple[str, ...] | None = None
    """From cluster 0: the hosts whose nodes are all drained."""
    port_claims: tuple[PortClaim, ...] = ()


class FindPortOwner(Message, frozen=True, kw_only=True, gc=False):
    """From a front door of this host: who would own the web ports if a stack replaced its present claims with these
    `claims`? The services that it `keeps` retain their claims. The value of the `NodeAnswer` is a pair: the
    `PortOwner`, or None if the web server may have the ports, and whether they have ever had another owner."""

    ref: int
    reply_to: str
    cluster: str
    stack: str
    claims: tuple[PortClaim, ...]
    keeps: tuple[str, ...]


class KnownCertificates(Message, frozen=True, kw_only=True, gc=False):
    """From the front door of cluster 0: all certificates in its log. `issuer` is the address of the host that obtains
    missing certificates, or empty if this one does."""

    certificates: tuple[CertificateRecord, ...]
    issuer: str = ""


class NewCertificates(Message, frozen=True, kw_only=True, gc=False):
    """To the front door of cluster 0: the certificates that this host has obtained, each with the digest of its
    predecessor, and the digests of certificates that are no longer needed."""

    certificates: tuple[tuple[CertificateRecord, str], ...] = ()
    unused: tuple[str, ...] = ()


class RecordsPending(Message, frozen=True, kw_only=True, gc=False):
    """From the front door of cluster 0: the DNS records of these new domains are about to be created."""

    domains: tuple[str, ...]


class HostLeft(Message, frozen=True, kw_only=True, gc=False):
    """From the front door of cluster 0: this host is not part of the cluster any more, and serves no domains."""


class PublisherStarted(Message, frozen=True, kw_only=True, gc=False):
    """To the Host, which forwards it to all front doors: tell the DomainPublisher again what it should serve."""
