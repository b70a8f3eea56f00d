"""Domains keep answering while Docker Compose runs their service."""

import pytest
from engine_yard import EngineYard
from published_domains import NoIssuer

from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.requests import ChangeStack, DescribeHealth
from raftyard.actors.runtimes.interface import ComposeRival

pytestmark = pytest.mark.slow

RIVAL = ComposeRival(name="shop-web-1", addresses=("10.0.0.9",), exposed=(3000,))


@pytest.mark.parametrize(
    ("domain", "ports", "inside"),
    [("shop.test", [], 3000), ("shop.test:81", ["2222:22"], 81), ("shop.test", ["8080:82"], 82)],
)
def test_a_domain_leads_to_the_container_of_compose_which_gets_the_published_ports(domain, ports, inside):
    web = {"image": "web", "restart": "always", "ports": ports, "x-raftyard": {"domains": [domain]}}
    deployment = ChangeStack(stack="shop", body={"services": {"web": web}, "x-raftyard": {"like_compose": True}})
    proxy, server = SimulatedProxy(), SimulatedWebServer()
    with EngineYard(nodes=1, proxy=proxy, websites=Websites(server=server, issuer=NoIssuer())) as yard:

        def visit():
            [route] = server.routes
            [port] = [port for port in proxy.poll().ports if port.number == route.port]
            return [(backend.host, backend.port) for backend in proxy.served[port.cluster, port.service, port.port]]

        yard.ask(deployment)
        yard.run(5)
        yard.engine.rivals = {"shop_web": RIVAL}
        yard.engine.lose(yard.system.now_ns)
        yard.run(20)
        assert visit() == [("10.0.0.9", inside)]
        assert [port.published for _, _, port in proxy.served] == [0]
        problems = yard.ask(DescribeHealth())["problems"]
        assert [problem["kind"] for problem in problems if problem["severity"] != "notice"] == ["run-by-compose"]
        yard.engine.rivals = {}
        yard.ask(deployment)
        yard.run(5)
        assert [host for host, _ in visit()] == ["127.0.0.1"]
