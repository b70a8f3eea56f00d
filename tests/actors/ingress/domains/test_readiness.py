"""What the health URL of the first of three hosts answers."""

import pytest

from raftyard.actors.ingress.domains.readiness import LostHost, Readiness
from raftyard.actors.ingress.domains.readiness_watch import ASK_LOST_S, MAX_STARTING_S, ReadinessWatch
from raftyard.actors.ingress.domains.web_server import Route, SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import PortsOpen, PortStatus
from raftyard.actors.messages.conditions import Condition
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.state.specs.service import HostPort

HOSTS = tuple(HostRecord(id=id, address=f"10.0.0.{number}:7999", key="") for number, id in enumerate("abc", 1))
ROUTE = Route(domain="shop.test", path="", host="127.0.0.1", port=40001)
UNKNOWN = Route(domain="new.test", path="", host="127.0.0.1", port=0)
PORTS = (PortStatus(cluster="0", service="web", port=HostPort(published=0, target=80), number=40001),)
DEAD = LostHost(takes_clients=False)


def watch_of(server, *, away="", lost=DEAD, faults=None) -> ReadinessWatch:
    table = HostTable(HOSTS[0], Hosts(all=HOSTS))
    table.problems = lambda: dict.fromkeys(away, "no answer")
    table.conditions = {host: (Condition(part=part, fault="it fails"),) for host, part in (faults or {}).items()}
    return ReadinessWatch(server, table, lambda gates: (lost,) * len(gates))


def answer(*, drained="", served_here=(40001,), **others) -> str:
    server = SimulatedWebServer()
    watch = watch_of(server, **others)
    watch.drained = tuple(drained)
    watch.note_ports(PortsOpen(ports=PORTS, served_here=served_here))
    for now_s in (0, ASK_LOST_S):
        watch.update_answer([ROUTE], now_s)
    return server.readiness().answer


@pytest.mark.parametrize(
    ("expected", "situation"),
    [
        ("ready", {"served_here": (), "away": "b"}),
        ("drained", {"drained": "ab"}),
        ("ready", {"drained": "abc"}),
        ("ready", {"drained": "ab", "faults": {"c": "haproxy"}}),
        ("ready", {"drained": "ab", "away": "c"}),
        ("drained", {"drained": "a", "away": "bc", "lost": LostHost(takes_clients=True)}),
        ("alone", {"drained": "a", "away": "bc"}),
        ("broken", {"faults": {"a": "proxy"}}),
        ("broken", {"faults": {"a": "routes"}}),
        ("ready", {"faults": dict.fromkeys("abc", "routes")}),
        ("ready", {"faults": {"a": "resolver"}}),
        ("alone", {"away": "bc"}),
        ("alone", {"away": "bc", "lost": LostHost(takes_clients=False, answer="alone")}),
        ("alone", {"away": "bc", "lost": LostHost(takes_clients=True), "served_here": ()}),
        ("cut-off", {"away": "bc", "lost": LostHost(takes_clients=False, answer="ready")}),
        ("cut-off", {"away": "bc", "served_here": ()}),
    ],
)
def test_a_host_only_turns_visitors_away_if_that_helps_them(expected: str, situation: dict) -> None:
    assert answer(**situation) == expected


def test_only_a_new_web_server_waits_for_its_routes_and_not_for_ever() -> None:
    server = SimulatedWebServer()
    watch, answers = watch_of(server), []
    for now_s in (0, MAX_STARTING_S - 1, MAX_STARTING_S, MAX_STARTING_S + 1, MAX_STARTING_S + 2):
        watch.update_answer([ROUTE, UNKNOWN], now_s)
        answers.append(server.readiness().answer)
    assert answers == ["starting", "starting", "ready", "ready", "ready"]


@pytest.mark.parametrize("before", [Readiness("ready", 123), Readiness("drained", 123)])
def test_a_restart_of_the_server_or_the_proxy_keeps_the_answer_and_the_pulse(before: Readiness) -> None:
    server = SimulatedWebServer()
    server.set_readiness(before)
    watch = watch_of(server)
    watch.note_ports(PortsOpen(ports=PORTS))
    watch.update_answer([ROUTE, UNKNOWN], 0)
    assert server.readiness() == before
