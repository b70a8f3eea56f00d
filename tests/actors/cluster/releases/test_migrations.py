"""Deployments and rollbacks do not interrupt migrations, whether a job runs them or an application at its start."""

from collections.abc import Iterator
from typing import Any

import pytest
from released_shop import ReleasedShop, released_shop

from raftyard.actors.replicas.engine.failed_starts import MAX_FINISH_S
from raftyard.actors.requests import RemoveService, RemoveStack, RestartService

pytestmark = pytest.mark.release("long-tests")

CHECK = {"test": "true", "interval": "1s", "retries": 3}


@pytest.fixture
def shop() -> Iterator[ReleasedShop]:
    with released_shop() as shop:
        assert shop.release(1)["state"] == "succeeded"
        yield shop


def begin_migration(shop: ReleasedShop, **simulate: Any) -> None:
    services = shop.services(2)
    services["migrate"]["x-raftyard"]["simulate"] = {"run_s": 30} | simulate
    shop.deploy(services)
    shop.wait(5)
    assert shop.running("migrate") == {2}


def assert_says(shop: ReleasedShop, words: str) -> None:
    assert any(words in verdict["message"] for verdict in shop.verdicts), shop.verdicts


@pytest.mark.parametrize("exit_code", [0, 1])
@pytest.mark.parametrize("release", [1, 3])
def test_a_deployment_or_rollback_waits_for_the_running_job(shop: ReleasedShop, release: int, exit_code: int) -> None:
    begin_migration(shop, exit_code=exit_code)
    change = shop.deploy(shop.services(3)) if release == 3 else shop.begin_rollback()
    shop.wait(20)
    assert (shop.running("migrate"), shop.running("web"), shop.running("worker")) == ({2}, {1}, {release})
    assert shop.follow(change)["state"] == "succeeded"
    assert_says(shop, "shop_migrate to finish (to end it now: raftyard service restart shop_migrate)")
    assert shop.verdicts[0]["services"][0]["ending_command"] == "raftyard service restart shop_migrate"
    assert (shop.migrations, shop.running("web")) == ([1, 2, release], {release})


@pytest.mark.parametrize("recreate", [False, True])
def test_a_restart_ends_the_job_unless_it_is_part_of_a_deployment(shop: ReleasedShop, recreate: bool) -> None:
    begin_migration(shop)
    change = shop.deploy(shop.services(3))
    shop.sim.ask(RestartService(service="shop_migrate", recreate=recreate), "restart")
    shop.wait(15)
    assert shop.migrations == ([1, 2] if recreate else [1, 2, 3])
    assert shop.follow(change)["state"] == "succeeded"


def without_job(shop: ReleasedShop, release: int) -> dict[str, Any]:
    services = shop.services(release)
    del services["migrate"], services["web"]["depends_on"]
    return services


@pytest.mark.parametrize("exit_code", [0, 1])
def test_a_job_that_leaves_the_file_finishes_first_and_is_not_tried_again(shop: ReleasedShop, exit_code: int) -> None:
    begin_migration(shop, exit_code=exit_code)
    shop.deploy(without_job(shop, 3))
    shop.wait(5)
    change = shop.deploy(without_job(shop, 4))
    shop.wait(15)
    assert (shop.running("migrate"), shop.running("web"), shop.running("worker")) == ({2}, {1}, {2})
    assert shop.follow(change)["state"] == "succeeded"
    assert "raftyard service remove shop_migrate" in str(shop.verdicts[0])
    assert (shop.migrations, shop.running("web")) == ([1, 2], {4})
    assert shop.sim.inside.state().service("shop_migrate") is None


def test_a_renamed_job_does_not_run_beside_its_predecessor(shop: ReleasedShop) -> None:
    begin_migration(shop)
    change = shop.deploy(without_job(shop, 3) | {"upgrade": {"image": "shop:3", "deploy": {"mode": "replicated-job"}}})
    shop.wait(20)
    assert shop.running("migrate") == {2} and ("upgrade", 3) not in shop.started
    assert shop.follow(change)["state"] == "succeeded" and ("upgrade", 3) in shop.started


def test_a_rollback_waits_for_the_job_that_it_removes() -> None:
    with released_shop() as shop:
        shop.follow(shop.deploy(without_job(shop, 1)))
        begin_migration(shop)
        began_s = shop.sim.now
        assert shop.roll_back()["state"] == "succeeded"
        assert shop.sim.now - began_s > 20 and not shop.running("migrate")
        assert "raftyard service remove shop_migrate" in str(shop.verdicts[0])
        assert ("web", 2) not in shop.started


@pytest.mark.parametrize("removal", [RemoveService(service="shop_migrate"), RemoveStack(stack="shop")])
def test_a_removal_by_the_user_ends_a_leaving_job_at_once(shop: ReleasedShop, removal: Any) -> None:
    begin_migration(shop)
    shop.deploy(without_job(shop, 3))
    shop.sim.ask(removal, "remove")
    shop.wait(10)
    assert not shop.running("migrate") and shop.running("web") <= {3}


def test_the_database_of_a_running_job_is_replaced_after_it(shop: ReleasedShop) -> None:
    def services(release: int, database: int) -> dict[str, Any]:
        services = shop.services(release) | {"db": {"image": f"db:{database}", "restart": "always"}}
        services["migrate"] |= {"depends_on": ["db"], "x-raftyard": {"simulate": {"run_s": 30}}}
        return services

    shop.deploy(services(2, 1))
    shop.wait(5)
    change = shop.deploy(services(3, 2))
    shop.wait(15)
    assert (shop.running("migrate"), shop.running("db")) == ({2}, {1})
    assert shop.follow(change)["state"] == "succeeded" and shop.running("db") == {2}


