"""A failed release ends with the state of every service, and with the command that brings them all back.
A good one raises no alarm."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import DescribeRollout
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow

RAN = "ran with release 2, and is not undone"


@pytest.fixture
def shop():
    with released_shop() as shop:
        assert shop.release(1)["state"] == "succeeded"
        yield shop


def outcomes(verdict):
    return [service["outcome"] for service in verdict["services"]]


@pytest.mark.parametrize(
    ("flaw", "expected"),
    [
        ("crashes", [RAN, "still runs release 1", "runs release 1 again"]),
        ("worker", [RAN, "runs release 2", "runs release 1 again"]),
        ("migration", ["has failed with release 2", "runs release 1, and waits for another service", "runs release 2"]),
    ],
)
def test_the_verdict_waits_for_all_services_and_names_their_versions(shop, flaw, expected):
    verdict = shop.release(2, flaw)
    assert (outcomes(verdict), verdict["command"]) == (expected, "raftyard rollback -p shop")
    assert "service rollback" not in str(verdict["services"]) and "force_update" not in str(verdict)
    assert shop.sim.ask(DescribeRollout(stack="shop"), "the verdict")["command"] == verdict["command"]
    assert shop.release(2, flaw)["command"] == verdict["command"]
    assert shop.roll_back()["state"] == "succeeded"
    assert (shop.running("web"), shop.running("worker"), shop.verdicts[-1]["problems"]) == ({1}, {1}, [])


def test_no_rollback_is_advised_if_everything_is_as_before(shop):
    verdict = shop.follow(shop.deploy(shop.services(1) | {"web": shop.services(2, "web")["web"]}))
    assert outcomes(verdict) == ["ran with release 1", "still runs release 1", "still runs release 1"]
    assert "command" not in verdict


@pytest.mark.parametrize("is_automatic", [False, True])
def test_rolling_back_a_failed_migration_does_not_let_its_release_pass(shop, is_automatic):
    services = shop.services(2, "migration")
    if is_automatic:
        services["migrate"]["deploy"]["update_config"]["failure_action"] = "rollback"
    shop.follow(shop.deploy(services))
    if not is_automatic:
        shop.roll_back("migrate")
    shop.wait(8)
    assert (shop.migrations, ("web", 2) in shop.started) == ([1, 2, 1], False)


def test_an_update_that_needs_more_than_its_old_replica_frees_says_so():
    with released_shop() as shop:
        shop.follow(shop.deploy({"web": {"image": "shop:1"}}))
        shop.deploy({"web": {"image": "shop:2", "x-raftyard": {"reservations": {"slots": 100_000}}}})
        shop.wait(12)
        assert "no room for new replicas" in shop.sim.ask(DescribeRollout(stack="shop"), "the verdict")["message"]


def test_a_good_release_of_a_replica_that_holds_a_port_of_its_host_raises_no_alarm():
    def web(release):
        return {"image": f"shop:{release}", "ports": [{"target": 80, "published": 80, "mode": "host"}]}

    with released_shop() as shop:
        shop.follow(shop.deploy({"web": web(1)}))
        shop.hosts[0].engine.faults = EngineFaults(pull_ms=15_000)
        assert shop.follow(shop.deploy({"web": web(2)}))["state"] == "succeeded"
        assert not [verdict["message"] for verdict in shop.verdicts if "room" in verdict["message"]]
