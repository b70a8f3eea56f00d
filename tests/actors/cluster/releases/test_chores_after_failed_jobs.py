"""After a failed migration, stopping, scaling and restarting keep the version that ran, and never skip the job."""

import pytest
from released_shop import released_shop

from raftyard.actors import requests as r
from raftyard.actors.state.queries.waiting_reasons import explain

pytestmark = pytest.mark.release("long-tests")

WEB, JOB = "shop_web", "shop_migrate"


def scale(service, replicas):
    return r.ChangeService(service=service, body={"replicas": replicas}, is_patch=True)


CHORES = {
    "stop": ([r.StopService(service=WEB)], [r.StartService(service=WEB)]),
    "stop all": (
        [r.StopService(service=WEB), r.StopService(service=JOB)],
        [r.StartService(service=JOB), r.StartService(service=WEB)],
    ),
    "stop without job": ([scale(JOB, 0), r.StopService(service=WEB)], [r.StartService(service=WEB)]),
    "scale": ([scale(WEB, 0)], [scale(WEB, 2)]),
    "restart": ([], [r.RestartService(service=WEB)]),
    "restart each": ([], [r.RestartService(service=WEB, slot=slot) for slot in (1, 2)]),
}


def send(shop, request):
    return shop.follow(shop.sim.ask(request, "a chore"))


@pytest.mark.parametrize("chore", CHORES)
def test_the_previous_version_returns_until_the_job_is_fixed(chore):
    stops, starts = CHORES[chore]
    with released_shop(replicas=2) as shop:
        shop.release(1)
        shop.release(2, "migration")
        first_task = shop.next_task()
        for request in stops:
            assert send(shop, request)["state"] == ("succeeded" if request.service == WEB else "failed")
        shop.wait(5)
        verdicts = [send(shop, request) for request in starts]
        assert f"is running, but with its previous version, because the job {JOB}" in verdicts[-1]["message"]
        started = [start for start in shop.started_since(first_task) if start != ("migrate", 2)]
        assert started == [("web", 1)] * 2
        assert shop.hosts_serving(1)
        send(shop, scale(JOB, 1))
        assert shop.release(3)["state"] == "succeeded"
        assert shop.running("web") == {3}


@pytest.mark.parametrize("chore", CHORES)
def test_an_unchanged_service_does_not_wait_for_the_failed_job(chore):
    stops, starts = CHORES[chore]
    with released_shop(replicas=2) as shop:
        shop.release(1)
        shop.follow(shop.deploy(shop.services(2, "migration") | {"web": shop.services(1)["web"]}))
        first_task = shop.next_task()
        verdicts = [send(shop, request) for request in (*stops, *starts)]
        assert verdicts[-1]["state"] == "succeeded"
        assert shop.started_since(first_task).count(("web", 1)) == 2
        assert [problem["command"] for problem in shop.problems()] == ["raftyard rollback -p shop"]


def test_an_unchanged_service_still_waits_for_its_other_dependencies():
    with released_shop() as shop:
        services = shop.services(1)
        services["web"]["depends_on"]["worker"] = {"condition": "service_started"}
        shop.follow(shop.deploy(services))
        shop.follow(shop.deploy(services | {"migrate": shop.services(2, "migration")["migrate"]}))
        for name in (WEB, "shop_worker"):
            send(shop, r.StopService(service=name))
        starting = shop.sim.ask(r.StartService(service=WEB), "start")
        shop.wait(3)
        assert not shop.running("web")
        assert "held-by-job" not in [problem["kind"] for problem in shop.problems()]
        shop.sim.ask(r.StartService(service="shop_worker"), "start")
        assert shop.follow(starting)["state"] == "succeeded"
        assert shop.running("web") == {1}


@pytest.mark.parametrize("is_changed", [False, True])
def test_a_skipped_job_holds_up_the_next_deployment_again(is_changed):
    with released_shop() as shop:
        shop.release(1)
        unchanged = {"web": shop.services(1)["web"]}
        shop.follow(shop.deploy(shop.services(2, "migration") | unchanged))
        send(shop, r.RestartService(service=WEB))
        if not is_changed:
            send(shop, r.StopService(service=WEB))
        first_task = shop.next_task()
        shop.follow(shop.deploy(shop.services(3, "migration") | ({} if is_changed else unchanged)))
        shop.wait(3)
        assert "web" not in dict(shop.started_since(first_task))


def test_the_restart_of_an_unchanged_worker_keeps_its_container():
    with released_shop() as shop:
        services = shop.services(1)
        services["worker"]["depends_on"] = services["web"]["depends_on"]
        shop.follow(shop.deploy(services))
        shop.follow(shop.deploy(services | {"migrate": shop.services(2, "migration")["migrate"]}))
        [before] = [seen for seen in shop.hosts[0].engine.seen() if seen.service == "shop_worker"]
        assert send(shop, r.RestartService(service="shop_worker"))["state"] == "succeeded"
        [after] = [seen for seen in shop.hosts[0].engine.seen() if seen.service == "shop_worker"]
        assert after.id == before.id and after.key != before.key


