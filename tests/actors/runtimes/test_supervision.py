"""When a daemon is replaced, and what the conditions of its host learn, in virtual time."""

from collections.abc import Callable
from itertools import pairwise
from typing import Any

import pytest
from published_domains import OPEN, SITES, start
from published_replicas import ONE, serve

from raftyard.actors.ingress.domains.publisher import DOMAIN_PUBLISHER
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.ingress.ports.publisher import PORT_PUBLISHER, PortPublisher
from raftyard.actors.ingress.simulated_daemon import SimulatedDaemon
from raftyard.actors.messages.conditions import HOST_CONDITIONS, REPEAT_FAULT_S
from raftyard.actors.runtimes.process_table import Activity
from raftyard.actors.runtimes.supervision import ROUND_S, Silence
from raftyard.actors.system import Actor, Probe, Virtual


@pytest.mark.parametrize(
    ("is_busy", "cores", "ended_after_s"),
    [(False, 0.0, 5.0), (True, 1.0, 20.5), (True, 4.0, 20.5), (True, 0.5, 40.5), (True, 0.0, 60.0)],
)
def test_a_daemon_gets_more_time_while_the_machine_is_busy(is_busy: bool, cores: float, ended_after_s: float) -> None:
    silence = Silence()
    while not silence.is_too_long():
        silence.add_round(Activity(is_alive=True, is_busy=is_busy, cpu_s=100 + cores * silence.total_s), ROUND_S)
    assert silence.total_s == ended_after_s


class Conditions(Actor):
    """Records the time, the part and the fault of each result."""

    def __init__(self, results: list[tuple[float, str, str]]) -> None:
        super().__init__()
        self._results = results

    def on_receive(self, message: Any) -> None:
        self._results.append((self.context.now(), message.part, message.fault))


def start_part(system: Virtual, part: str) -> tuple[SimulatedDaemon, Callable[[], bool], list[tuple[float, str, str]]]:
    """Return a daemon that has been idle for a while, whether it serves, and what is reported about it."""
    results: list[tuple[float, str, str]] = []
    system.spawn(Conditions, HOST_CONDITIONS, results)
    proxy, server = SimulatedProxy(), SimulatedWebServer()
    if part == "proxy":
        system.spawn(PortPublisher, PORT_PUBLISHER, proxy)
        Probe(system, "engine").send(PORT_PUBLISHER, serve(1, ONE))
    else:
        door = start(system, server)
        door.send(DOMAIN_PUBLISHER, SITES)
        door.send(DOMAIN_PUBLISHER, OPEN)
    system.run(30.3)
    daemon = proxy if part == "proxy" else server
    assert not results, "a healthy host sends nothing"
    return daemon, lambda: bool(proxy.served or server.routes) and not daemon.is_frozen, results


@pytest.mark.parametrize("part", ["proxy", "haproxy"])
def test_a_daemon_that_is_gone_is_replaced_at_once(part: str) -> None:
    with Virtual(seed=1) as system:
        daemon, is_serving, results = start_part(system, part)
        daemon.kill()
        assert not is_serving()
        assert system.run_until(is_serving, 2.0)
        system.run(1.0)
        assert not results or results[-1][2] == ""


@pytest.mark.parametrize("part", ["proxy", "haproxy"])
def test_a_frozen_daemon_is_named_and_replaced(part: str) -> None:
    with Virtual(seed=1) as system:
        daemon, is_serving, results = start_part(system, part)
        daemon.freeze(lambda: system.now_ns / 1e9)
        assert system.run_until(is_serving, 25.0)
        system.run(30.0)
        *faults, (_, _, last) = results
        assert faults and last == ""
        assert all(named == part and fault.endswith("does not answer") for _, named, fault in faults)


@pytest.mark.parametrize("part", ["proxy", "haproxy"])
def test_the_fault_of_a_daemon_that_does_not_start_is_repeated_until_it_does(part: str) -> None:
    with Virtual(seed=1) as system:
        daemon, is_serving, results = start_part(system, part)
        daemon.kill()
        daemon.is_away = True
        system.run(120.0)
        times = [30.3, *[at_s for at_s, _, fault in results if fault], 150.3]
        assert max(after - before for before, after in pairwise(times)) <= REPEAT_FAULT_S
        daemon.is_away = False
        assert system.run_until(lambda: is_serving() and results[-1][2] == "", 16.0)
