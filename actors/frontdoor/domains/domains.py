"""Adds to services where browsers reach them, and why they do not."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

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
from ...replicas.desired_replicas import RuntimeOffer
from ...responses import DomainView, ProblemView, ServiceDetail, ServiceList, ServiceSummary
from ...rollouts.facts import RolloutFacts
from ...state.specs.domains import url_of
from ...state.specs.service import ServiceSpec
from ...system import Promise
from ..base.part import Part, PartContext, kept
from ..base.questions import Answers

ANSWER_S = 0.5


class Domains(Part):
    """Asks the DomainPublishers of all hosts. `offer` says at which port this server serves domains."""

    def __init__(self, shared: PartContext, offer: RuntimeOffer) -> None:
        super().__init__(shared)
        self._offer = offer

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
        """Raise Conflict if a service has the domain of the dashboard. A wildcard never gets its requests."""
        reserved = self._offer.dashboard_domain
        for name, spec in services:
            if any(domain.name == reserved for domain in spec.domains):
                raise Conflict(f"{reserved} is the domain of the dashboard", hint=f"give {name} another domain")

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

    def guard_problems(self, services: Mapping[str, RolloutFacts | None]) -> Promise[list[ProblemView]]:
        """List the services whose guards a reachable host has not confirmed."""
        guarded = {name: facts for name, facts in services.items() if facts is not None and "guards" in facts}
        if not guarded or not self._offer.https_port:
            return kept([])
        hosts, founder = self._serving_hosts(), self._directory.hosts.hosts.founder

        def lacks_guards(host: str, service: str, answers: Answers) -> bool:
            facts = guarded[service]
            if host not in answers:
                return host in [other or founder for other in facts["engine_hosts"]]
            enforced = answers[host].value.get("guards")  # Earlier versions do not say.
            return enforced is not None and enforced.get(service) != facts["guards"]

        def compare(answers: Answers) -> list[ProblemView]:
            late = {service: [host for host in hosts if lacks_guards(host, service, answers)] for service in guarded}
            return [problem("guard-pending", service=name, where=self._where(on)) for name, on in late.items() if on]

        return self._ask_publishers(hosts).then(compare)

    def _where(self, hosts: list[str]) -> str:
        addresses = [machine["host"] for host in hosts if (machine := self._directory.machine_of(host))]
        return f" on {', '.join(addresses)}" if addresses else ""

    def _serving_hosts(self) -> list[str]:
        """List the hosts that can be reached. Workers do not serve domains."""
        table = self._directory.hosts
        return [host for host in (table.me, *table.connected) if host not in table.hosts.workers]

    def _ask_publishers(self, hosts: list[str]) -> Promise[Answers]:
        here, me = self._directory.hosts.me, self._door.context.name
        actors = {host: f"{DOMAIN_PUBLISHER}@{host}" if host != here else DOMAIN_PUBLISHER for host in hosts}

        def message(ref: int, host: str) -> DescribeDomains:
            return DescribeDomains(ref=ref, reply_to=me, name=host, cluster=self._offer.cluster)

        return self._questions.ask_actors(actors, message, ANSWER_S)


def _names(service: ServiceSummary) -> list[str]:
    return [f"{domain['name']}{domain.get('path', '')}" for domain in service["spec"].get("domains", ())]