def test_a_service_that_has_never_served_does_not_start_without_its_job():
    with released_shop() as shop:
        shop.release(1, "migration")
        send(shop, r.StopService(service=WEB))
        assert f"is not running, because the job {JOB}" in send(shop, r.StartService(service=WEB))["message"]
        shop.wait(3)
        assert not shop.running("web")


def test_a_repeated_deployment_says_that_the_previous_version_is_starting():
    with released_shop() as shop:
        services = shop.services(1)
        services["web"]["x-raftyard"]["simulate"]["start_s"] = 5
        shop.follow(shop.deploy(services))
        shop.release(2, "migration")
        send(shop, r.StopService(service=WEB))
        outcomes = {service["name"]: service["outcome"] for service in shop.release(2, "migration")["services"]}
        assert outcomes[WEB].startswith("is starting with its previous version")


def test_scaling_a_failed_job_does_not_run_its_previous_version():
    with released_shop() as shop:
        shop.release(1)
        shop.release(2, "migration")
        for replicas in (0, 1):
            shop.sim.ask(scale(JOB, replicas), "scale")
            shop.wait(6)
        assert shop.migrations.count(1) == 1
        assert shop.running("web") == {1}


def test_a_job_that_succeeds_after_a_stop_completes_the_release():
    with released_shop() as shop:
        shop.release(1)
        services = shop.services(2) | {"worker": shop.services(1)["worker"]}
        shop.crashes_on = {shop.hosts[0].id: "the database is away"}
        assert shop.follow(shop.deploy(services))["state"] == "failed"
        shop.crashes_on = {}
        send(shop, r.StopService(service=JOB))
        assert send(shop, r.StartService(service=JOB))["state"] == "succeeded"
        shop.wait(10)
        assert shop.running("web") == {2}
        assert not shop.problems()


def test_a_service_that_was_stopped_for_its_migration_stays_down_and_the_status_says_so():
    with released_shop() as shop:
        shop.release(1)
        send(shop, r.StopService(service=WEB))
        shop.release(2, "migration")
        shop.wait(5)
        assert shop.started.count(("web", 1)) == 1
        assert not shop.running("web")
        assert shop.problems()[0]["sentence"] == f"{WEB} is down, because the job {JOB} has failed."
        assert shop.problems()[0]["command"] == "raftyard rollback -p shop"
        assert shop.roll_back()["state"] == "succeeded"
        assert shop.running("web") == {1}


@pytest.mark.parametrize("is_job_stopped", [False, True])
def test_a_schedule_keeps_its_version_until_the_migration_has_succeeded(is_job_stopped):
    def release(number, flaw=""):
        services = shop.services(number, flaw)
        schedule = {"mode": "cron", "schedule": "0 3 1 6 *", "simulate": {"run_s": 1}}
        report = {"image": f"shop:{number}", "depends_on": services["web"]["depends_on"], "x-raftyard": schedule}
        verdict = shop.follow(shop.deploy(services | {"report": report}))
        if flaw:
            outcomes = [each["outcome"] for each in verdict["services"]]
            assert "keeps its schedule, but release 2 waits for another service" in outcomes
        if flaw and is_job_stopped:
            send(shop, r.StopService(service=JOB))
        shop.wait(4)

    with released_shop() as shop:
        for number, flaw in [(1, ""), (2, "migration")]:
            release(number, flaw)
            shop.sim.ask(r.RunService(service="shop_report"), "run")
            shop.wait(4)
        release(3)
        shop.sim.ask(r.RunService(service="shop_report"), "run")
        shop.wait(4)
        assert [number for service, number in shop.started if service == "report"] == [1, 1, 3]


def test_an_unchanged_cron_service_keeps_its_schedule_and_the_verdict_says_so():
    with released_shop() as shop:
        schedule = {"mode": "cron", "schedule": "0 3 1 6 *", "simulate": {"run_s": 1}}
        report = {"image": "shop:1", "depends_on": shop.services(1)["web"]["depends_on"], "x-raftyard": schedule}
        for number, flaw in [(1, ""), (2, "migration")]:
            verdict = shop.follow(shop.deploy(shop.services(number, flaw) | {"report": report}))
            shop.sim.ask(r.RunService(service="shop_report"), "run")
            shop.wait(4)
        assert shop.started.count(("report", 1)) == 2
        assert "runs release 1 on schedule" in [each["outcome"] for each in verdict["services"]]


def test_nodes_are_explained_by_the_needs_of_the_version_that_would_start():
    with released_shop() as shop:
        services = shop.services(1)
        services["web"]["ports"] = [{"published": 8081, "target": 80, "mode": "host"}]
        shop.follow(shop.deploy(services))
        shop.release(2, "migration")
        shop.sim.ask(scale(WEB, 2), "scale")
        shop.wait(3)
        assert "port 8081" in explain(shop.sim.inside.state(), WEB).summary
