"""A change only succeeds, and a release is only listed as having worked, once what it changed has shown that."""

import pytest
from released_shop import released_shop

from raftyard.actors.causes.kinds import NotStarted
from raftyard.actors.causes.stored import encode
from raftyard.actors.requests import ChangeService, ChangeStack, DescribeReleases, DescribeRollout, RunService
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.runtimes.interface import PortCheck

pytestmark = pytest.mark.slow

CRASHES = {"run_s": 2, "exit_code": 1}
SERVED_DATABASE = {"image": "postgres:15", "expose": [5432]}
"""It has no `restart`, but gets one because it expects clients."""
WITH_DATA = {"volumes": ["/var/lib/postgresql/data"]}
SILENT = PortCheck(has_any_port=False)


@pytest.fixture
def shop():
    with released_shop() as shop:
        shop.engine = shop.hosts[0].engine
        yield shop


def site(release=1, **simulate):
    return {"image": f"shop:{release}", "x-raftyard": {"domains": ["shop.localhost:3000"], "simulate": simulate}}


def verdict(shop, changed):
    """Ask as `up` does, which only monitors a new service for half a second."""
    return shop.sim.ask(DescribeRollout(services=versions_in([changed]), max_monitor_s=0.5), "the verdict")


def releases(shop):
    return shop.sim.ask(DescribeReleases(stack="shop"), "the releases")["results"][::-1]


def outcomes(shop):
    return [release["outcome"] for release in releases(shop)]


def starts(shop):
    return len(shop.started)


def test_a_site_that_runs_has_not_worked_until_it_listens(shop):
    shop.engine.ports["shop_web"] = PortCheck(closed=(3000,))
    changed = shop.deploy({"web": site()})
    shop.wait(8)
    assert (verdict(shop, changed)["state"], outcomes(shop)) == ("in-progress", ["in-progress"])
    shop.engine.ports.clear()
    assert (shop.follow(changed)["state"], outcomes(shop)) == ("succeeded", ["worked"])


@pytest.mark.release("long-tests")
def test_a_site_that_crashes_without_listening_succeeds_at_no_moment(shop):
    shop.engine.ports["shop_web"] = PortCheck(closed=(3000,))
    changed, states, listed = shop.deploy({"web": site(**CRASHES)}), set(), set()
    for _ in range(1_500):
        shop.sim.wait(0.01)
        states.add(verdict(shop, changed)["state"])
        listed.update(outcomes(shop))
    assert states == listed == {"in-progress", "failed"}


def test_a_site_that_exits_successfully_without_listening_fails(shop):
    shop.engine.ports["shop_web"] = PortCheck(closed=(3000,))
    found = shop.follow(shop.deploy({"web": site(run_s=1)}))
    assert found["message"] == "shop_web has exited without ever listening on the port of its domain."
    assert outcomes(shop) != ["worked"]


def test_the_open_port_of_one_version_says_nothing_about_the_next(shop):
    healthy = {"healthcheck": {"test": "true", "interval": "1s"}}
    assert shop.follow(shop.deploy({"web": site() | healthy}))["state"] == "succeeded"
    shop.engine.ports["shop_web"] = PortCheck(closed=(3000,))
    shop.deploy({"web": site(2) | healthy})
    shop.wait(30)
    assert outcomes(shop)[0] == "worked"
    assert outcomes(shop)[1] != "worked"


def test_a_deployment_waits_until_a_new_database_listens(shop):
    shop.engine.ports["shop_db"] = SILENT
    changed = shop.deploy({"db": SERVED_DATABASE})
    shop.wait(20)
    assert verdict(shop, changed)["message"] == "shop_db (1 of 1 running; initializing its database)"
    assert outcomes(shop) == ["in-progress"]
    shop.engine.ports.clear()
    assert (shop.follow(changed)["state"], outcomes(shop)) == ("succeeded", ["worked"])


