"""The dashboard's domain belongs to no service, and users learn which domains browsers will not trust."""

import random
from collections.abc import Iterator
from typing import Any

import pytest
from made_certificates import Made

from raftyard.actors.errors import Conflict
from raftyard.actors.ingress.domains.issuer import Obtained
from raftyard.actors.ingress.domains.messages import ClusterSites, KnownCertificates
from raftyard.actors.ingress.domains.publisher import (
    DOMAIN_PUBLISHER,
    DomainPublisher,
    Websites,
    dashboard_route,
)
from raftyard.actors.ingress.domains.web_server import Route, SimulatedWebServer
from raftyard.actors.messages import DescribeDomains, NodeAnswer, cluster_actor
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.problems.domains import dashboard_problems
from raftyard.actors.requests import AddCertificate, ChangeService, ChangeStack, DescribeHealth, DescribePlan
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.specs.domains import DEFAULT_PORT, Site
from raftyard.actors.state.values.certificates import without_key
from raftyard.actors.system import Probe, Virtual

ADMIN = "admin.example.com"
DASHBOARD = dashboard_route(ADMIN, "0.0.0.0", 8000)


class Issuer:
    port = 0

    def __init__(self) -> None:
        self.problems: dict[str, str] = {}

    def obtain(self, *_: object) -> Obtained:
        return Obtained((), self.problems)

    def close(self) -> None:
        """Nothing runs."""


class Host:
    def __init__(self, system: Virtual) -> None:
        self.system, self.web_server, self.issuer = system, SimulatedWebServer(), Issuer()
        websites = Websites(server=self.web_server, issuer=self.issuer, dashboard=DASHBOARD, has_own_authority=True)
        engines = {"container": SimulatedEngine(random.Random(1))}
        start_orchestrator(system, OrchestratorSettings(nodes=1, engines=engines, home="home", websites=websites))
        system.run(2.0)

    def ask(self, request: Any) -> Any:
        return self.system.ask(cluster_actor("0"), request)

    def notes(self, *domains: str) -> dict[str, str]:
        body = {"services": {"web": {"image": "shop", "x-raftyard": {"domains": list(domains)}}}}
        notes = self.ask(ChangeStack(stack="shop", body=body))["notes"]
        return {note["kind"]: note["sentence"] for note in notes if note["kind"] != "answers-here"}


@pytest.fixture
def host() -> Iterator[Host]:
    with Virtual(seed=1) as system:
        yield Host(system)


def test_the_dashboard_is_served_without_any_service_and_its_problems_are_reported(host: Host) -> None:
    assert host.web_server.routes == (DASHBOARD,) and DASHBOARD.host == "127.0.0.1"
    assert not host.ask(DescribeHealth())["problems"]
    host.issuer.problems = {ADMIN: "no such name; create its record"}
    host.system.run(12.0)
    (problem,) = host.ask(DescribeHealth())["problems"]
    assert (problem["kind"], problem["reason"]) == ("dashboard-closed", "Create its record.")


@pytest.mark.slow
def test_no_deployment_or_plan_can_name_the_domain(host: Host) -> None:
    domains = ADMIN.upper(), f"{ADMIN}/page:81", {"name": ADMIN, "redirect": "other.example.com"}
    label = {"traefik.enable": "true", "traefik.http.routers.web.rule": f"Host(`{ADMIN}`) && PathPrefix(`/a`)"}
    documents = [
        {"services": {"web": {"image": "shop", **more}}}
        for more in (*[{"x-raftyard": {"domains": [one]}} for one in domains], {"labels": label})
    ]
    spec = {"image": "shop", "domains": [ADMIN]}
    host.ask(ChangeService(service="old", body={"image": "shop"}))
    for request in (
        *[ChangeStack(stack="shop", body=document) for document in documents],
        DescribePlan(body={"stack": {"name": "shop", "document": documents[0]}}),
        ChangeService(service="web", body=spec),
        ChangeService(service="old", body={"domains": [ADMIN]}, is_patch=True),
        DescribePlan(body={"service": {"name": "web", "spec": spec}}),
    ):
        with pytest.raises(Conflict, match="domain of the dashboard"):
            host.ask(request)


def test_a_service_that_already_has_the_domain_gets_none_of_its_requests() -> None:
    """It was deployed before the setting, or through another host."""
    server = SimulatedWebServer(Route(domain=ADMIN, path="/old", host="127.0.0.1", port=40001))
    addresses = (ADMIN, ""), (ADMIN, "/page"), ("*.example.com", "/page")
    sites = tuple([Site(domain=name, path=path, service="web", port=DEFAULT_PORT) for name, path in addresses])
    with Virtual(seed=1) as system:
        system.spawn(DomainPublisher, DOMAIN_PUBLISHER, Websites(server=server, issuer=Issuer(), dashboard=DASHBOARD))
        door = Probe(system, "cluster/0")
        door.send(DOMAIN_PUBLISHER, KnownCertificates(certificates=()))
        door.send(DOMAIN_PUBLISHER, ClusterSites(cluster="0", sites=sites))
        system.run(1.0)
        assert [route for route in server.routes if route.domain != "*.example.com"] == [DASHBOARD]
        door.send(DOMAIN_PUBLISHER, DescribeDomains(ref=1, reply_to="cluster/0", name="", cluster="0"))
        assert [one["domain"] for one in door.expect(NodeAnswer).value["closed"]] == [ADMIN, f"{ADMIN}/page"]


def test_hosts_that_lack_the_setting_are_named() -> None:
    domains = {"10.0.0.1": "", "10.0.0.2": ADMIN, "10.0.0.3": "other.example.com"}
    (problem,) = dashboard_problems([{"domain": name, "problem": "", "host": at} for at, name in domains.items()])
    assert "10.0.0.1, 10.0.0.3" in problem["sentence"] and problem["command"].endswith(f"DASHBOARD_DOMAIN={ADMIN}")


@pytest.mark.slow
def test_public_domains_without_a_trusted_certificate_are_pointed_out(host: Host) -> None:
    assert not host.notes("shop.localhost", "shop.internal")
    notes = host.notes("shop.example.com", "shop.example.com/api", "shop.localhost", "*.example.org")
    assert "about shop.example.com," in notes["own-authority"] and "*.example.org" in notes["own-authority-wildcard"]
    pem = Made("example.com", "*.example.com", days=(-20_000, 30)).pem
    host.ask(AddCertificate(certificate=without_key(pem), key=pem.removeprefix(without_key(pem))))
    assert not host.notes("shop.example.com")
