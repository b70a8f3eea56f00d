"""The certificates of domains, with their keys. Only cluster 0 has any."""

from collections.abc import Iterable
from typing import Literal

import msgspec

Source = Literal["own", "acme", "local", "authority"]
"""Who has issued a certificate. own: the user has supplied it; acme: the authority in CERTIFICATES; local: the
cluster's own authority, whose root certificate has the source `authority`."""
_ORDER = ("own", "acme", "local")
_PRIVATE = ("localhost", "local", "internal", "test")


class CertificateRecord(msgspec.Struct, frozen=True, kw_only=True):
    """A certificate. `pem` is its chain, followed by its key."""

    name: str
    """The first of the domains for which it is valid. A new one with the same name and source replaces it."""
    names: tuple[str, ...]
    source: Source
    pem: str
    digest: str
    """Distinguishes it from others with the same name."""
    expires_ms: int
    """In ms since 1970."""
    renew_ms: int = 0
    """When to replace it: after two thirds of its lifetime."""


def is_for(certificate: CertificateRecord, domain: str) -> bool:
    """Whether a certificate is valid for a domain. A wildcard stands for one label."""
    return domain in certificate.names or f"*.{domain.partition('.')[2]}" in certificate.names


def best_for(domain: str, certificates: Iterable[CertificateRecord], now_ms: int) -> CertificateRecord | None:
    """The certificate that a domain uses: the user's own one first, unless it has expired. Of several, the one that is
    valid for the longest time."""
    found = [
        certificate for certificate in certificates if certificate.source != "authority" and is_for(certificate, domain)
    ]

    def rank(certificate: CertificateRecord) -> tuple[bool, int, int]:
        return certificate.expires_ms <= now_ms, _ORDER.index(certificate.source), -certificate.expires_ms

    return min(found, key=rank, default=None)


def is_private(domain: str) -> bool:
    """Whether no public authority issues certificates for this name."""
    return "." not in domain or domain.rpartition(".")[2] in _PRIVATE or domain.endswith(".home.arpa")


def lacks_trust(domain: str, certificates: Iterable[CertificateRecord], now_ms: int) -> bool:
    """Whether a public domain has no certificate, or only one from the cluster's own authority."""
    best = best_for(domain, certificates, now_ms)
    return not is_private(domain) and (best is None or best.source == "local")


def without_key(pem: str) -> str:
    """Return the chain without the private key."""
    return pem[: pem.index("-----BEGIN PRIVATE KEY")]
