"""The web ports have one owner. Raftyard's web server leaves them to a stack or a program that had them first."""

import random
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from published_domains import NoIssuer

from raftyard.actors.errors import NotPermitted
from raftyard.actors.ingress.domains.haproxy_config import WebAddresses
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.taken_ports import FREE_S, PortOwner, TakenPorts, find_claimant
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.messages import Author, cluster_actor
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.requests import ChangeStack, DescribePlan, DescribeStackDocument, RemoveStack
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.specs.domains import PortClaim
from raftyard.actors.system import Virtual

LABELS = {"traefik.enable": "true", "traefik.http.routers.blog.rule": "Host(`blog.test`)"}
LABELLED = {"image": "blog", "labels": LABELS}
NETWORKS = {"proxy": {"external": True}}
BESIDE_TRAEFIK = LABELLED | {"networks": ["proxy"]}
WITH_DOMAIN = {"image": "shop", "x-raftyard": {"domains": ["shop.test"]}}
CLAIMANT = PortOwner(port=80, problem="", cluster="0", stack="proxy")


class Host:
    """A server in virtual time. Another program listens on its port for HTTPS until `listener` is closed."""

    def __init__(self, system: Virtual, listener: socket.socket, folder: Path) -> None:
        self.system, self.listener, self.marker = system, listener, folder / "taken"
        self.port, self.web_server = listener.getsockname()[1], SimulatedWebServer()
        self.proxy = {"image": "proxy", "ports": [{"published": self.port, "target": 443, "mode": "host"}]}

    def taken_ports(self) -> TakenPorts:
        return TakenPorts(self.marker, WebAddresses(hosts=("127.0.0.1",), http_port=0, https_port=self.port), set)

    def start(self) -> None:
        websites = Websites(
            server=self.web_server, issuer=NoIssuer(), https_port=self.port, taken_ports=self.taken_ports()
        )
        engines = {"container": SimulatedEngine(random.Random(1))}
        start_orchestrator(self.system, OrchestratorSettings(nodes=1, engines=engines, home="home", websites=websites))
        self.system.run(2.0)

    def ask(self, request: Any) -> Any:
        answer = self.system.ask(cluster_actor("0"), request)
        self.system.run(1.0)
        return answer

    def deploy(self, stack: str, *, is_token: bool = False, **services: Any) -> dict[str, Any]:
        by = Author(name="ci", stacks=(stack,)) if is_token else Author()
        return self.ask(ChangeStack(stack=stack, body={"services": services, "networks": NETWORKS}, by=by))

    def served(self) -> list[str]:
        return [route.domain for route in self.web_server.routes]


@pytest.fixture
def host(tmp_path: Path) -> Iterator[Host]:
    with Virtual(seed=1) as system, socket.create_server(("127.0.0.1", 0)) as listener:
        yield Host(system, listener, tmp_path)


def has_domains(stack: dict[str, Any]) -> bool:
    return any(service["spec"].get("domains") for service in stack["services"])


@pytest.mark.slow
def test_a_stack_keeps_the_ports_while_it_is_stopped_and_until_it_has_domains_instead(host: Host) -> None:
    host.listener.close()
    host.start()
    host.deploy("proxy", web=host.proxy | {"deploy": {"replicas": 0}})

    blog = host.deploy("blog", web=LABELLED, is_token=True)
    assert not has_domains(blog) and not blog["warnings"]
    assert "blog.test" in host.ask(DescribeStackDocument(stack="blog"))["document"]
    assert not has_domains(host.deploy("proxy", web=host.proxy, app=LABELLED))
    with pytest.raises(NotPermitted, match="may not add the domain shop.test"):
        host.deploy("shop", web=WITH_DOMAIN, is_token=True)
    plan = host.ask(DescribePlan(body={"stack": {"name": "shop", "document": {"services": {"web": WITH_DOMAIN}}}}))
    assert [note["kind"] for note in plan["notes"]] == ["domain-closed"]
    host.deploy("shop", web=WITH_DOMAIN)
    assert host.served() == []

    host.deploy("proxy", app=LABELLED)
    assert host.served() == ["blog.test", "shop.test"]


@pytest.mark.slow
def test_a_program_keeps_the_ports_until_an_administrator_releases_them(host: Host) -> None:
    host.start()
    assert not has_domains(host.deploy("blog", web=LABELLED))
    host.deploy("shop", web=WITH_DOMAIN)
    host.listener.close()
    host.system.run(2 * FREE_S)

    blog = host.deploy("blog", web=LABELLED)
    assert not has_domains(blog) and host.served() == []

    Path(blog["warnings"][0]["message"].partition("sudo rm ")[2].removesuffix("`")).unlink()
    host.deploy("blog", web=LABELLED)
    assert host.served() == ["blog.test", "shop.test"]


