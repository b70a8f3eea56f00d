"""If a release replaces a database, whatever needs it to be healthy waits for the new one."""

import pytest
from released_shop import released_shop

from raftyard.actors.requests import RestartService
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.values.task_states import TaskState

pytestmark = pytest.mark.release("long-tests")

HEALTHY_DB = {"depends_on": {"db": {"condition": "service_healthy"}}}


def with_database(shop, release, client):
    services = shop.services(release)
    services[client] |= HEALTHY_DB
    db = {"image": f"db:{release}", "volumes": ["/data"], "x-raftyard": {"simulate": {"start_s": 6}}}
    db["healthcheck"] = {"test": ["CMD", "check"], "interval": "1s", "start_period": "20s"}
    return services | {"db": db}


def wait_until(shop, condition):
    deadline_s = shop.sim.now + 60
    while not condition():
        assert shop.sim.now < deadline_s
        shop.sim.wait(0.05)


def check_waits_for_database(shop, changed, client, release):
    first_task = shop.next_task()
    before = shop.started.count((client, release))
    shop.wait(5)
    assert shop.started.count((client, release)) == before
    assert shop.follow(changed)["state"] == "succeeded"
    assert (client, release) in shop.started_since(first_task)


@pytest.mark.parametrize("client", ["migrate", "worker"])
def test_a_changed_client_waits_for_the_new_database(client):
    with released_shop() as shop:
        shop.follow(shop.deploy(with_database(shop, 1, client)))
        check_waits_for_database(shop, shop.deploy(with_database(shop, 2, client)), client, 2)


@pytest.mark.parametrize("client", ["migrate", "worker"])
def test_a_new_client_does_not_take_the_old_database_for_the_new_one(client):
    with released_shop() as shop:
        shop.follow(shop.deploy({"db": with_database(shop, 1, client)["db"]}))
        check_waits_for_database(shop, shop.deploy(with_database(shop, 2, client)), client, 2)


def test_the_job_of_a_rollback_waits_for_the_database_that_returns():
    with released_shop() as shop:
        for release in (1, 2):
            shop.follow(shop.deploy(with_database(shop, release, "migrate")))
        check_waits_for_database(shop, shop.begin_rollback(), "migrate", 1)


@pytest.mark.parametrize("client", ["migrate", "worker"])
def test_a_release_whose_database_crashes_ends_and_can_be_rolled_back(client):
    with released_shop() as shop:
        shop.follow(shop.deploy(with_database(shop, 1, client)))
        services = with_database(shop, 2, client)
        services["db"]["x-raftyard"]["simulate"] = {"run_s": 0.1, "exit_code": 1}
        assert shop.follow(shop.deploy(services))["state"] == "failed"
        assert shop.roll_back()["state"] == "succeeded"
        assert shop.running("db") == shop.running("web") == shop.running("worker") == {1}


def test_a_restart_does_not_wait_for_a_database_whose_update_is_stuck():
    with released_shop() as shop:
        services = with_database(shop, 1, "worker")
        shop.follow(shop.deploy(services))
        services["db"] |= {"image": "db:2", "x-raftyard": {"simulate": {"start_s": 9_000}}}
        shop.deploy(services)
        shop.sim.ask(RestartService(service="shop_worker"), "restart")
        shop.wait(5)
        assert shop.started.count(("worker", 1)) == 2


def test_a_client_keeps_waiting_for_an_update_whose_job_has_failed():
    with released_shop() as shop:
        for release, flaw in [(1, ""), (2, "migration")]:
            services = shop.services(release, flaw)
            services["worker"]["depends_on"] = {"web": {"condition": "service_healthy"}}
            shop.follow(shop.deploy(services))
        shop.wait(5)
        assert (shop.running("web"), shop.running("worker")) == ({1}, {1})


def begin_long_migration(shop, release):
    services = with_database(shop, release, "migrate") | {"db": with_database(shop, 1, "migrate")["db"]}
    services["migrate"]["x-raftyard"]["simulate"]["run_s"] = 30
    shop.deploy(services)
    shop.wait(15)
    assert shop.running("migrate") == {release}
    return services


