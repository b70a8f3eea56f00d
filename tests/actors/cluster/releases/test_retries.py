"""After the cause of a failure is fixed, deploying the same file again succeeds."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import AddRegistryLogin, ChangeStack, DescribeRollout, DescribeService
from raftyard.actors.rollouts.waiting import poll_rollout, versions_in
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow

QUICK = {"update_config": {"monitor": "1s"}}


@pytest.fixture
def yard():
    with EngineYard(nodes=1) as yard:
        yield yard


def deploy(yard, pull=False, **services):
    """Deploy as `raftyard up` does, and return the verdict."""
    body = {"services": services, "x-raftyard": {"like_compose": True}}
    deployed = yard.ask(ChangeStack(stack="shop", body=body, pull=pull))

    def ask(max_monitor_s):
        return yard.ask(DescribeRollout(services=versions_in([deployed]), max_monitor_s=max_monitor_s))

    return [*poll_rollout(ask, lambda: yard.now, yard.run, 60, 0.5)][-1]


def list_running(yard):
    return [one for one in yard.engine._replicas.values() if one.state == "running"]


def images(yard):
    return sorted(one.wanted.spec.image for one in list_running(yard))


def end(yard, service, exit_code):
    """End the next replica of a service."""

    def kill():
        found = [one for one in list_running(yard) if one.wanted.service == service]
        for replica in found:
            yard.engine._end(replica, exit_code)
        return found

    yard.until(kill)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("is_update", [False, True], ids=["first", "update"])
@pytest.mark.parametrize(
    "more",
    [{}, {"ports": ["8080:80"]}, {"deploy": {"update_config": {"order": "start-first", "failure_action": "rollback"}}}],
    ids=["plain", "port", "rollback"],
)
def test_an_image_is_pulled_at_once_although_the_registry_has_refused_it_for_long(yard, is_update, more):
    web = {"image": "web:2", "restart": "always", "deploy": QUICK} | more
    if is_update:
        assert deploy(yard, web=web | {"image": "web:1"})["state"] == "succeeded"
    yard.engine.images.registry.is_away = True
    for _ in range(3):
        assert "does not answer" in deploy(yard, web=web)["message"]
    yard.engine.images.registry.is_away = False
    began_s = yard.now
    assert deploy(yard, web=web)["state"] == "succeeded"
    assert (images(yard), yard.now - began_s < 12) == (["web:2"], True)


def test_the_verdict_says_what_an_update_waits_for(yard):
    deploy(yard, db={"image": "db:1", "restart": "always"})
    yard.engine.images.registry.is_away = True
    yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "db:2", "restart": "always"}}}))

    def read():
        return yard.ask(DescribeRollout(stack="shop"))["services"][0]

    yard.until(lambda: read()["progress"] == "1 of 1 running; the new image cannot be pulled, trying again")
    yard.engine.images.registry.is_away = False
    yard.until(lambda: read()["progress"] == "1 of 1 running; monitoring the new version", 30)
    assert 4 < read()["monitor_left_s"] <= 5


def test_a_missing_login_fails_the_update_at_once_and_names_the_command(yard):
    web = {"image": "hub.example:5000/web:2", "restart": "always", "deploy": QUICK}
    deploy(yard, web=web | {"image": "web:1"})
    yard.run(5)  # A rollback only completes once the old replica has run for its monitor time.
    yard.engine.images.registry.needs_login, began_s = True, yard.now
    problem = deploy(yard, web=web)["services"][0]["problem"]
    assert yard.now - began_s < 3
    assert (problem["denied_image"], problem["command"]) == (web["image"], "raftyard registry login hub.example:5000")
    yard.ask(AddRegistryLogin(registry="hub.example:5000", username="ann", password="secret"))
    assert deploy(yard, web=web)["state"] == "succeeded"


@pytest.mark.parametrize("is_update", [False, True], ids=["first", "update"])
@pytest.mark.parametrize("change", [{}, {"deploy": {"update_config": {"monitor": "2s"}}}], ids=["same", "policy"])
def test_a_failed_migration_runs_again_and_a_completed_one_does_not(yard, is_update, change):
    def shop(tag):
        web = {"image": f"web:{tag}", "restart": "always", "deploy": QUICK}
        web["depends_on"] = {"migrate": {"condition": "service_completed_successfully"}}
        return {"migrate": {"image": f"web:{tag}", "restart": "no"}, "web": web}

    yard.engine.job_s = 2
    if is_update:
        assert deploy(yard, **shop(1))["state"] == "succeeded"
    yard.ask(ChangeStack(stack="shop", body={"services": shop(2), "x-raftyard": {"like_compose": True}}))
    end(yard, "shop_migrate", 1)
    yard.run(5)
    assert yard.ask(DescribeService(service="shop_migrate"))["given_up"] == 1
    services = shop(2) | {"migrate": shop(2)["migrate"] | change}
    assert (deploy(yard, **services)["state"], images(yard)) == ("succeeded", ["web:2"])
    starts = sum(yard.engine.starts.values())
    assert (deploy(yard, **services)["state"], sum(yard.engine.starts.values())) == ("succeeded", starts)


def test_a_failed_job_does_not_run_its_old_image_again_while_the_corrected_one_is_pulled(yard):
    migrate = {"image": "web:1", "restart": "no", "deploy": {"mode": "replicated-job"}}
    yard.engine.job_s = 2
    yard.ask(ChangeStack(stack="shop", body={"services": {"migrate": migrate}}))
    end(yard, "shop_migrate", 1)
    yard.run(5)
    yard.engine.faults = EngineFaults(pull_ms=10_000)
    yard.engine.images.registry.publish("web:1")
    assert deploy(yard, pull=True, migrate=migrate)["state"] == "succeeded"
    assert sum(yard.engine.starts.values()) == 2


@pytest.mark.parametrize("restart", ["no", "on-failure:1", "always"])
@pytest.mark.parametrize("is_update", [False, True], ids=["first", "update"])
def test_a_service_that_has_crashed_until_now_starts_again(yard, restart, is_update):
    web = {"image": "web:2", "restart": restart, "deploy": {"update_config": {"failure_action": "pause"}}}
    if is_update:
        deploy(yard, web=web | {"image": "old:1"})
    yard.ask(ChangeStack(stack="shop", body={"services": {"web": web}, "x-raftyard": {"like_compose": True}}))
    for _ in range({"no": 1, "on-failure:1": 2, "always": 4}[restart]):
        yard.until(lambda: images(yard) == ["web:2"], 60)
        end(yard, "shop_web", 1)
    yard.run(1)
    assert (deploy(yard, web=web)["state"], images(yard)) == ("succeeded", ["web:2"])


def test_a_replica_that_the_engine_has_refused_starts_once_it_is_allowed(yard):
    web = {"image": "web:1", "restart": "always", "volumes": ["/srv/settings:/settings:ro"]}
    yard.engine.refuses_mounts = "the path does not exist"
    assert deploy(yard, web=web)["state"] == "failed"
    yard.run(120)
    yard.engine.refuses_mounts = ""
    assert (deploy(yard, web=web)["state"], images(yard)) == ("succeeded", ["web:1"])
