"""Domains, their certificates and their DNS records."""

from typing import Literal, NotRequired, TypedDict

from .common import Metadata


class DomainView(TypedDict):
    """Where browsers reach a service, and why they do not."""

    url: str
    problem: NotRequired[str]


class DomainCertificate(TypedDict):
    """The certificate that browsers get for a domain. `name` and `source` are as in CertificateView."""

    name: str
    source: str
    expires_in_s: int
    """Negative if it has expired."""


class DomainStatus(TypedDict):
    """A domain, or a path of it, and whether it answers as far as the hosts can tell. DNS is not checked."""

    name: str
    url: str
    """Empty for a wildcard, and if the server does not serve domains."""
    service: str
    redirect: NotRequired[str]
    """Where visitors are sent instead of the service."""
    state: Literal["answers", "impaired", "pending", "fails"]
    """impaired: some of its replicas do not answer. pending: its certificate is being requested."""
    problem: str
    certificate: NotRequired[DomainCertificate]
    """Only in cluster 0, and not on hosts that only run replicas."""
    certificate_problem: NotRequired[str]


class DomainList(TypedDict):
    """The domains of a cluster, by name."""

    metadata: Metadata
    results: list[DomainStatus]


class CertificateView(TypedDict):
    """A certificate of domains, without its key."""

    name: str
    """The first of these domains."""
    names: list[str]
    source: str
    """`own`: added by a user; `acme`: from the authority in CERTIFICATES; `local`: from the cluster's own authority."""
    expires_at: str
    has_expired: bool


class CertificateList(TypedDict):
    """All certificates of domains."""

    metadata: Metadata
    results: list[CertificateView]
    authority: str
    """The certificate of the cluster's own authority, which clients need to trust it. Empty if it is not used."""


class DnsRecordView(TypedDict):
    """Where DNS sends the visitors of a name."""

    name: str
    type: str
    zone: str
    """Empty if the name is in no managed zone."""
    addresses: list[str]
    wanted: list[str]
    """Differs from `addresses` while a change is pending."""
    is_managed: bool
    note: str
    """Why it is left alone, or cannot be created."""
    ttl_s: NotRequired[int]


class DnsZoneView(TypedDict):
    """A zone whose records the cluster manages."""

    name: str
    provider: str
    is_private: bool
    is_read: bool
    """Whether the current leader knows its records."""
    problem: str
    """Why its records may be out of date."""


class DnsHostView(TypedDict):
    """A host that serves domains."""

    nodes: list[str]
    addresses: list[str]
    states: dict[str, str]
    """For each address that records may get: `ready`, `failing`, `down` or `returning`."""


class DnsList(TypedDict):
    """The records of domains. Empty on a single host without zones."""

    metadata: Metadata
    results: list[DnsRecordView]
    zones: list[DnsZoneView]
    hosts: list[DnsHostView]
