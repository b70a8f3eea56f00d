"""The four rules that decide when a new version may run (`state/admission/gate.py`), and the repairs beside them."""

import pytest
from ordered_stack import OrderedStack, cron, job, server

from raftyard.actors.problems.services import service_problems
from raftyard.actors.state.recovery import prepare_new_machine
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.changes import Change
from raftyard.actors.state.volumes.undone_jobs import repeat_jobs

pytestmark = pytest.mark.slow


def shop(tag, migration=None, *, db=1, seed=None, web=None):
    return {
        "db": server(db),
        "migrate": job(migration or tag, db="healthy"),
        "seed": job(seed or tag, migrate="done"),
        "web": server(web or tag, seed="done"),
        "worker": server(tag, web="started"),
        "report": cron(tag, migrate="done"),
    }


def with_step(tag, step, *, volumes=("files:/files",)):
    more = {"volumes": [*volumes], "pre_start": [{"image": f"app:{step}", "command": "migrate"}]}
    return {"web": server(tag, more), "worker": server(tag, web="started")}


def deployed(services):
    stack = OrderedStack()
    stack.up(**services)
    return stack


def list_problems(stack):
    return {found["service"]: found for found in service_problems(stack.state, stack.state.clock_ms())}


PREVIOUS = {"db": "1", "web": "1", "worker": "1"}


# -- rule 1


def test_a_release_starts_in_the_order_of_its_dependencies():
    stack = deployed(shop(1))
    stack.up(**shop(2, db=2))
    assert stack.started == ["db:2", "migrate:2", "seed:2", "web:2", "worker:2"]


@pytest.mark.parametrize("seed", [1, 2])
def test_a_failed_job_holds_everything_that_needs_it_even_through_an_unchanged_job(seed):
    stack = deployed(shop(1))
    stack.up(**shop(2, "bad", seed=seed))
    assert stack.started == ["migrate:bad"]
    assert stack.running() == PREVIOUS


def test_crashes_starts_restarts_scaling_and_schedules_use_the_admitted_version():
    stack = deployed(shop(1))
    stack.up(**shop(2, "bad"))
    stack.started = []

    stack.kill("worker")
    stack.order(c.StopService, "web")
    stack.order(c.StartService, "web")
    stack.order(c.RestartService, "worker", in_place=True)
    stack.ask(shop_web=2)
    stack.order(c.RunNow, "report", now_ms=1)

    assert stack.started == ["worker:1", "web:1", "worker:1", "web:1", "report:1"]


def test_a_cron_service_runs_the_last_version_that_was_admitted_although_it_has_never_run():
    stack = deployed(shop(1))
    stack.up(**shop(2))
    stack.up(**shop(3, "bad"))
    stack.order(c.RunNow, "report", now_ms=1)
    assert stack.started == ["migrate:bad", "report:2"]


def test_the_first_run_of_a_cron_service_does_not_wait_for_the_migration_of_a_newer_release():
    stack = deployed(shop(1))
    stack.up(**shop(2, "slow"))
    stack.order(c.RunNow, "report", now_ms=1)
    assert stack.started == ["migrate:slow", "report:1"]


@pytest.mark.parametrize(("needed", "condition"), [("migrate", "done"), ("web", "healthy")])
def test_a_run_that_is_due_after_a_restore_waits_for_its_dependencies(needed, condition):
    stack = deployed(shop(1) | {"report": cron(1, **{needed: condition})})
    stack.order(c.RunNow, "report", now_ms=1)
    prepare_new_machine(stack.state, 0, is_trial=False)
    stack.state.restore(stack.state.snapshot())
    stack.started = []

    stack.order(c.RunNow, "report", now_ms=2)
    assert stack.started.index("report:1") > stack.started.index(f"{needed}:1")


def test_a_run_that_is_due_does_not_wait_for_a_dependency_that_stays_stopped():
    stack = deployed(shop(1) | {"report": cron(1, web="healthy")})
    stack.order(c.StopService, "web")
    stack.order(c.RunNow, "report", now_ms=1)
    assert stack.started[-1] == "report:1"


def test_a_service_that_was_stopped_for_a_failed_migration_stays_down_until_it_is_started():
    stack = deployed(shop(1))
    stack.order(c.StopService, "web")
    stack.up(**shop(2, "bad"))
    assert "web" not in stack.running()

    stack.order(c.StartService, "web")
    assert stack.running() == PREVIOUS


def test_a_client_that_only_waits_for_a_starting_server_is_not_reported_as_down():
    def tiers(tag, migration):
        return {"migrate": job(migration), "web": server(tag, migrate="done"), "worker": server(tag, web="healthy")}

    stack = deployed(tiers(1, 1))
    stack.up(**tiers(2, "bad"))
    for kind in (c.StopService, c.StartService):
        for name in ("shop_web", "shop_worker"):
            stack.do(kind(name=name))
    assert list_problems(stack)["shop_worker"]["kind"] == "version-held"