@pytest.mark.parametrize("release", [1, 2])
def test_a_release_of_the_database_alone_waits_for_a_running_job(release):
    with released_shop() as shop:
        if release == 2:
            shop.follow(shop.deploy(with_database(shop, 1, "migrate")))
        services = begin_long_migration(shop, release)
        services["db"]["image"] = "db:3"
        changed = shop.deploy(services)
        shop.wait(5)
        assert (shop.running("migrate"), shop.running("db")) == ({release}, {1})
        assert shop.follow(changed)["state"] == "succeeded"
        assert (shop.running("web"), shop.running("db")) == ({release}, {3})


def test_a_file_that_takes_back_the_change_of_the_database_waits_for_the_job():
    with released_shop() as shop:
        first, second = [with_database(shop, release, "migrate") for release in (1, 2)]
        shop.follow(shop.deploy(first))
        second["migrate"]["x-raftyard"]["simulate"]["run_s"] = 40
        shop.deploy(second)
        shop.wait(20)
        changed = shop.deploy(second | {"db": first["db"]})
        shop.wait(5)
        assert (shop.running("migrate"), shop.running("db")) == ({2}, {2})
        assert shop.follow(changed)["state"] == "succeeded"


@pytest.mark.parametrize("after_s", [12, 30], ids=["during the first job", "during the second"])
def test_the_second_job_of_a_chain_needs_the_database_of_the_first(after_s):
    with released_shop() as shop:
        services = with_database(shop, 1, "migrate")
        services["migrate"]["x-raftyard"]["simulate"]["run_s"] = 15
        services["seed"] = services["migrate"] | {"depends_on": services["web"]["depends_on"]}
        services["web"]["depends_on"] = {"seed": {"condition": "service_completed_successfully"}}
        shop.deploy(services)
        shop.wait(after_s)
        services["db"]["image"] = "db:3"
        shop.deploy(services)
        for _ in range(45):
            shop.wait(1)
            assert shop.sim.inside.state().running_count("shop_db") or not shop.running("seed")
        assert (shop.running("web"), shop.running("db")) == ({1}, {3})


def test_a_rollback_repairs_the_database_that_a_job_is_waiting_for():
    with released_shop() as shop:
        first, second = [with_database(shop, release, "worker") for release in (1, 2)]
        first["migrate"]["depends_on"] = second["migrate"]["depends_on"] = ["db"]
        shop.follow(shop.deploy(first))
        second["migrate"]["x-raftyard"]["simulate"]["run_s"] = 9_000
        second["db"]["x-raftyard"]["simulate"]["start_s"] = 9_000
        shop.deploy(second)
        shop.wait(10)
        shop.begin_rollback()
        shop.wait(5)
        assert (shop.running("migrate"), shop.running("db")) == ({2}, {1})


def test_the_advised_restart_of_the_job_lets_the_database_change_first():
    with released_shop() as shop:
        services = begin_long_migration(shop, 1)
        services["db"]["image"] = "db:3"
        first_task = shop.next_task()
        shop.deploy(services)
        shop.wait(1)
        assert "raftyard service restart shop_migrate" in shop.sim.inside.state().waits_for("shop_db")[0]
        shop.sim.ask(RestartService(service="shop_migrate"), "restart")
        shop.wait(12)
        assert shop.started_since(first_task) == [("db", 3), ("migrate", 1)]


def test_a_restart_of_the_database_waits_for_an_unchanged_job():
    with released_shop() as shop:
        begin_long_migration(shop, 1)
        shop.sim.ask(RestartService(service="shop_db"), "restart")
        shop.wait(3)
        assert shop.started.count(("db", 1)) == 1
        shop.end("migrate", exit_code=0)
        shop.wait(3)
        assert shop.started.count(("db", 1)) == 2


@pytest.mark.parametrize("subject", ["", "db"])
def test_a_rollback_of_the_database_waits_for_an_unchanged_job(subject):
    with released_shop() as shop:
        services = begin_long_migration(shop, 1)
        for image in ("db:1", "db:3"):
            services["db"]["image"] = image
            shop.follow(shop.deploy(services))
        shop.sim.ask(RestartService(service="shop_migrate"), "restart")
        shop.wait(3)
        changed = shop.begin_rollback(subject)
        shop.wait(5)
        assert (shop.running("migrate"), shop.running("db")) == ({1}, {3})
        assert shop.follow(changed)["state"] == "succeeded"
        assert shop.running("db") == {1}