def test_no_step_starts_while_a_later_one_of_the_overtaken_release_runs(shop: ReleasedShop) -> None:
    def services(release: int) -> dict[str, Any]:
        services = shop.services(release)
        services["web"]["pre_start"] = [{"command": "chown"}, {"command": "migrate"}]
        return services

    def end_step(number: int) -> None:
        shop.end(f"web-pre_start-{number}")
        shop.wait(8)

    shop.hosts[0].engine.start_times_s |= {f"shop_web-pre_start-{number}": 1_000 for number in (0, 1)}
    shop.deploy(services(2))
    shop.wait(10)
    end_step(0)
    shop.deploy(services(3))
    shop.wait(15)
    assert (shop.running("web-pre_start-0"), shop.running("web-pre_start-1")) == (set(), {2})
    end_step(1)
    assert (shop.running("web-pre_start-0"), shop.running("web")) == ({3}, {1})


def test_the_rollback_of_a_service_lasts_until_its_steps_have_ended(shop: ReleasedShop) -> None:
    def services(release: int) -> dict[str, Any]:
        services = shop.services(release)
        services["web"]["pre_start"] = [{"command": "migrate"}]
        return services

    assert shop.follow(shop.deploy(services(2)))["state"] == "succeeded"
    shop.hosts[0].engine.start_times_s["shop_web-pre_start-0"] = 30
    shop.deploy(services(3))
    shop.wait(10)
    assert shop.running("web-pre_start-0") == {3}
    assert shop.roll_back("web")["state"] == "succeeded"
    assert (shop.running("web-pre_start-0"), shop.running("web")) == (set(), {2})


def test_the_run_of_a_schedule_holds_up_nothing(shop: ReleasedShop) -> None:
    def services(release: int) -> dict[str, Any]:
        nightly = {"mode": "cron", "schedule": "* * * * *", "simulate": {"run_s": 1_000}}
        report = {"image": f"shop:{release}", "depends_on": ["worker"], "x-raftyard": nightly}
        return shop.services(release) | {"report": report}

    shop.deploy(services(2))
    shop.wait(70)
    assert shop.follow(shop.deploy(services(3)))["state"] == "succeeded"
    assert (shop.running("report"), shop.running("worker")) == ({2}, {3})


def fail_slow_start(shop: ReleasedShop, start_s: float, *, has_check: bool = True) -> None:
    services = shop.services(2)
    services["web"]["x-raftyard"]["simulate"] = {"start_s": start_s}
    services["web"] |= {"healthcheck": CHECK} if has_check else {}
    change = shop.deploy(services)
    shop.wait(0 if has_check else 100)
    verdict = shop.follow(change)
    assert verdict["state"] == "failed" and "next attempt" not in str(verdict)
    assert "up to 10 minutes to finish without clients" in str(verdict)


@pytest.mark.parametrize(("has_check", "start_s"), [(True, 40), (False, 150)])
def test_an_application_that_fails_its_release_finishes_its_start_without_clients(
    shop: ReleasedShop, has_check: bool, start_s: int
) -> None:
    began_s = shop.sim.now
    fail_slow_start(shop, start_s, has_check=has_check)
    assert shop.sim.now - began_s < start_s - 20
    while shop.running("web") == {1, 2}:
        assert not shop.hosts_serving(2) and shop.hosts_serving(1)
        shop.wait(0.5)
    assert start_s <= shop.sim.now - began_s < start_s + 15 and shop.running("web") == {1}


def test_its_time_is_bounded(shop: ReleasedShop) -> None:
    fail_slow_start(shop, 10_000)
    shop.sim.wait(MAX_FINISH_S - 10)
    assert shop.running("web") == {1, 2}
    shop.sim.wait(25)
    assert shop.running("web") == {1}


def test_the_next_release_ends_it_before_it_starts(shop: ReleasedShop) -> None:
    fail_slow_start(shop, 10_000)
    shop.deploy(shop.services(3))
    for _ in range(80):
        shop.wait(0.25)
        assert not {2, 3} <= shop.running("web")
    assert shop.running("web") == {3}


def test_it_ends_with_its_stack(shop: ReleasedShop) -> None:
    fail_slow_start(shop, 10_000)
    shop.sim.ask(RemoveStack(stack="shop"), "down")
    shop.wait(5)
    assert not shop.running("web")


@pytest.mark.parametrize("is_deployed_again", [False, True])
def test_a_replica_that_stops_first_finishes_its_start_while_another_serves(is_deployed_again: bool) -> None:
    with released_shop(replicas=2) as shop:
        shop.release(1)
        services = shop.services(2)
        services["web"] |= {"healthcheck": CHECK, "x-raftyard": {"simulate": {"start_s": 60}}}
        services["web"]["deploy"]["update_config"]["order"] = "stop-first"
        assert shop.follow(shop.deploy(services))["state"] == "failed"
        shop.wait(7)
        engine = shop.hosts[0].engine
        old = min([one for one in engine.seen() if one.service == "shop_web"], key=lambda one: one.version)
        engine.signal_replica(shop.sim.now_ns, old.id, is_kill=True)
        shop.wait(8)
        assert (shop.running("web"), shop.started.count(("web", 2))) == ({1, 2}, 1)
        if is_deployed_again:
            shop.deploy(services)
        shop.wait(3 if is_deployed_again else 50)
        assert shop.started.count(("web", 2)) > 1
