"""Selects the certificate of each domain on this host."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ...problems.domains import RefusedCertificate
from ...state.values.certificates import CertificateRecord, best_for, is_for


class Selection:
    """Remembers which certificates the web server has refused, so that their domains use others.

    uses_acme: whether this host is set to use an ACME authority."""

    def __init__(self, *, uses_acme: bool) -> None:
        self._uses_acme = uses_acme
        self._refused: dict[str, str] = {}
        """The reasons, by digest."""

    def select(
        self, domains: Collection[str], known: Sequence[CertificateRecord], now_ms: int
    ) -> dict[str, CertificateRecord]:
        """By domain. Those without a certificate are missing."""
        usable = [one for one in known if one.digest not in self._refused]
        if not self._uses_acme:
            # Those of a former authority are not deleted, so a setting that was removed by mistake costs nothing.
            local = {one.name for one in usable if one.source == "local" and one.expires_ms > now_ms}
            usable = [one for one in usable if one.source != "acme" or one.name not in local]
        return {domain: one for domain in domains if (one := best_for(domain, usable, now_ms)) is not None}

    def find_unused(self, domains: Collection[str], known: Sequence[CertificateRecord], now_ms: int) -> tuple[str, ...]:
        """List the digests of expired certificates of former domains, and of those from the cluster's own authority
        that one from an ACME authority has replaced."""
        issued = [one for one in known if one.source in ("acme", "local")]
        selected = self.select([one.name for one in issued if one.source == "local"], issued, now_ms)
        replaced = {domain for domain, one in selected.items() if one.source == "acme" and one.expires_ms > now_ms}
        expired = [one for one in issued if one.name not in domains and one.expires_ms < now_ms]
        provisional = [one for one in issued if one.source == "local" and one.name in replaced]
        return tuple(dict.fromkeys([one.digest for one in (*expired, *provisional)]))

    def refuse(self, selected: Mapping[str, CertificateRecord], reasons: Mapping[str, str]) -> None:
        """The web server has refused the certificates of these domains."""
        self._refused |= {selected[domain].digest: reason for domain, reason in reasons.items()}

    def for_issuer(self, known: Sequence[CertificateRecord]) -> list[CertificateRecord]:
        """Without refused certificates of the user, whose domains need others. To request a refused one from its
        authority again would only use up the limits there."""
        return [one for one in known if one.source != "own" or one.digest not in self._refused]

    def refused(self, domains: Collection[str], known: Sequence[CertificateRecord]) -> Iterator[RefusedCertificate]:
        """The refused certificates that these domains would use."""
        for one in known:
            if (reason := self._refused.get(one.digest)) is not None:
                for domain in [domain for domain in domains if is_for(one, domain)]:
                    yield {"name": one.name, "domain": domain, "problem": reason}