@pytest.mark.parametrize("is_newer", [False, True])
def test_a_job_waits_while_the_image_of_its_database_is_pulled(is_newer, monkeypatch):
    with released_shop() as shop:
        first = with_database(shop, 1, "migrate")
        shop.follow(shop.deploy(first))
        engine = shop.hosts[0].engine
        durations_ms = {("pull", "db:1"): 8_000}
        monkeypatch.setattr(engine, "_takes_ms", lambda step: durations_ms.get((step.kind, step.image), 5))
        if is_newer:
            engine.images.registry.publish("db:1")
        first_task = shop.next_task()
        changed = shop.deploy(with_database(shop, 2, "migrate") | {"db": first["db"]}, pull=True)
        check_waits_for_database(shop, changed, "migrate", 2)
        order = [name for name, _ in shop.started_since(first_task) if name != "worker"]
        assert order == ["db"] * is_newer + ["migrate", "web"]


@pytest.mark.parametrize("is_fixed", [False, True])
@pytest.mark.parametrize("is_first", [False, True])
def test_a_retried_job_is_judged_by_its_runs_on_the_new_database(is_first, is_fixed):
    with released_shop() as shop:
        if not is_first:
            shop.follow(shop.deploy(with_database(shop, 0, "migrate")))
        services = with_database(shop, 1, "migrate")
        services["migrate"] |= {"restart": "on-failure", "x-raftyard": {"simulate": {"run_s": 3}}}
        engine, wait = shop.hosts[0].engine, shop.wait

        def wait_and_crash(seconds):
            wait(seconds)
            for seen in engine.seen():
                if (seen.service, seen.state) == ("shop_migrate", "running") and shop.running("db") != {2}:
                    engine._end(engine._replicas[seen.id], 1, "connection refused")

        shop.wait = wait_and_crash
        assert shop.follow(shop.deploy(services))["state"] == "failed"
        wait_until(shop, lambda: shop.running("migrate"))
        services["db"]["image"] = "db:2" if is_fixed else "db:3"
        assert shop.follow(shop.deploy(services))["state"] == ("succeeded" if is_fixed else "failed")
        if is_fixed:
            assert "failed" not in [verdict["state"] for verdict in shop.verdicts]
            assert not shop.problems()


@pytest.mark.parametrize("client", ["migrate", "worker"])
def test_a_rollback_skips_a_release_that_only_worked_after_its_database_was_fixed(client):
    with released_shop() as shop:
        shop.follow(shop.deploy(with_database(shop, 1, client)))
        services = with_database(shop, 2, client)
        services[client]["deploy"]["update_config"]["failure_action"] = "pause"
        changed = shop.deploy(services)
        wait_until(shop, lambda: 2 in shop.running(client))
        shop.end(client, exit_code=1)
        assert shop.follow(changed)["state"] == "failed"
        services["db"]["image"] = "db:3"
        assert shop.follow(shop.deploy(services))["state"] == "succeeded"
        assert shop.roll_back()["state"] == "succeeded"
        assert shop.running("db") == {1}


def test_a_failure_is_final_even_if_the_next_release_retries_the_job_with_success():
    with released_shop() as shop:
        shop.follow(shop.deploy(with_database(shop, 1, "migrate")))
        services = with_database(shop, 2, "migrate")
        changed = shop.deploy(services)
        wait_until(shop, lambda: shop.running("migrate"))
        shop.end("migrate", exit_code=1)
        assert shop.follow(changed)["state"] == "failed"
        services["worker"]["image"] = "shop:3"
        assert shop.follow(shop.deploy(services))["state"] == "succeeded"
        assert shop.roll_back()["state"] == "succeeded"
        assert shop.running("worker") == {1}


def test_a_rollback_waits_for_a_job_whose_start_has_not_been_reported_yet():
    with released_shop() as shop:
        shop.follow(shop.deploy(with_database(shop, 1, "migrate")))
        services = with_database(shop, 2, "migrate")
        services["migrate"]["x-raftyard"]["simulate"]["run_s"] = 30
        shop.hosts[0].engine.faults = EngineFaults(call_ms=300)
        shop.deploy(services)
        wait_until(shop, lambda: shop.sim.inside.state().desired_tasks("shop_migrate").at_least(TaskState.READY))
        changed = shop.begin_rollback()
        shop.wait(10)
        assert (shop.running("migrate"), shop.running("db")) == ({2}, {2})
        assert shop.follow(changed)["state"] == "succeeded"
