"""Adds the URLs of their domains to services, and explains why a domain does not answer."""

from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from ...errors import Conflict
from ...messages import DOMAIN_PUBLISHER, DescribeDomains
from ...problems.domains import (
    DashboardReport,
    DomainReport,
    certificate_problems,
    dashboard_problems,
    domain_problems,
    refusal_problems,
)
from ...problems.kinds import problem
from ...problems.words import some
from ...responses import DomainView, ProblemView, ServiceDetail, ServiceList, ServiceSummary
from ...rollouts.facts import RolloutFacts
from ...state.specs.domains import url_of
from ...state.specs.service import ServiceSpec
from ...system import Promise
from ..base.part import Part, kept
from ..base.questions import Answers

ANSWER_S = 0.5
BUSY_S = 10.0
"""How long after a change a host that does not answer may still be starting its web server."""


class Domains(Part):
    """Asks the DomainPublishers of all hosts."""

    @property
    def are_served(self) -> bool:
        """Whether this server serves domains at all."""
        return bool(self._offer.https_port)

    def add_links(self, page: ServiceList) -> ServiceList:
        """Add the URLs of their domains to a list of services."""
        if not self._has_sites():
            return page
        results = [
            service | {"domains": links} if (links := self._links(service)) else service for service in page["results"]
        ]
        return page | {"results": results}

    def add_to_service(self, service: ServiceDetail) -> Promise[ServiceDetail] | ServiceDetail:
        """Add the URLs of its domains to a service, and why they do not answer."""
        links = self._links(service)

        def add_problems(report: DomainReport) -> ServiceDetail:
            own = [closed for closed in report["closed"] if closed["service"] == service["name"]]
            problems = {closed["domain"]: closed["problem"] for closed in own}
            for name, link in zip(_names(service), links, strict=True):
                if name in problems:
                    link["problem"] = problems[name]
            return service | {"domains": links}

        return self.report().then(add_problems) if links else service

    def problems(self) -> Promise[list[ProblemView]]:
        """List what is wrong with domains on all hosts."""

        def describe(answers: Answers) -> list[ProblemView]:
            report = self._merge_reports(answers)
            return [
                *domain_problems(report["closed"]),
                *certificate_problems(report["expiring"]),
                *refusal_problems(report.get("refused", ())),
                *dashboard_problems(self._list_dashboards(answers)),
            ]

        return self._ask_for_reports().then(describe)

    def check_claims(self, services: Iterable[tuple[str, ServiceSpec]]) -> None:
        """Raise Conflict if a service claims the domain of the dashboard. A wildcard that covers it is allowed, because
        it never receives the dashboard's requests."""
        reserved = self._offer.dashboard_domain
        for name, spec in services:
            if any(domain.name == reserved for domain in spec.domains):
                raise Conflict(f"{reserved} is the domain of the dashboard", hint=f"give {name} another domain")

    def retry_certificates(self, services: Iterable[tuple[str, ServiceSpec]]) -> None:
        """Request the failed certificates of deployed services again, because the user may have corrected their DNS."""
        names = tuple([name for name, spec in services if spec.domains])
        if names and self.are_served:
            self._ask_publishers(self._serving_hosts(), retries=names)

    def _has_sites(self) -> bool:
        return self._door.view is not None and bool(self._door.view.sites)

    def _links(self, service: ServiceSummary) -> list[DomainView]:
        port = self._offer.https_port
        return [{"url": url_of(name, port)} for name in _names(service)] if port else []

    def report(self) -> Promise[DomainReport]:
        """Merge the reports of all hosts."""
        return self._ask_for_reports().then(self._merge_reports)

    def _ask_for_reports(self) -> Promise[Answers]:
        has_domains = self._has_sites() or self._offer.dashboard_domain
        return self._ask_publishers(self._serving_hosts()) if has_domains and self._offer.https_port else kept({})

    def _merge_reports(self, answers: Answers) -> DomainReport:
        report: DomainReport = {"closed": [], "expiring": []}
        for host, answer in answers.items():
            report["closed"] += [closed | self._directory.machine_of(host) for closed in answer.value["closed"]]
            report["expiring"] += answer.value["expiring"]
            report.setdefault("refused", []).extend(answer.value.get("refused", ()))
        return report

    def _list_dashboards(self, answers: Answers) -> list[DashboardReport]:
        none = {"domain": "", "problem": ""}
        hosts = [host for host in self._serving_hosts() if host in answers]
        return [answers[host].value.get("dashboard", none) | self._directory.machine_of(host) for host in hosts]

    def list_pending(self, services: Mapping[str, RolloutFacts | None]) -> Promise[list[ProblemView]]:
        """List the guards and certificates of these services that a reachable host has not confirmed."""
        with_domains = [facts for facts in services.values() if facts is not None and "engine_hosts" in facts]
        if not with_domains or not self._offer.https_port:
            return kept([])
        hosts, founder = self._serving_hosts(), self._directory.hosts.hosts.founder

        def compare(answers: Answers) -> list[ProblemView]:
            reports: dict[str, DomainReport] = {host: answer.value for host, answer in answers.items()}
            problems = []
            for facts in with_domains:
                name, engine_hosts = facts["service"]["name"], [host or founder for host in facts["engine_hosts"]]
                silent = [host for host in hosts if host not in reports and host in engine_hosts]
                late = [host for host in hosts if host in silent or _lacks_guards(reports.get(host), facts)]
                if late and "guards" in facts:
                    problems.append(problem("guard-pending", service=name, where=self._where(late)))
                elif names := _list_unopened(list(reports.values()), facts, has_silent=bool(silent)):
                    problems.append(problem("certificate-pending", service=name, domains=some(names, "domain")))
            return problems

        return self._ask_publishers(hosts).then(compare)

    def _where(self, hosts: list[str]) -> str:
        addresses = [machine["host"] for host in hosts if (machine := self._directory.machine_of(host))]
        return f" on {', '.join(addresses)}" if addresses else ""

    def _serving_hosts(self) -> list[str]:
        """List the hosts that can be reached. Workers do not serve domains."""
        table = self._directory.hosts
        return [host for host in (table.me, *table.connected) if host not in table.hosts.workers]

    def _ask_publishers(self, hosts: list[str], retries: tuple[str, ...] = ()) -> Promise[Answers]:
        here = self._directory.hosts.me
        actors = {host: f"{DOMAIN_PUBLISHER}@{host}" if host != here else DOMAIN_PUBLISHER for host in hosts}
        question = partial(DescribeDomains, cluster=self._offer.cluster, retries=retries)
        return self._questions.ask_by_name(actors, question, ANSWER_S)


def _lacks_guards(report: DomainReport | None, facts: RolloutFacts) -> bool:
    return report is not None and report["guards"].get(facts["service"]["name"]) != facts.get("guards")


def _list_unopened(reports: list[DomainReport], facts: RolloutFacts, *, has_silent: bool) -> list[str]:
    """List the domains of a service that some host does not serve yet, unless the status already says why."""
    explained = {closed["domain"] for report in reports for closed in report["closed"]}
    names = [name for name in _names(facts["service"]) if name not in explained]
    if has_silent and 0 < facts["age_s"] < BUSY_S:
        return names
    return [name for name in names if any(name not in report.get("open", names) for report in reports)]


def _names(service: Mapping[str, Any]) -> list[str]:
    return [f"{domain['name']}{domain.get('path', '')}" for domain in service["spec"].get("domains", ())]
