"""Published ports in virtual time: clients always reach running replicas while those are replaced."""

import pytest
from port_yard import HTTP, PortYard

from raftyard.actors.ingress.ports.proxy_interface import StrangerFaults
from raftyard.actors.ingress.ports.serving_replicas import PATIENCE_S
from raftyard.actors.requests import DescribeHealth, DescribeMetrics, DescribeService, RemoveService

pytestmark = pytest.mark.slow


def test_all_replicas_of_a_service_are_behind_its_port() -> None:
    with PortYard() as yard:
        yard.serve(replicas=3, **HTTP)
        yard.until(lambda: len(yard.behind()) == 3)
        assert yard.behind() == yard.running()
        assert [(service, port.published) for _, service, port in yard.proxy.served] == [("web", 8080)]


def test_metrics_contain_what_has_passed_through_the_ports_of_the_cluster() -> None:
    with PortYard() as yard:
        yard.serve(replicas=1, **HTTP)
        yard.until(lambda: len(yard.behind()) == 1)
        (port,) = yard.proxy.served
        others = "another cluster", *port[1:]
        yard.proxy.traffic = lambda: {port: {"connections": 3}, others: {"connections": 4}}  # type: ignore[method-assign]

        assert yard.ask(DescribeMetrics())["ports"] == [{"service": "web", "port": 8080, "connections": 3}]

        yard.proxy.is_away = True
        yard.proxy.traffic = yard.proxy.poll  # type: ignore[method-assign, assignment]
        assert yard.ask(DescribeMetrics())["ports"] == []


def test_no_client_is_ever_sent_to_a_replica_that_was_told_to_stop() -> None:
    with PortYard() as yard:
        yard.serve(replicas=3, **HTTP)
        yard.until(lambda: len(yard.behind()) == 3)
        before = yard.behind()
        yard.serve(replicas=3, **HTTP, env={"A": "1"}, update={"monitor_s": 0, "order": "start-first"})

        def is_replaced() -> bool:
            assert yard.behind() <= yard.running()
            assert len(yard.behind()) >= 2
            return len(yard.behind()) == 3 and not yard.behind() & before

        yard.until(is_replaced, 60)


def test_a_replica_is_told_to_stop_only_after_it_has_answered() -> None:
    with PortYard() as yard:
        yard.serve(replicas=1, **HTTP)
        yard.until(lambda: len(yard.behind()) == 1)
        old = yard.behind()
        yard.proxy.busy = tuple(old)
        yard.serve(replicas=0, **HTTP)
        yard.until(lambda: not yard.behind())
        yard.run(5.0)
        assert yard.running() == old
        yard.proxy.busy = ()
        yard.until(lambda: not yard.running(), 1.0)


def test_a_replica_that_never_ends_its_answer_is_stopped_after_a_while() -> None:
    with PortYard() as yard:
        yard.serve(replicas=1, **HTTP)
        yard.until(lambda: len(yard.behind()) == 1)
        yard.proxy.busy = tuple(yard.behind())
        yard.serve(replicas=0, **HTTP)
        yard.until(lambda: not yard.running(), PATIENCE_S + 2)


def test_a_killed_replica_is_replaced_behind_the_port() -> None:
    with PortYard() as yard:
        yard.serve(replicas=3, **HTTP)
        yard.until(lambda: len(yard.behind()) == 3)
        before = yard.behind()
        yard.engine.kill(yard.system.now_ns)
        yard.until(lambda: len(yard.behind()) == 3 and yard.behind() != before)
        assert yard.behind() == yard.running()


def test_a_removed_service_closes_its_port() -> None:
    with PortYard() as yard:
        yard.serve(replicas=3, **HTTP)
        yard.until(lambda: len(yard.behind()) == 3)
        yard.ask(RemoveService(service="web"))
        yard.until(lambda: not yard.proxy.served)
        yard.until(lambda: not yard.running())


def test_a_service_shows_its_ports_and_why_one_is_not_open() -> None:
    with PortYard(lambda port: "port 443 is in use" if port.published == 443 else "") as yard:
        ports = [{"published": 443, "mode": "ingress"}, {"published": 0, "target": 80, "mode": "ingress"}]
        yard.serve(replicas=1, ports=ports)
        yard.until(lambda: yard.ask(DescribeService(service="web")).get("ports"))
        assert yard.ask(DescribeService(service="web"))["ports"] == [
            {"published": 80, "protocol": "tcp", "target": 80},
            {"published": 443, "protocol": "tcp", "problem": "port 443 is in use"},
        ]


@pytest.mark.parametrize(
    ("faults", "kind", "severity"),
    [
        (StrangerFaults(unreachable="it is missing"), "strangers-refused", "error"),
        (StrangerFaults(hidden="the engine is rootless"), "clients-hidden", "notice"),
    ],
)
def test_the_status_says_what_is_wrong_with_the_address_for_strangers(faults, kind, severity) -> None:
    def list_problems():
        return {problem["kind"]: problem["severity"] for problem in yard.ask(DescribeHealth())["problems"]}

    with PortYard() as yard:
        yard.proxy.stranger_faults = faults
        yard.serve(**HTTP)
        yard.run(40)
        assert list_problems()[kind] == severity
        yard.proxy.stranger_faults = StrangerFaults()
        yard.run(10)
        assert kind not in list_problems()


def test_a_cipher_that_cannot_be_loaded_is_in_the_status_and_affects_no_port() -> None:
    def list_problems():
        return [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]]

    with PortYard() as yard:
        yard.proxy.cipher_fault = "AES-SIV cannot be loaded: No module named 'cryptography'"
        yard.serve(**HTTP)
        yard.run(40)
        assert "cipher-missing" in list_problems()
        assert len(yard.behind()) == 1
        yard.proxy.cipher_fault = ""
        yard.run(10)
        assert "cipher-missing" not in list_problems()
