"""When the counts of the proxy mean that a port fails its clients."""

from collections import Counter

import pytest

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import PublishedPort
from raftyard.actors.ingress.ports.request_samples import RequestSamples
from raftyard.actors.state.specs.service import HostPort

PORT = "0", "web", HostPort(published=8080, mode="ingress")
WELL = [{"2xx": 100}] * 30


def failing(seconds):
    """In which of these seconds, each with what is counted in it, the port is failing."""
    requests, total, failing_in = RequestSamples(), Counter(), []
    for second, new in enumerate(map(Counter, [{}, *seconds]), -1):
        total.update(new)
        backend = Backend(host="replica", port=total["releases"])
        versions = ((backend, 1, total["releases"]),)
        port = PublishedPort(cluster="0", service="web", port=PORT[2], backends=(backend,), versions=versions)
        requests.set_replicas([port], second + 1.0)
        view = {
            "answers": {name: count for name, count in total.items() if name.endswith("xx")},
            "unserved": total["unserved"],
            "replicas": [(backend.host, backend.port, new["2xx"] + new["4xx"], new["5xx"])],
            "paths": [(backend.host, backend.port, 7, new["unanswered"], 0, 0, new["late"] * 25)],
        }
        requests.record({PORT: view}, second + 1.0)
        failing_in += [second] if requests.report(second + 1.0, with_visits=False).failing else []
    return failing_in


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


def test_requests_that_were_never_answered_get_a_minute_while_others_are_served():
    assert failing([{"2xx": 1, "unanswered": 3}] * 70)[0] == 60


def test_failures_end_with_the_version_that_caused_them():
    assert failing([{"5xx": 10}] * 30 + [{"releases": 1}] + [{}] * 30)[-1] == 29


def test_a_proxy_that_counts_from_zero_again_has_no_negative_requests():
    assert failing([*[{"unserved": 10}] * 30, {"unserved": -299}])[-1] == 30
