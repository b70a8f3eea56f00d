"""Obtains the certificates that domains lack. One host does this for all."""

from collections.abc import Collection, Sequence
from typing import NamedTuple, Protocol

from ...state.values.certificates import CertificateRecord, Source, best_for
from ...system.child_calls import call_without_loading
lazy from .authority import issue, new_authority, record_of


class Obtained(NamedTuple):
    """The result of `Issuer.obtain`. `certificates` are the new ones, each with the digest of its predecessor.
    `problems` says, by domain, why others could not be obtained."""

    certificates: tuple[tuple[CertificateRecord, str], ...] = ()
    problems: dict[str, str] = {}
    lacks: str = ""
    """The program that has to be installed before the missing certificates can be obtained."""


class Issuer(Protocol):
    """A source of certificates. All methods may block for a moment, so they are called from a separate thread."""

    port: int
    """The loopback port at which an ACME authority gets its proof, or 0 if no proof is needed."""

    def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
        """Obtain missing certificates. This is called repeatedly with all domains, and results that take longer are
        returned by a later call."""
        ...

    def retry(self, domains: Collection[str]) -> None:
        """End the pauses of these domains, whose last attempts have failed."""
        ...

    def close(self) -> None:
        """Stop all work, because this program is ending."""
        ...


class LocalIssuer:
    """The cluster's own authority, which is created when the first domain needs it."""

    port = 0

    def retry(self, domains: Collection[str]) -> None:
        """Do nothing, because this issuer never pauses."""

    def close(self) -> None:
        """Do nothing, because this issuer starts no process."""

    def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
        missing = due(domains, known, "local", now_s)
        if not missing:
            return Obtained()
        authority = next((record.pem for record in known if record.source == "authority"), "")
        return call_without_loading("cryptography", _issued, authority, missing, now_s)


def _issued(authority: str, missing: dict[str, str], now_s: float) -> Obtained:
    """Issue certificates for these domains. If there is no authority yet, only create the authority."""
    if not authority:
        return Obtained(((record_of(new_authority(now_s), "authority"), ""),))
    made = [record_of(issue(authority, domain, now_s), "local") for domain in missing]
    return Obtained(tuple([(record, missing[record.name]) for record in made]))


def due(
    domains: Collection[str],
    known: Sequence[CertificateRecord],
    source: Source,
    now_s: float,
    outdated: Collection[str] = (),
) -> dict[str, str]:
    """Return the domains that need a new certificate from this source, each with the digest of its current one.
    `outdated` lists the digests of certificates that must be replaced early."""
    found = {}
    for domain in domains:
        best = best_for(domain, known, int(now_s * 1000))
        if best is not None and best.source == "own" and best.expires_ms > now_s * 1000:
            continue
        current = next((record for record in known if record.name == domain and record.source == source), None)
        if current is None or now_s * 1000 >= current.renew_ms or current.digest in outdated:
            found[domain] = "" if current is None else current.digest
    return found
