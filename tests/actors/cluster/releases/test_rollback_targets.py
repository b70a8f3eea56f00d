"""A rollback returns to what has served, and to nothing else."""

import json

import pytest
from released_shop import released_shop

from raftyard.actors.requests import DescribeStackRollback, RemoveService, RemoveStack, RollBackService
from raftyard.actors.scenarios import play, read_scenario
from raftyard.actors.scenarios.stage import StepFailed
from raftyard.actors.state.queries.releases import ReleaseQueries

pytestmark = pytest.mark.slow

CACHE = {"image": "cache:1", "restart": "always"}
BROKEN = CACHE | {"x-raftyard": {"simulate": {"fails_to_start": True}}}


@pytest.fixture
def shop():
    with released_shop() as shop:
        assert shop.release(1)["state"] == "succeeded"
        yield shop


def releases(shop):
    return shop.running("web"), shop.running("worker")


def preview(shop):
    return shop.sim.ask(DescribeStackRollback(stack="shop"), "the preview")


@pytest.mark.parametrize("flaw", ["migration", "web", "worker", "overtaken"])
def test_a_release_that_has_not_succeeded_is_skipped_with_its_jobs(shop, flaw):
    if flaw == "overtaken":
        shop.deploy(shop.services(2))
        shop.wait(2)
    else:
        assert shop.release(2, flaw)["state"] == "failed"
    assert shop.release(3)["state"] == "succeeded"
    assert preview(shop)["returns_to"]["shop_web"] == {"version": 1, "image": "shop:1"}
    assert shop.roll_back()["state"] == "succeeded"
    assert (releases(shop), shop.migrations) == (({1}, {1}), [1, 2, 3, 1])


def test_a_failed_release_does_not_return_with_the_second_rollback(shop):
    shop.release(2, "worker")
    assert (shop.roll_back()["state"], releases(shop)) == ("succeeded", ({1}, {1}))
    for service in ("", "worker"):
        with pytest.raises(StepFailed, match="has worked and differs from what runs"):
            shop.roll_back(service)
    shop.sim.ask(RollBackService(service="shop_worker", to_version=2), "roll back")
    shop.wait(2)
    assert shop.started[-1] == ("worker", 2)


def test_a_single_service_skips_a_version_that_it_never_got(shop):
    for release, flaw in ((2, "migration"), (3, "")):
        services = shop.services(release, flaw)
        services["worker"]["depends_on"] = services["web"]["depends_on"]
        shop.follow(shop.deploy(services))
    changed = shop.begin_rollback("worker")
    assert changed["update"]["restored_version"] == 1
    assert (shop.follow(changed)["state"], releases(shop)) == ("succeeded", ({3}, {1}))


@pytest.mark.parametrize("restart", ["no", "on-failure"])
def test_a_migration_that_refuses_the_newer_schema_holds_up_no_rollback(restart):
    def release(number):
        services = shop.services(number)
        return shop.follow(shop.deploy(services | {"migrate": services["migrate"] | {"restart": restart}}))

    with released_shop() as shop:
        shop.refuses_newer_schema = True
        release(1)
        release(2)
        verdict = shop.roll_back()
        assert (verdict["state"], releases(shop), shop.migrations.count(2)) == ("succeeded", ({1}, {1}), 1)
        [warning] = verdict["problems"]
        assert (warning["kind"], warning["service"]) == ("job-failed-in-rollback", "shop_migrate")
        assert (release(1)["state"], release(3)["state"], shop.problems()) == ("failed", "succeeded", [])


def test_a_migration_that_is_retried_never_passes_with_its_previous_version(shop):
    services = shop.services(2, "migration")
    shop.follow(shop.deploy(services | {"migrate": services["migrate"] | {"restart": "on-failure"}}))
    shop.wait(20)
    assert (shop.running("web"), shop.migrations.count(1)) == ({1}, 1)


@pytest.mark.parametrize("service", ["", "web", "worker"])
def test_a_second_rollback_only_undoes_the_first_once_that_has_succeeded(shop, service):
    shop.release(2)
    shop.begin_rollback()
    shop.wait(3)
    assert shop.roll_back(service)["state"] == "succeeded"
    shop.wait(5)
    assert releases(shop) == ({1}, {1})
    assert (shop.roll_back()["state"], releases(shop)) == ("succeeded", ({2}, {2}))


@pytest.mark.parametrize("flaw", ["migration", "web"])
def test_a_first_release_that_has_failed_is_not_restored(flaw):
    with released_shop() as shop:
        shop.release(1, flaw)
        shop.sim.pass_until(shop.sim.now_ns + 10**10, lambda: not shop.running("web"))
        shop.release(2)
        assert preview(shop)["kept"] == ["shop_migrate", "shop_web"]
        assert (shop.roll_back()["state"], releases(shop), shop.migrations) == ("succeeded", ({2}, {1}), [1, 2])


def test_a_rollback_is_refused_if_nothing_has_served_before():
    with released_shop() as shop:
        for cache in (BROKEN, CACHE):
            shop.follow(shop.deploy({"cache": cache}))
        with pytest.raises(StepFailed, match="no earlier release of stack shop has worked"):
            shop.roll_back()


def test_a_service_that_has_never_worked_does_not_keep_mistakes_from_being_undone():
    with released_shop() as shop:
        for release, more in ((1, {"cache": CACHE}), (2, {"cache": CACHE}), (3, {})):
            broken = BROKEN | {"image": f"shop:{release}"}
            shop.deploy(shop.services(release) | {"broken": broken} | more)
            shop.wait(8)
        shop.begin_rollback()
        shop.wait(8)
        assert (releases(shop), shop.running("cache")) == (({2}, {2}), {1})


@pytest.mark.parametrize("removal", [RemoveService(service="shop_cache"), RemoveStack(stack="shop")])
def test_a_removal_after_a_failed_release_is_undone_without_that_release(shop, removal):
    shop.follow(shop.deploy(shop.services(2, "migration") | {"cache": CACHE}))
    shop.sim.ask(removal, "remove")
    shop.wait(2)
    assert (shop.roll_back()["state"], releases(shop), shop.running("cache")) == ("succeeded", ({1}, {1}), {1})


def test_later_trouble_does_not_count_against_a_release(shop):
    shop.release(2)
    shop.roll_back("worker")
    shop.release(3)
    assert (shop.roll_back()["state"], releases(shop)) == ("succeeded", ({2}, {1}))


def test_no_rollback_is_planned_while_a_release_goes_well(shop, monkeypatch):
    monkeypatch.delattr(ReleaseQueries, "list_undoable")
    assert shop.release(2)["state"] == "succeeded"


@pytest.mark.parametrize(("verb", "name"), [("rollback_stack", "shop"), ("rollback", "shop_web")])
@pytest.mark.parametrize("confirm", [False, True])
def test_a_scenario_file_can_name_a_release(verb, name, confirm):
    stacks = [{"web": {"image": f"web:{tag}", "environment": {"PASSWORD": f"hunter{tag}"}}} for tag in "123"]
    steps = [{"deploy": {"stack": "shop", "services": services}, "within": "1m"} for services in stacks]
    steps.append({verb: {"of": name, "to_release": 1, "confirm": confirm}, "within": "1m"})
    scenario = {"scenario": "back", "version": 1, "cluster": {"nodes": 1}, "steps": steps}
    assert play(read_scenario(json.dumps(scenario))).passed == confirm