@pytest.mark.slow
def test_labels_in_an_external_network_wait_for_traefik_until_it_is_retired(host: Host) -> None:
    host.listener.close()
    host.start()
    for _ in range(2):
        [warning] = host.deploy("blog", web=BESIDE_TRAEFIK)["warnings"]
        assert '{domains: ["blog.test"]}' in warning["message"] and host.served() == []

    host.deploy("proxy", web=host.proxy)
    assert not host.deploy("blog", web=BESIDE_TRAEFIK)["warnings"]

    host.ask(RemoveStack(stack="proxy"))
    host.system.run(2 * FREE_S)
    blog = host.deploy("blog", web=BESIDE_TRAEFIK)
    assert host.served() == ["blog.test"]
    assert blog["missing_settings"]["services"]["web"]["x-raftyard"]["domains"][0]["name"] == "blog.test"


@pytest.mark.slow
def test_a_service_in_an_external_network_keeps_the_domains_that_it_has(host: Host) -> None:
    host.listener.close()
    host.start()
    host.deploy("blog", web=LABELLED)
    moved = BESIDE_TRAEFIK | {"labels": {"traefik.http.routers.moved.rule": "Host(`moved.test`)"}}
    admin = BESIDE_TRAEFIK | {"labels": {"traefik.http.routers.admin.rule": "Host(`admin.test`)"}}
    for services, domain in [
        ({"web": BESIDE_TRAEFIK, "admin": admin}, "blog.test"),
        ({"renamed": BESIDE_TRAEFIK}, "blog.test"),
        ({"renamed": moved}, "moved.test"),
    ]:
        blog = host.deploy("blog", **services)
        specs = [service["spec"] for service in blog["services"] if not service.get("is_leaving")]
        assert [route["name"] for spec in specs for route in spec.get("domains", ())] == [domain]


@pytest.mark.slow
def test_released_ports_are_taken_before_the_same_deployment_would_fail_again(host: Host) -> None:
    host.start()
    host.deploy("shop", web=WITH_DOMAIN)
    host.system.run(30.0)
    host.listener.close()
    host.marker.unlink()
    host.system.run(2.0)
    assert host.served() == ["shop.test"]


@pytest.mark.slow
def test_a_program_is_noticed_before_any_domain_needs_the_ports(host: Host) -> None:
    host.start()
    host.system.run(30.0)
    host.listener.close()
    with pytest.raises(NotPermitted):
        host.deploy("shop", web=WITH_DOMAIN, is_token=True)


def test_an_owner_outlasts_a_reboot_and_a_removed_stack_gets_time_to_return(host: Host) -> None:
    host.taken_ports().find_owner(0.0, None, {}, (), is_idle=False)
    host.listener.close()
    assert host.taken_ports().find_owner(10 * FREE_S, None, {}, (), is_idle=False).is_away

    host.taken_ports().find_owner(0.0, CLAIMANT, {}, (), is_idle=True)
    rebooted = host.taken_ports()
    assert rebooted.find_owner(0.0, None, {}, (), is_idle=False).stack == "proxy"
    assert rebooted.find_owner(FREE_S, None, {}, (), is_idle=False) is None


def test_the_web_server_keeps_ports_that_it_had_first(host: Host) -> None:
    host.taken_ports().note_serving(True)
    rebooted = host.taken_ports()
    assert rebooted.find_owner(0.0, None, {}, (), is_idle=False) is not None
    host.listener.close()
    assert rebooted.find_owner(1.0, CLAIMANT, {}, (), is_idle=False) is None


def test_a_port_that_is_closing_has_no_owner(host: Host) -> None:
    assert host.taken_ports().find_owner(0.0, None, {}, [host.port], is_idle=False) is None


@pytest.mark.parametrize(
    ("host_ip", "web_host", "is_claimed"),
    [("", "192.0.2.1", True), ("127.0.0.1", "0.0.0.0", True), ("192.0.2.2", "192.0.2.1", False)],
)
def test_a_port_at_another_address_is_no_claim(host_ip: str, web_host: str, is_claimed: bool) -> None:
    claims = {"0": (PortClaim(service="web", stack="", host_ip=host_ip, ports=(25, 443)),)}
    assert (find_claimant(claims, (80, 443), web_host, "0.0.0.0") is not None) == is_claimed
