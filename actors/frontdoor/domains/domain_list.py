"""Lists the domains of a cluster with their certificates, and says whether they answer."""

from collections.abc import Sequence
from typing import Literal

from ...causes.kinds import CertificatePending
from ...leader.answers.domains import RUNNING
from ...problems.domains import PENDING, DomainReport, certificate_problems
from ...problems.kinds import by_severity
from ...problems.words import sentence
from ...requests import ListDomains
from ...responses import DomainList, DomainStatus, ProblemView
from ...state.specs.credentials import HIDDEN
from ...state.specs.domains import Site, url_of
from ...state.values.certificates import CertificateRecord, best_for
from ...system import Promise
from ...units import NS_PER_MS
from ..base.part import Part, PartContext, handles, kept
from ..replicas.details import ReplicaDetails
from .certificates import Certificates
from .domains import Domains

State = Literal["answers", "impaired", "pending", "fails"]

_OF_CLIENTS = ("port-closed", "listens-elsewhere", "not-listening", "requests-fail", "unhealthy")
"""The kinds of problems that visitors notice."""


class DomainLists(Part):
    """Answers requests for the list of domains. Only cluster 0 has `certificates`."""

    def __init__(
        self, shared: PartContext, domains: Domains, replicas: ReplicaDetails, certificates: Certificates | None
    ) -> None:
        super().__init__(shared)
        self._domains, self._replicas, self._certificates = domains, replicas, certificates

    @handles(ListDomains)
    def describe(self, request: ListDomains) -> Promise[DomainList]:
        """List the domains with their states. The leader, and the web servers and engines of all hosts, are queried in
        parallel."""
        view = self._door.view
        sites = sorted(() if view is None else view.sites, key=lambda site: (site.domain, site.path))
        selected = sites[request.offset : request.offset + request.limit]
        running = self._questions.ask_leader(RUNNING(names=tuple(dict.fromkeys([site.service for site in selected]))))
        report, problems = self._domains.report(), self._replicas.problems()
        is_worker = self._directory.hosts.is_worker
        certificates: Promise[tuple[CertificateRecord, ...]]
        certificates = kept(()) if self._certificates is None or is_worker else self._certificates.records()

        def listed(known: Sequence[CertificateRecord]) -> DomainList:
            of_clients = [problem for problem in by_severity(problems.result()) if problem["kind"] in _OF_CLIENTS]
            counts = running.result()
            views = [self._status(site, counts[site.service], report.result(), of_clients) for site in selected]
            for site, shown in zip(selected, views, strict=True):
                self._add_certificate(shown, site.domain, known, report.result())
                if "redirect" in shown and request.by.stacks is not None:
                    shown["redirect"] = HIDDEN
            return {"metadata": {"count": len(sites)}, "results": views}

        return running.then(lambda _: report).then(lambda _: problems).then(lambda _: certificates).then(listed)

    def _status(self, site: Site, running: int, report: DomainReport, problems: list[ProblemView]) -> DomainStatus:
        name, port = f"{site.domain}{site.path}", self._offer.https_port
        state, why = _state(site, running, report, problems) if port else ("fails", "This server serves no domains.")
        url = url_of(name, port) if port and not name.startswith("*") else ""
        shown: DomainStatus = {"name": name, "url": url, "service": site.service, "state": state, "problem": why}
        if redirect := _redirect(site):
            shown["redirect"] = redirect
        return shown

    def _add_certificate(
        self, shown: DomainStatus, domain: str, known: Sequence[CertificateRecord], report: DomainReport
    ) -> None:
        now_ms = self._door.context.wall_ns() // NS_PER_MS
        if (used := best_for(domain, known, now_ms)) is not None:
            left_s = (used.expires_ms - now_ms) // 1_000
            shown["certificate"] = {"name": used.name, "source": used.source, "expires_in_s": left_s}
        if expiring := certificate_problems([expiry for expiry in report["expiring"] if expiry["domain"] == domain]):
            shown["certificate_problem"] = _told(expiring[0])


def _state(site: Site, running: int, report: DomainReport, problems: list[ProblemView]) -> tuple[State, str]:
    """Determine the state of a domain, and the reason if it does not answer."""
    name = f"{site.domain}{site.path}"
    closed = [fault for fault in report["closed"] if (fault["service"], fault["domain"]) == (site.service, name)]
    if failing := [fault for fault in closed if fault["problem"] != PENDING]:
        hosts = [fault["host"] for fault in failing if fault.get("host") and fault["problem"] == failing[0]["problem"]]
        return "fails", sentence(f"{'on ' + ', '.join(hosts) + ': ' if hosts else ''}{failing[0]['problem']}")
    needs_replicas = not _redirect(site)
    if needs_replicas and not running:
        return "fails", f"No replica of {site.service} is running."
    if needs_replicas and (own := [problem for problem in problems if problem.get("service") == site.service]):
        is_partly = own[0]["severity"] != "error" or (own[0]["kind"] == "unhealthy" and running > 1)
        return "impaired" if is_partly else "fails", _told(own[0])
    return ("pending", sentence(str(CertificatePending()))) if closed else ("answers", "")


def _redirect(site: Site) -> str:
    return "" if site.settings is None else site.settings.redirect


def _told(problem: ProblemView) -> str:
    return f"{problem['sentence']} {problem['reason']}".strip()