def test_a_job_without_replicas_is_named_as_the_cause():
    stack = deployed(shop(1))
    stack.ask(shop_seed=0)
    stack.up(**shop(2))

    found = list_problems(stack)["shop_worker"]
    assert found["sentence"] == "The new version of shop_worker waits for shop_seed, which has no replicas."
    assert found["command"] == "raftyard scale shop_seed=1"
    stack.ask(shop_seed=1)
    stack.finish()
    assert stack.running() == {"db": "1", "web": "2", "worker": "2"}


# -- rule 2


@pytest.mark.parametrize("change", ["deploy", "restart"])
def test_the_database_of_a_running_job_is_only_replaced_after_the_run(change):
    stack = deployed(shop(1))
    stack.up(**shop(2, seed="slow"))
    before = stack.tasks("shop_db")

    if change == "deploy":
        stack.up(**shop(2, seed="slow", db=2))
    else:
        stack.order(c.RestartService, "db", in_place=True)

    assert stack.tasks("shop_db") == before
    assert "raftyard service restart shop_seed" in stack.state.waits_for("shop_db")[0]
    stack.end_slow_replicas()
    assert stack.tasks("shop_db") != before


def test_a_renamed_database_stays_until_the_job_that_uses_it_has_ended():
    def with_database(name):
        return {name: server(1, {"volumes": ["files:/data"]}), "migrate": job("slow", **{name: "healthy"})}

    stack = deployed(with_database("db"))
    for _ in range(2):
        stack.up(**with_database("postgres"))
    db = stack.state.service_table().known("shop_db")
    assert stack.running() == {"db": "1", "migrate": "slow"}
    assert stack.state.choose_departure_step(db, 0) == db.departure

    stack.end_slow_replicas()
    step = stack.state.choose_departure_step(db, 0)
    stack.order(c.AdvanceDeparture, "db", chosen_at=stack.state.find_last_decision(db), departure=step)
    assert stack.running() == {"postgres": "1"}


def test_the_restart_of_one_replica_is_refused_while_a_job_may_be_using_it():
    stack = deployed({"api": server(1, {"deploy": {"replicas": 2}}), "migrate": job("slow", api="healthy")})
    assert "raftyard stop shop_migrate" in stack.do(c.RestartService(name="shop_api", slot=2)).reason


def test_the_status_says_how_to_end_a_job_that_holds_up_a_release():
    stack = deployed(shop(1))
    stack.up(**shop(2, "slow"))
    stack.pass_time(60)
    assert list_problems(stack)["shop_migrate"]["command"] == "raftyard stop shop_migrate"

    stack.order(c.StopService, "migrate")
    assert stack.running() == PREVIOUS
    assert list_problems(stack)["shop_web"]["command"] == "raftyard start shop_migrate"


# -- rule 3


def test_a_failed_step_that_writes_to_the_data_keeps_its_service_down():
    stack = deployed(with_step(1, 1))
    stack.up(**with_step(2, "bad"))
    stack.order(c.StopService, "web")
    stack.order(c.StartService, "web")
    assert stack.running() == {"worker": "1"}

    stack.up(**with_step(3, 3))
    assert stack.started == ["web-pre_start-0:3", "web:3", "worker:3"]


def test_several_replicas_do_not_return_to_data_that_a_step_has_migrated():
    def site(tag):
        return {"web": with_step(tag, 1)["web"] | {"ports": ["80:80"], "deploy": {"replicas": 2}}}

    stack = deployed(site(1))
    stack.up(**site("bad"))
    assert "web:1" not in stack.started and "web:bad" in stack.started


def test_a_deployment_runs_a_stopped_step_of_an_unchanged_service():
    stack = deployed(with_step(1, 1))
    stack.order(c.StopService, "web-pre_start-0")
    stack.up(**with_step(1, 1))
    assert stack.started == ["web-pre_start-0:1", "web:1"]


def test_a_step_runs_again_before_its_service_if_their_data_goes_back_in_time():
    stack = deployed(with_step(1, 1))
    stack.started = []
    repeat_jobs(stack.state._tables, Change(stack.index, 0, "", False, c.RULES), ["shop_files"], age_ms=1e9)
    stack.finish()
    assert stack.started == ["web-pre_start-0:1", "web:1"]


def test_a_failed_step_without_data_leaves_the_previous_release_running():
    stack = deployed(with_step(1, 1, volumes=()))
    stack.up(**with_step(2, "bad", volumes=()))
    stack.kill("web")
    assert stack.running() == {"web": "1", "worker": "1"}


