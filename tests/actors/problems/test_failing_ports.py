"""When the counts of the proxy mean that a port fails its clients."""

from collections import Counter

import pytest

from raftyard.actors.ingress.ports.failing_ports import FailingPorts
from raftyard.actors.state.specs.service import HostPort

PORT = "0", "web", HostPort(published=8080, mode="ingress")
WELL = [{"2xx": 100}] * 30


def failing(seconds):
    """In which of these seconds, each with what is counted in it, the port is failing."""
    ports, total, found = FailingPorts(), Counter(), []
    for second, new in enumerate([{}, *seconds], -1):
        total.update(new)
        answers = {name: count for name, count in total.items() if name.endswith("xx")}
        ports.sample({PORT: {**total, "answers": answers, "took": {"+Inf": total["late"]}}}, second + 1.0)
        found += [second] if ports.report.failing else []
    return found


@pytest.mark.parametrize(
    "outage",
    [
        [{"5xx": 100}] * 20,
        [{"5xx": 1}] * 20,
        [{"5xx": 7, "2xx": 3}] * 20,
        [{"unanswered": 1}] * 20,
        [{"unserved": 1}] * 20,
        [{"5xx": 1}, {}, {}, {}, {}] * 4,
    ],
)
def test_a_port_whose_requests_mostly_fail_is_noticed_within_ten_seconds(outage):
    assert set(range(40, 50)) <= set(failing(WELL + outage))


@pytest.mark.parametrize(
    "seconds",
    [
        [{"4xx": 50}] * 30,
        [{"5xx": 1, "2xx": 3}] * 30,
        [*WELL, {"5xx": 100}, {"5xx": 100}, *WELL],
        [{"5xx": 4}, *[{}] * 30],
        [{"5xx": 1}, *[{}] * 40] * 5,
        [{"2xx": 5, "late": 5}, *[{}] * 10, {"unanswered": 5}, *[{}] * 14] * 5,
    ],
    ids=["not found", "a minority", "a hiccup", "a few", "rare", "long polling"],
)
def test_stray_failures_and_answers_of_the_application_are_no_problem(seconds):
    assert failing(seconds) == []


@pytest.mark.parametrize(("afterwards", "within_s"), [({"2xx": 10}, 5), ({"2xx": 1}, 9), ({}, 21)])
def test_the_problem_ends_by_itself_even_without_further_clients(afterwards, within_s):
    assert 29 <= failing([{"5xx": 10}] * 30 + [afterwards] * 60)[-1] < 30 + within_s


def test_a_lack_of_replicas_ends_with_the_first_answer():
    assert failing([{"unserved": 10}] * 30 + [{"2xx": 1}] + [{}] * 30)[-1] == 29


def test_a_proxy_that_counts_from_zero_again_has_no_negative_requests():
    assert failing([*WELL, {"2xx": -3_000}, *[{"5xx": 100}] * 5])[-1] == 35
