"""A replica that a full disk refuses is no failure of its release."""

from typing import Any

import pytest
from failing_hosts import FailingHosts

from raftyard.actors.requests import ChangeService, DescribeHealth, DescribeService

pytestmark = pytest.mark.slow


class ReleaseHosts(FailingHosts):
    step_s = 0.01

    def release(self, image: str, **spec: Any) -> None:
        self.ask("a", ChangeService(service="web", body={"image": image, "update": {"monitor_s": 1}, **spec}))

    def web(self) -> Any:
        self.run(0.5)
        return self.ask("a", DescribeService(service="web"))


def test_a_replica_that_has_to_stay_starts_once_there_is_space() -> None:
    on_c = {"placement": {"constraints": ["node.id==node_2"]}, "restart": {"condition": "none"}}
    with ReleaseHosts() as hosts:
        hosts.release("web:1", **on_c)
        hosts.until(lambda: hosts.web()["running"] == 1)
        with hosts.broken_disk("c", "full"):
            hosts.release("web:2", **on_c)
            hosts.run(90)
            web = hosts.web()
            assert (web["update"]["state"], web["running"]) == ("updating", 0)
            assert "waiting for the disk" in web["reason"]
            assert "crashing" not in [one["kind"] for one in hosts.ask("a", DescribeHealth())["problems"]]

        hosts.until(lambda: hosts.web()["running"] == 1, 10)
        hosts.until(lambda: hosts.web()["update"]["state"] == "completed")


def test_a_release_right_after_a_disk_has_filled_goes_to_other_hosts() -> None:
    with ReleaseHosts() as hosts:
        hosts.release("web:1", replicas=3)
        hosts.until(lambda: hosts.web()["running"] == 3)
        with hosts.broken_disk("a", "full"):
            hosts.release("web:2", replicas=3)
            hosts.until(lambda: hosts.web()["update"]["state"] == "completed", 30)

            assert hosts.web()["running"] == 3 and not hosts.engine("a").seen()


def test_the_same_error_fails_a_release_if_the_disk_is_not_the_cause() -> None:
    mount = {"volumes": [{"type": "bind", "source": "/srv", "target": "/srv"}]}
    with ReleaseHosts() as hosts:
        hosts.release("web:1")
        hosts.until(lambda: hosts.web()["running"] == 1)
        for name in "abc":
            hosts.engine(name).refuses_mounts = "mkdir /srv: read-only file system"
        hosts.release("web:2", **mount)

        hosts.until(lambda: hosts.web()["update"]["state"] == "paused")


def test_a_job_that_waits_for_space_does_not_hold_up_its_next_version() -> None:
    def release(image: str) -> None:
        placement = {"constraints": ["node.id==node_2"]}
        hosts.release(image, mode="replicated-job", placement=placement, simulate={"run_s": 1})

    with ReleaseHosts() as hosts:
        release("web:1")
        hosts.until(lambda: hosts.web()["completed"] == 1)
        with hosts.broken_disk("c", "full"):
            release("web:2")
            hosts.run(30)
            assert "waiting for the disk" in hosts.web()["reason"]
            release("web:3")
            hosts.run(10)
            assert "running job" not in str(hosts.web())
        hosts.until(lambda: hosts.web()["completed"] == 1)
        assert [past["version"] for past in hosts.web()["history"] if past["state"] == "COMPLETE"] == [3, 1]