# -- rule 4


def test_rolling_back_a_job_withdraws_what_waited_for_it_until_the_next_deployment():
    added = {"mailer": server(2, seed="done")}
    stack = deployed(shop(1))
    stack.up(**shop(2, "bad"), **added)

    stack.order(c.RollBackService, "migrate")
    stack.order(c.RunNow, "report", now_ms=1)

    assert stack.started == ["migrate:bad", "migrate:1", "report:1"]
    assert stack.running() == PREVIOUS
    assert list_problems(stack)["shop_report"]["sentence"].endswith("shop_migrate, which was rolled back.")
    stack.up(**shop(2), **added)
    assert stack.running() == {"db": "1", "web": "2", "worker": "2", "mailer": "2"}


def test_an_automatic_rollback_withdraws_the_clients_of_the_failed_version():
    def tiers(tag, api):
        return {"api": server(api, {"ports": ["80:80"]}), "web": server(tag, api="healthy")}

    stack = deployed(tiers(1, 1))
    stack.up(**tiers(2, "bad"))

    assert stack.started == ["api:bad"]
    assert stack.images() == {"shop_api": "app:1", "shop_web": "app:1"}
    assert stack.outcomes() == {1: "worked", 2: "failed"}


# -- repairs


def test_a_server_does_not_wait_for_an_unchanged_one_that_has_worked():
    stack = deployed({"db": server(1), "web": server(1, db="healthy")})
    stack.order(c.StopService, "db")
    stack.put("shop_web", image="app:2", depends_on={"shop_db": "healthy"})
    stack.finish()
    assert stack.running() == {"web": "2"}


def test_a_deployment_ignores_the_failures_of_the_services_that_it_leaves_out():
    stack = deployed(shop(1))
    stack.up(**shop(2, "bad"))

    stack.up(only=["web"], **shop(2, "bad", web="hotfix"))

    assert stack.running() == PREVIOUS | {"web": "hotfix"}
    assert [halt.service for halt in stack.state.list_ignored_halts("shop_web")] == ["shop_migrate"]
    assert stack.outcomes()[3] == "worked"


def test_a_deployment_waits_for_a_running_job_that_it_leaves_out():
    stack = deployed(shop(1))
    stack.up(**shop(2, "slow"))
    stack.up(only=["web"], **shop(2, "slow", web="hotfix"))
    assert stack.started == []

    stack.end_slow_replicas()
    assert stack.started == ["seed:2", "web:hotfix", "worker:2"]


def test_a_renamed_worker_runs_until_its_successor_may_start():
    def renamed(migration):
        return {"migrate": job(migration), "consumer": server(2, migrate="done")}

    stack = deployed({"migrate": job(1), "worker": server(1, migrate="done")})
    stack.up(**renamed("bad"))
    worker = stack.state.service_table().known("shop_worker")
    assert stack.running() == {"worker": "1"}
    assert stack.state.choose_departure_step(worker, 0) == worker.departure

    stack.up(**renamed(2))
    assert stack.state.waits_for("shop_consumer") == ("shop_worker to be stopped",)
    assert stack.state.choose_departure_step(worker, 0) is None
    stack.order(c.AdvanceDeparture, "worker", chosen_at=stack.state.find_last_decision(worker))
    assert stack.running() == {"consumer": "2"}


# -- outcomes


def test_a_release_fails_with_a_migration_that_it_has_not_changed():
    stack = deployed(shop(1) | {"docs": server(1)})
    stack.up(**shop(2, "bad"), docs=server(1))
    stack.up(**shop(2, "bad"), docs=server(2))
    assert stack.outcomes() == {1: "worked", 2: "failed", 3: "failed"}


def test_a_permanently_broken_service_does_not_prevent_rollbacks_of_the_others():
    stack = deployed({"web": server(1)})
    for tag in (2, 3, 4):
        stack.up(web=server(tag), broken=server("bad"))
    assert stack.roll_back()["shop_web"] == "app:3"


@pytest.mark.parametrize("unrelated_releases", [0, 1])
def test_no_rollback_returns_to_a_failed_release_whose_database_was_repaired_later(unrelated_releases):
    def with_db(db, docs):
        return {"db": server(db), "migrate": job("bad", db="healthy"), "docs": server(docs)}

    stack = OrderedStack()
    for docs in range(unrelated_releases + 1):
        stack.up(**with_db("locked", docs))
    stack.failing = "nothing"
    stack.up(**with_db("repaired", unrelated_releases))

    assert [*stack.outcomes().values()] == ["failed"] * (unrelated_releases + 1) + ["worked"]
    assert "no earlier release" in stack.do(c.RollBackStack(name="shop")).reason
