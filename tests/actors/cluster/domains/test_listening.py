"""What the status says about replicas that run, but do not listen where their clients are sent."""

from typing import Any

import pytest
from port_yard import HTTP, PortYard

from raftyard.actors.requests import DescribeHealth
from raftyard.actors.runtimes.interface import PortCheck

pytestmark = pytest.mark.slow

BOTH = [{"published": number, "target": number, "mode": "ingress"} for number in (80, 443)]


def problems(yard: PortYard) -> list[tuple[str, str]]:
    return [(one["kind"], one["severity"]) for one in yard.ask(DescribeHealth())["problems"]]


def start(yard: PortYard, found: PortCheck, **spec: Any) -> None:
    yard.engine.ports["web"] = found
    yard.serve(**spec)
    yard.until_running(1)
    yard.run(2)


def test_a_program_may_take_long_to_listen_but_after_ten_seconds_all_is_not_well() -> None:
    with PortYard() as yard:
        start(yard, PortCheck(closed=(80,)), **HTTP)
        assert problems(yard) == [("port-pending", "notice")]
        yard.run(10)
        assert problems(yard) == [("not-listening", "error")]
        yard.engine.ports.clear()
        yard.run(2)
        assert problems(yard) == []


@pytest.mark.parametrize(
    ("socket", "cause"),
    [(("127.0.0.1", 80), "only listens on 127.0.0.1,"), (("::", 3000), "listens on port 3000.")],
)
def test_the_status_says_where_the_program_listens_instead(socket: tuple[str, int], cause: str) -> None:
    with PortYard() as yard:
        start(yard, PortCheck(closed=(80,), sockets=(socket,)), **HTTP)
        yard.run(10)
        (found,) = yard.ask(DescribeHealth())["problems"]
        assert found["sentence"] == "Nothing listens on port 80 of web."
        assert cause in found["reason"]


def test_a_replica_that_stops_listening_is_noticed_after_its_first_client() -> None:
    with PortYard() as yard:
        start(yard, PortCheck(), **HTTP)
        (port,) = yard.proxy.served
        yard.proxy.counted[port] = {}
        yard.run(2)
        yard.engine.ports["web"], yard.proxy.counted[port] = PortCheck(closed=(80,)), {"refused": 1}
        yard.run(14)
        assert problems(yard) == [("not-listening", "error")]


def test_a_spare_port_is_a_warning_until_a_domain_leads_to_it() -> None:
    with PortYard() as yard:
        start(yard, PortCheck(closed=(443,)), ports=BOTH)
        yard.run(10)
        assert problems(yard) == [("port-unused", "warning")]
        yard.serve(ports=BOTH, domains=["shop.test:443"])
        yard.run(2)
        assert problems(yard) == [("not-listening", "error")]


@pytest.mark.parametrize(
    "spec", [{"ports": [{"published": 80, "protocol": "udp", "mode": "ingress"}]}, HTTP | {"mode": "replicated-job"}]
)
def test_nobody_waits_for_udp_ports_and_jobs(spec: dict[str, Any]) -> None:
    with PortYard() as yard:
        start(yard, PortCheck(closed=(80,)), **spec)
        assert problems(yard) == []


@pytest.mark.parametrize(("domain", "is_used"), [("shop.test", True), ("shop.test:80", False)])
def test_a_domain_leads_to_the_port_of_the_image_unless_it_names_one(domain: str, is_used: bool) -> None:
    with PortYard() as yard:
        start(yard, PortCheck(instead=3000), domains=[domain])
        assert ([one.port for one in yard.behind()] == [3000]) is is_used