def test_a_database_without_any_port_only_delays_its_deployment(shop):
    shop.engine.ports["shop_db"] = SILENT
    changed = shop.deploy({"db": SERVED_DATABASE})
    shop.wait(125)
    assert verdict(shop, changed)["state"] == "succeeded"
    assert [problem["kind"] for problem in verdict(shop, changed)["problems"]] == ["database-silent"]
    shop.engine.ports.clear()
    shop.wait(6)
    assert not shop.problems()


@pytest.mark.parametrize(
    ("database", "expected_starts"),
    [({"image": "postgres:15"}, 1), (SERVED_DATABASE, 1), (SERVED_DATABASE | {"restart": "always"}, 2)],
)
def test_a_failed_first_start_fails_the_deployment_and_only_restarts_on_request(shop, database, expected_starts):
    shop.engine.ports["shop_db"] = SILENT
    changed = shop.deploy({"db": database})
    shop.wait(8)
    shop.engine.kill(shop.sim.now_ns, why='role "shop" does not exist', exit_code=3)
    shop.engine.ports.clear()  # The second start skips the import.
    shop.wait(20)
    [found] = verdict(shop, changed)["services"]
    assert found["cause"] == "first-start-failed"
    assert found["problem"]["sentence"] == "The database shop_db ended with exit code 3 during its first start."
    assert (starts(shop), outcomes(shop)) == (expected_starts, ["failed"])
    assert [problem["kind"] for problem in shop.problems()] == ["first-start-failed"]

    assert shop.follow(shop.deploy({"db": database}))["state"] == "succeeded"
    shop.wait(30)
    assert (shop.problems(), outcomes(shop)) == ([], ["worked"])


@pytest.mark.parametrize("service", [SERVED_DATABASE, SERVED_DATABASE | {"command": "pg_dump"}])
def test_a_database_that_has_started_is_restarted_and_so_is_its_client(shop, service):
    if "command" in service:
        shop.engine.ports["shop_db"] = SILENT
    assert shop.follow(shop.deploy({"db": service}))["state"] == "succeeded"
    shop.engine.kill(shop.sim.now_ns, exit_code=1)
    shop.wait(10)
    assert starts(shop) == 2


def test_a_new_volume_makes_another_first_start(shop):
    def deploy(volume):
        services = {"db": SERVED_DATABASE | {"volumes": [f"{volume}:/var/lib/postgresql/data"]}}
        return shop.sim.ask(ChangeStack(stack="shop", body={"services": services, "volumes": {volume: {}}}), "deploy")

    assert shop.follow(deploy("first"))["state"] == "succeeded"
    shop.engine.ports["shop_db"] = SILENT
    changed = deploy("second")
    shop.wait(20)
    shop.engine.kill(shop.sim.now_ns, exit_code=3)
    shop.wait(10)
    assert (verdict(shop, changed)["services"][0]["cause"], starts(shop)) == ("first-start-failed", 2)


def test_a_service_that_cannot_be_started_and_is_not_restarted_fails_its_deployment(shop):
    changed = shop.deploy({"worker": {"image": "shop:1", "restart": "no"}})
    shop.wait(3)
    shop.engine.kill(shop.sim.now_ns, why=encode(NotStarted("no such file")), exit_code=127)
    shop.wait(3)
    assert [one.get("cause") for one in verdict(shop, changed)["services"]] == ["stuck"]
    assert shop.follow(shop.deploy({"worker": {"image": "shop:2", "restart": "no"}}))["state"] == "succeeded"


def test_nobody_is_advised_to_remove_the_volume_of_a_renamed_database(shop):
    def deploy(name):
        services = {name: SERVED_DATABASE | {"volumes": ["data:/var/lib/postgresql/data"]}}
        return shop.sim.ask(ChangeStack(stack="shop", body={"services": services, "volumes": {"data": {}}}), "deploy")

    assert shop.follow(deploy("db"))["state"] == "succeeded"
    shop.engine.ports["shop_pg"] = SILENT
    changed = deploy("pg")
    shop.wait(20)
    shop.engine.kill(shop.sim.now_ns, exit_code=1)
    shop.wait(10)
    [found] = verdict(shop, changed)["services"]
    assert found["problem"]["reason"] == "It uses the data of shop_db, so keep its volume."


