"""Finds problems in what the hosts report about domains: domains that browsers cannot reach, and expiring
certificates."""

from collections.abc import Iterable, Sequence
from typing import NotRequired, TypedDict

from ..causes.kinds import CertificatePending
from ..causes.stored import encode, split_advice
from ..responses import ProblemView
from ..state.values.certificates import CertificateRecord, best_for, is_for
from .kinds import problem
from .words import sentence, some, span

PENDING = encode(CertificatePending())
"""The problem of a new domain that will answer in a moment."""
_MAX_WARNED_S = 14 * 86_400
"""How long before it expires a certificate that the user has supplied is reported. Short-lived certificates are
reported later."""


class ClosedDomain(TypedDict):
    """A domain that a host does not serve. Hosts exchange this, so fields are only added, and may be missing."""

    service: str
    domain: str
    problem: str
    """Why the domain is not served, followed by a semicolon and what to do."""
    lacks: NotRequired[str]
    """The program that has to be installed."""
    host: NotRequired[str]
    """The address of the host, if there are several."""


class ExpiringCertificate(TypedDict):
    """A certificate that will not be replaced by itself. Hosts exchange this, too."""

    name: str
    domain: str
    """One of the domains that need the certificate."""
    left_s: float
    """How long it is still valid. Negative: it has expired."""
    problem: str
    """Why the certificate cannot be renewed, followed by a semicolon and what to do. Empty if the user has supplied the
    certificate, and must replace it."""


class RefusedCertificate(TypedDict):
    """A certificate that the web server of a host cannot load. Hosts exchange this, too."""

    name: str
    domain: str
    """One of the domains that would use the certificate."""
    problem: str


class DashboardReport(TypedDict):
    """The domain at which a host serves the dashboard. Hosts exchange this, too."""

    domain: str
    problem: str
    """Why the dashboard is not served, followed by a semicolon and what to do. Empty if it is served."""
    host: NotRequired[str]


class DomainReport(TypedDict):
    """What a host says about the domains of a cluster."""

    closed: list[ClosedDomain]
    expiring: list[ExpiringCertificate]
    refused: NotRequired[list[RefusedCertificate]]
    guards: NotRequired[dict[str, str]]
    """The digests of the guards that it enforces, by service."""
    open: NotRequired[list[str]]
    """The domains, with their paths, that it serves with a certificate."""
    dashboard: NotRequired[DashboardReport]


def expiring(domain: str, known: Sequence[CertificateRecord], now_ms: int, problem: str) -> ExpiringCertificate | None:
    """The certificate of a domain, if it needs attention. `problem` is why its renewal has failed, if it has."""
    used = best_for(domain, known, now_ms)
    if used is None:
        return None
    if used.source == "acme" and used.expires_ms > now_ms:
        found = used if problem else None
    else:
        # One that has expired may have been replaced by one that browsers do not know.
        own = [certificate for certificate in known if certificate.source == "own" and is_for(certificate, domain)]
        found, problem = max(own, key=lambda certificate: certificate.expires_ms, default=None), ""
    if found is None:
        return None
    left_s = (found.expires_ms - now_ms) / 1000
    # Renewal is due when a third of the lifetime is left. The user's own tools get half of that third.
    warned_s = min(_MAX_WARNED_S, (found.expires_ms - found.renew_ms) / 1000 / 2)
    if not problem and left_s >= warned_s:
        return None
    return {"name": found.name, "domain": domain, "left_s": left_s, "problem": problem}


def certificate_problems(expiring: Iterable[ExpiringCertificate]) -> list[ProblemView]:
    """One problem for each certificate."""
    domains: dict[tuple[str, str], dict[str, None]] = {}
    left_s: dict[tuple[str, str], float] = {}
    for certificate in expiring:
        key = certificate["name"], certificate["problem"]
        domains.setdefault(key, {})[certificate["domain"]] = None
        left_s[key] = certificate["left_s"]
    found = []
    for (name, why), names in domains.items():
        left = left_s[name, why]
        if why:
            kind = "certificate-not-renewed"
        else:
            kind = "certificate-expires" if left > 0 else "certificate-expired"
        where = some(list(names), "domain")
        found.append(problem(kind, name=name, domains=where, time=span(left), reason=sentence(why)))
    return found


def refusal_problems(refused: Iterable[RefusedCertificate]) -> list[ProblemView]:
    """One problem for each certificate."""
    domains: dict[str, dict[str, str]] = {}
    for certificate in refused:
        domains.setdefault(certificate["name"], {})[certificate["domain"]] = certificate["problem"]
    return [
        problem("certificate-refused", name=name, domains=some(list(why), "domain"), problem=min(why.values()))
        for name, why in domains.items()
    ]


def domain_problems(closed: Iterable[ClosedDomain]) -> list[ProblemView]:
    """One problem for each service and reason."""
    domains: dict[tuple[str, str, str], dict[str, None]] = {}
    hosts: dict[tuple[str, str, str], dict[str, None]] = {}
    for site in closed:
        key = site["service"], site["problem"], site.get("lacks", "")
        domains.setdefault(key, {})[site["domain"]] = None
        hosts.setdefault(key, {})[site.get("host", "")] = None
    found = []
    for key, all_names in domains.items():
        service, why, program = key
        what, advice = split_advice(why)
        names, where = some(list(all_names), "domain"), "".join(f" on {host}" for host in hosts[key] if host)
        if program:
            found.append(problem("program-missing", service=service, domains=names, where=where, program=program))
        elif why == PENDING:
            found.append(problem("certificate-pending", service=service, domains=names))
        else:
            told = sentence(advice)
            found.append(
                problem("domain-closed", service=service, domains=names, where=where, problem=what, reason=told)
            )
    return found


def dashboard_problems(reports: Sequence[DashboardReport]) -> list[ProblemView]:
    """Find problems of the dashboard's domain. `reports` come from all hosts that serve domains, this one first."""
    domain = next((report["domain"] for report in reports if report["domain"]), "")
    if differing := [report.get("host", "") for report in reports if report["domain"] != domain]:
        return [problem("dashboard-differs", hosts=", ".join(differing), domain=domain)]
    hosts: dict[str, list[str]] = {}
    for report in reports:
        if report["problem"]:
            hosts.setdefault(report["problem"], []).append(report.get("host", ""))
    return [_dashboard_problem(domain, why, failing) for why, failing in hosts.items()]


def _dashboard_problem(domain: str, why: str, hosts: list[str]) -> ProblemView:
    if why == PENDING:
        return problem("dashboard-pending", domain=domain)
    what, advice = split_advice(why)
    where = f" on {', '.join(hosts)}" if any(hosts) else ""
    return problem("dashboard-closed", domain=domain, where=where, problem=what, reason=sentence(advice))
