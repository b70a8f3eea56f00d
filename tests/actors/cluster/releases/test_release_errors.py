"""An update fails if its replicas answer most requests with errors, while those of the old version did not."""

from __future__ import annotations

import pytest
from failing_hosts import FailingHosts
from served_simulation import VisitedProxy

from raftyard.actors.requests import ChangeService, DescribeService, ResumeUpdate, TransferRequest
from raftyard.actors.rollouts.error_rates import Sample, why_release_fails

ANSWERS = {".": (10, 0), "X": (0, 10), "x": (0, 1), "4": (6, 4), "6": (4, 6)}
"""The good answers and the errors of one second."""


def samples(seconds: str) -> list[Sample]:
    return [Sample(age_s, *ANSWERS[sign]) for age_s, sign in enumerate(reversed(seconds)) if sign != " "]


@pytest.mark.parametrize(
    ("old", "new", "fails"),
    [
        pytest.param("......", "   XXX", True, id="beside old replicas"),
        pytest.param("...   ", "   666", True, id="after old replicas"),
        pytest.param("      ", " xxxxx", True, id="quiet site"),
        pytest.param("......", "..XXXX", True, id="breaks after a while"),
        pytest.param("XXX...", "   XXX", True, id="old version has recovered"),
        pytest.param("......", "  xxxx", False, id="few errors"),
        pytest.param("......", "444444", False, id="minority"),
        pytest.param("......", "    XX", False, id="may be warming up"),
        pytest.param("......", "   XX.", False, id="has warmed up"),
        pytest.param("...XXX", "   XXX", False, id="database fails for both"),
        pytest.param("..X   ", "   XXX", False, id="database failed before"),
        pytest.param(".     ", " .XXXX", False, id="database fails afterwards"),
        pytest.param("444444", "   666", False, id="hardly worse"),
    ],
)
def test_a_release_is_only_blamed_for_its_own_errors(old, new, fails):
    assert bool(why_release_fails(samples(new), samples(old))) == fails


@pytest.mark.parametrize(
    ("old", "new", "fails"),
    [("......", "   xxx", True), ("......", "    xx", False), ("...   ", "   xxx", False), ("....x.", "   xxx", False)],
)
def test_three_errors_fail_a_canary_if_the_old_version_has_none(old, new, fails):
    assert bool(why_release_fails(samples(new), samples(old), has_canary=True)) == fails


class VisitedHosts(FailingHosts):
    def proxy_for(self, name: str) -> VisitedProxy:
        proxy = VisitedProxy()
        proxy.errors = lambda template: 10 if template == 2 else 0
        return proxy


@pytest.mark.slow
def test_a_new_leader_notices_errors_on_another_host_and_again_after_a_resume():
    web = {"ports": [{"published": 8080, "target": 80}], "placement": {"constraints": ["node.id==node_2"]}}
    with VisitedHosts() as hosts:
        hosts.ask("a", ChangeService(service="web", body=web | {"image": "web:1"}))
        hosts.run(3)
        hosts.ask("a", ChangeService(service="web", body=web | {"image": "web:2"}))
        for request in (TransferRequest(target="node_1"), ResumeUpdate(service="web")):
            hosts.ask("a", request)
            hosts.run(10)
            update = hosts.ask("a", DescribeService(service="web"))["update"]
            assert update["state"] == "paused"
            assert "requests with errors" in update["message"]
