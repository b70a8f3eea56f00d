"""Dangers and effects that only follow from what a stack has had before, which the operator's campaign has found."""

import pytest

from raftyard.actors import requests as r
from raftyard.actors.scenarios import Simulation

pytestmark = pytest.mark.slow

PASSWORD = {"environment": {"POSTGRES_PASSWORD": "hunter1"}}


def db(image="postgres:15", volume="data", name="db", **keys):
    return {name: {"image": image, "volumes": [f"{volume}:/var/lib/postgresql/data"], **keys}}


def site(name="web", **guards):
    return {name: {"image": "web:1", "x-raftyard": {"domains": [{"name": "shop.test", **guards}]}}}


def write(services):
    backup = {"to": "sftp:nas:/srv", "password": "secret"} if "migrate" in services else None
    return {"services": services, "volumes": {"data": backup and {"x-raftyard": {"backup": backup}}, "other": None}}


def deploy(sim, services):
    sim.ask(r.ChangeStack(stack="shop", body=write(services)), "deploy")
    sim.wait(1)


def plan(sim, services):
    answer = sim.ask(r.DescribePlan(body={"stack": {"name": "shop", "document": write(services)}}), "plan")
    return " ".join(danger["kind"] for danger in answer.get("dangers", ()))


@pytest.fixture
def sim():
    with Simulation(hosts=1, always=()) as sim:
        yield sim


def test_a_deployment_after_down_is_compared_with_what_the_stack_was(sim):
    guarded = site(allow=["192.0.2.7"])
    deploy(sim, db(**PASSWORD) | guarded)
    sim.undeploy("shop", within="1m")

    assert plan(sim, db(**PASSWORD) | guarded) == ""
    assert plan(sim, guarded) == ""
    assert plan(sim, site()) == plan(sim, site("app")) == "guard-removed"
    assert plan(sim, db()) == plan(sim, db(name="pg")) == "credential-removed"
    assert plan(sim, db(volume="other", **PASSWORD)) == "data-left starts-empty"
    assert plan(sim, db("postgres:14", name="pg", **PASSWORD)) == "older-database"

    sim.wait(3)  # Until its container is gone.
    sim.ask(r.RemoveVolume(volume="shop_data", node="node_0", accept_loss=True), "remove the volume")
    assert plan(sim, db(volume="other", **PASSWORD)) == ""


def test_a_password_that_only_the_health_check_still_has_is_removed(sim):
    check = {"healthcheck": {"test": "psql postgres://postgres:hunter1@localhost"}}
    deploy(sim, db(**PASSWORD, **check))

    assert plan(sim, db(**check)) == "credential-removed"


def test_a_leaving_database_that_returns_is_compared_with_its_successor(sim):
    hangs = {"healthcheck": {"test": "true"}, "x-raftyard": {"simulate": {"start_s": 600}}}
    deploy(sim, db())
    sim.wait(6)
    deploy(sim, db("postgres:16", name="pg", **hangs, **PASSWORD))
    sim.wait(2)

    assert plan(sim, db()) == "service-removed credential-removed older-database"
    rollback = sim.ask(r.DescribeStackRollback(stack="shop"), "plan")
    risks = [danger["kind"] for danger in rollback["dangers"] if "needs_confirm" in danger]
    assert risks == ["credential-removed", "older-database"]


def test_the_plan_of_a_rollback_names_the_migration_that_a_restore_has_undone(sim):
    waits = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
    services = db() | {"migrate": {"image": "migrate", "depends_on": ["db"], "x-raftyard": {"simulate": {"run_s": 1}}}}
    deploy(sim, services | {"web": {"image": "web:1", **waits}})
    sim.wait(1)
    sim.ask(r.BackUpVolume(volume="shop_data"), "back up")
    sim.wait(6)
    deploy(sim, services | {"web": {"image": "web:2", **waits}})
    sim.wait(8)
    oldest = sim.ask(r.DescribeVolumeBackups(volume="shop_data"), "list")["results"][-1]
    sim.ask(r.RestoreVolume(volume="shop_data", snapshot=oldest["id"]), "restore")
    sim.wait(3)

    rollback = sim.ask(r.DescribeStackRollback(stack="shop"), "plan")

    assert rollback["changes"] == {
        "shop_web": "image web:1",
        "shop_migrate": "runs again, because its data was restored",
    }
    assert rollback["changed"] == ["shop_web", "shop_migrate"]


def test_an_unchanged_image_is_too_old_for_a_volume_that_a_newer_one_has_opened(sim):
    for services in (db("postgres:16", "other"), db()):
        deploy(sim, services)
        sim.wait(2)

    assert plan(sim, db(volume="other")) == "data-left other-data older-database"


def test_redis_may_start_empty_when_it_first_gets_an_append_only_file(sim):
    def redis(options):
        return {"redis": {"image": "redis:7", "volumes": ["data:/data"], "command": f"redis-server {options}"}}

    deploy(sim, redis(""))
    sim.wait(6)
    assert plan(sim, redis("--appendonly no")) == ""
    assert plan(sim, redis("--appendonly yes")) == "starts-empty"
    deploy(sim, redis("--appendonly yes"))
    sim.wait(6)
    assert plan(sim, redis("--appendonly yes --appendfsync always")) == ""
