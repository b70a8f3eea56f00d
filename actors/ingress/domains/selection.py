"""Selects the certificate of each domain on this host."""

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...problems.domains import RefusedCertificate
from ...state.values.certificates import CertificateRecord, best_for, is_for


class Selection:
    """Remembers which certificates the web server has refused, so that their domains use others.

    uses_acme: whether this host is set to use an ACME authority."""

    def __init__(self, *, uses_acme: bool) -> None:
        self._uses_acme = uses_acme
        self._refused: dict[str, str] = {}
        """Why each certificate was refused, by its digest."""

    def select(
        self, domains: Collection[str], known: Sequence[CertificateRecord], now_ms: int
    ) -> dict[str, CertificateRecord]:
        """Return the best certificate for each domain. Domains without a certificate are left out."""
        usable = [record for record in known if record.digest not in self._refused]
        if not self._uses_acme:
            # The certificates of a former authority are not deleted, so a setting that was removed by mistake costs
            # nothing.
            local = {record.name for record in usable if record.source == "local" and record.expires_ms > now_ms}
            usable = [record for record in usable if record.source != "acme" or record.name not in local]
        return {domain: best for domain in domains if (best := best_for(domain, usable, now_ms)) is not None}

    def find_unused(self, domains: Collection[str], known: Sequence[CertificateRecord], now_ms: int) -> tuple[str, ...]:
        """List the digests of unneeded certificates: expired ones of former domains, and local ones that a certificate
        from an ACME authority has replaced."""
        issued = [record for record in known if record.source in ("acme", "local")]
        selected = self.select([record.name for record in issued if record.source == "local"], issued, now_ms)
        replaced = {
            domain for domain, record in selected.items() if record.source == "acme" and record.expires_ms > now_ms
        }
        expired = [record for record in issued if record.name not in domains and record.expires_ms < now_ms]
        provisional = [record for record in issued if record.source == "local" and record.name in replaced]
        return tuple(dict.fromkeys([record.digest for record in (*expired, *provisional)]))

    def refuse(self, selected: Mapping[str, CertificateRecord], reasons: Mapping[str, str]) -> None:
        """Record that the web server has refused the certificates of these domains."""
        self._refused |= {selected[domain].digest: reason for domain, reason in reasons.items()}

    def for_issuer(self, known: Sequence[CertificateRecord]) -> list[CertificateRecord]:
        """Return the certificates that the issuer should know. The user's refused certificates are left out, so that
        their domains get others. Refused certificates from an authority stay, because requesting them again would only
        use up its rate limits."""
        return [record for record in known if record.source != "own" or record.digest not in self._refused]

    def refused(self, domains: Collection[str], known: Sequence[CertificateRecord]) -> Iterator[RefusedCertificate]:
        """Yield the refused certificates that these domains would use."""
        for record in known:
            if (reason := self._refused.get(record.digest)) is not None:
                for domain in [domain for domain in domains if is_for(record, domain)]:
                    yield {"name": record.name, "domain": domain, "problem": reason}