@pytest.mark.parametrize(("simulate", "outcome"), [({}, "worked"), ({"fails_to_start": True}, "failed")])
def test_a_release_without_replicas_is_judged_once_it_has_some(shop, simulate, outcome):
    shop.follow(shop.deploy({"worker": {"image": "shop:1", "scale": 0}}))
    shop.follow(shop.deploy({"worker": {"image": "shop:2", "scale": 0, "x-raftyard": {"simulate": simulate}}}))
    assert outcomes(shop) == ["untested", "untested"]
    shop.sim.ask(ChangeService(service="shop_worker", body={"replicas": 1}, is_patch=True), "scale")
    shop.wait(10)
    assert outcomes(shop) == ["untested", outcome]


@pytest.mark.parametrize(("exit_code", "outcome"), [(0, "worked"), (1, "failed")])
def test_a_release_names_the_cron_job_that_has_not_run_and_is_judged_by_its_runs(shop, exit_code, outcome):
    schedule = {"mode": "cron", "schedule": "0 3 1 6 *", "simulate": {"run_s": 1, "exit_code": exit_code}}
    shop.follow(shop.deploy({"web": site(), "report": {"image": "shop:1", "x-raftyard": schedule}}))
    assert [(one["outcome"], one["untested"]) for one in releases(shop)] == [("worked", ["shop_report"])]
    shop.sim.ask(RunService(service="shop_report"), "run")
    shop.wait(5)
    assert [(one["outcome"], one.get("untested")) for one in releases(shop)] == [(outcome, None)]


@pytest.mark.parametrize(("has_worked", "result"), [(False, ("failed", "failed")), (True, ("succeeded", "worked"))])
def test_a_rollback_is_listed_as_failed_if_it_cannot_repair_a_broken_service(shop, has_worked, result):
    store = {"image": "store:1", "restart": "always", "deploy": {"update_config": {"failure_action": "pause"}}}
    broken = store | {"image": "store:2", "x-raftyard": {"simulate": {"fails_to_start": True}}}
    shop.follow(shop.deploy({"web": site(), "store": store if has_worked else broken}))
    for release in (2, 3):
        shop.follow(shop.deploy({"web": site(release), "store": broken}))
    assert (shop.roll_back()["state"], outcomes(shop)[-1]) == result


def update_to_silent_database(shop, before, after):
    assert shop.follow(shop.deploy({"db": SERVED_DATABASE | before}))["state"] == "succeeded"
    shop.engine.ports["shop_db"] = SILENT
    return shop.deploy({"db": SERVED_DATABASE | before | after | {"image": "postgres:16"}})


def test_the_update_of_a_database_waits_until_it_listens_and_leaves_it_running(shop):
    changed = update_to_silent_database(shop, WITH_DATA, {})
    shop.wait(70)
    assert (verdict(shop, changed)["state"], outcomes(shop)) == ("in-progress", ["worked", "in-progress"])
    [overdue] = [problem for problem in shop.problems() if problem["severity"] == "error"]
    assert "has not listened within 60 s" in overdue["reason"]
    shop.engine.ports.clear()
    assert (shop.follow(changed)["state"], starts(shop), shop.problems()) == ("succeeded", 2, [])


def test_a_database_without_data_is_rolled_back_if_it_no_longer_listens(shop):
    changed = update_to_silent_database(shop, {"tmpfs": ["/var/lib/postgresql/data"]}, {})
    assert (shop.follow(changed)["state"], shop.running("db")) == ("failed", {15})


def test_a_health_check_lets_a_database_give_up_its_port(shop):
    changed = update_to_silent_database(shop, WITH_DATA, {"healthcheck": {"test": "true", "interval": "1s"}})
    assert shop.follow(changed)["state"] == "succeeded"


def test_a_database_whose_port_was_never_seen_needs_none_after_an_update(shop):
    shop.engine.ports["shop_db"] = PortCheck(has_any_port=None)
    assert shop.follow(update_to_silent_database(shop, WITH_DATA, {}))["state"] == "succeeded"
