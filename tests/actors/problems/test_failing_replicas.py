"""When the counts of the proxies mean that one replica fails, and its siblings do not."""

from collections.abc import Callable

import pytest

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.request_samples import RequestSamples
from raftyard.actors.problems.clients import client_problems
from raftyard.actors.replicas.engine.answers import paths_view
from raftyard.actors.responses import ProblemView
from raftyard.actors.state.specs.service import HostPort

PORT = "0", "web", HostPort(published=8080, mode="ingress")
HOME, CART = 1, 2
GOOD, ERROR, BOTH, UNANSWERED = (0, 0, 0, 0.01, 0), (0, 0, 0, 0.0, 1), (0, 0, 0, 0.01, 1), (1, 0, 0, 0.0, 0)
Visits = Callable[[int, int], dict[int, tuple]]
"""What happens on each path of the replica in a slot, in a second."""


def judge(visits: Visits, seconds: int = 40, *, canary: int = 0, gone: range = range(0)) -> list[ProblemView]:
    """Replicas 1 and 2 share a host. Number 3 has another, which it leaves for the seconds in `gone`."""
    hosts, engines = {(1, 2): RequestSamples(), (3,): RequestSamples()}, []
    for second in range(seconds):
        engines = []
        for slots, samples in hosts.items():
            backends = {slot: Backend(host="replica", port=slot) for slot in slots if slot != 3 or second not in gone}
            port = PublishedPort(
                cluster="0",
                service="web",
                port=PORT[2],
                backends=tuple(backends.values()),
                versions=tuple([(backend, 1, 1 + (slot == canary)) for slot, backend in backends.items()]),
                names=tuple([(backend, f"web.{slot}") for slot, backend in backends.items()]),
            )
            samples.set_replicas([port], second)
            rows = [("replica", n, path, *counts) for n in backends for path, counts in visits(n, second).items()]
            samples.record({PORT: {"paths": rows}}, second)
            paths = [*map(paths_view, samples.report(second, with_visits=False).replicas)]
            engines.append({"kind": "process", "paths": paths})
    return client_problems(engines)


def broken(slots: tuple[int, ...], outcome: tuple = ERROR, when: range = range(999)) -> Visits:
    return lambda slot, second: {HOME: GOOD, CART: outcome if slot in slots and second in when else GOOD}


@pytest.mark.parametrize("slot", [1, 3])
@pytest.mark.parametrize("outcome", [ERROR, BOTH, UNANSWERED])
def test_a_replica_that_fails_alone_is_named_with_the_command_that_replaces_it(slot: int, outcome: tuple) -> None:
    (found,) = judge(broken((slot,), outcome, range(25, 99)))
    assert (found["kind"], found["service"]) == ("replica-fails", "web")
    assert found["command"] == f"raftyard restart web.{slot}"


def test_one_sibling_that_answers_is_enough() -> None:
    (found,) = judge(broken((1, 2)))
    assert "web.2" in found["sentence"] and "web.1" in found["reason"]


@pytest.mark.parametrize(
    "visits",
    [
        pytest.param(broken((1, 2, 3)), id="a path fails everywhere"),
        pytest.param(broken((1, 2, 3), when=range(20, 99)), id="the database has gone"),
        pytest.param(broken((1,), (0, 0, 0, 0.0, 50), range(30, 33)), id="a burst"),
        pytest.param(broken((1,), BOTH, range(0, 99, 6)), id="rare errors among good answers"),
        pytest.param(broken((1,), when=range(20)), id="it has recovered"),
        pytest.param(lambda slot, _: {CART: ERROR} if slot == 1 else {HOME: GOOD}, id="nobody else was asked"),
    ],
)
def test_other_failures_are_not_the_fault_of_a_replica(visits: Visits) -> None:
    assert judge(visits) == []


def test_a_replica_is_only_compared_with_those_of_its_version() -> None:
    assert judge(broken((3,)), canary=3) == []


def test_the_problem_ends_with_its_replica_or_its_visitors() -> None:
    assert judge(broken((3,), when=range(30)), 33)
    assert judge(broken((3,), when=range(30)), 33, gone=range(30, 31)) == []
    assert judge(lambda slot, second: broken((3,))(slot, second) if second < 30 else {}, 95) == []
