"""Every kind of rollback names its dangers, and the server refuses those that could cost data or open access."""

import pytest

from raftyard.actors import requests as r
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.stage import StepFailed

pytestmark = pytest.mark.slow

QUICK = {"update_config": {"monitor": "100ms"}, "rollback_config": {"monitor": "100ms"}}
CANNOT_START = {"x-raftyard": {"simulate": {"fails_to_start": True}}}
CRASHES = {"x-raftyard": {"simulate": {"run_s": 0.05, "exit_code": 1}}}
HANGS = {"x-raftyard": {"simulate": {"start_s": 600}}, "healthcheck": {"test": "true"}}
JOB = {"image": "import", "deploy": {"mode": "replicated-job"}, "x-raftyard": {"simulate": {"run_s": 0.1}}}


def db(image="postgres:15", volume="data", name="db", **keys):
    return {name: {"image": image, "volumes": [f"{volume}:/var/lib/postgresql/data"], **keys}}


def web(image="web:1", **keys):
    return {"web": {"image": image, **keys}}


@pytest.fixture
def sim():
    with Simulation(hosts=1, always=()) as sim:
        yield sim


def deploy(sim, *releases):
    for services in releases:
        services = {name: keys | {"deploy": QUICK | keys.get("deploy", {})} for name, keys in services.items()}
        document = {"services": services, "volumes": {"data": None, "other": None}}
        answer = sim.ask(r.ChangeStack(stack="shop", body=document), "deploy")
        sim.wait(4)
    return answer


def kinds_of(answer):
    """Those that need `confirm` end with an exclamation mark."""
    return " ".join(danger["kind"] + "!" * danger.get("needs_confirm", False) for danger in answer.get("dangers", ()))


PASSWORD = {"environment": {"POSTGRES_PASSWORD": "hunter1"}}
ROTATED = {"environment": {"POSTGRES_PASSWORD": "hunter2"}}
HISTORIES = {
    "code": ([db() | web(), db() | web("web:2")], ""),
    "database": ([db(), db("postgres:16")], "older-database!"),
    "crashed database": ([db(), db("postgres:16", **CRASHES)], "older-database!"),
    "migrating database": ([db(), db("postgres:16", **HANGS)], "older-database!"),
    "never started": ([db(), db("postgres:16", **CANNOT_START)], ""),
    "started before": ([db(), db("postgres:16", **CRASHES), db("postgres:17", **CANNOT_START)], "older-database!"),
    "forward": ([db("postgres:16"), db("postgres:15")], ""),
    "renamed database": ([db(), db("postgres:16", name="pg")], "older-database!"),
    "uploads": ([web(volumes=["data:/up"]), web("web:2", volumes=["data:/up"])], "older-program"),
    "moved data": ([db(), db("postgres:16", "other")], "data-left other-data!"),
    "unused volume": ([db(), db("postgres:16", "other", **CANNOT_START)], "data-left"),
    "added database": ([web(), web() | db()], "data-left"),
    "anonymous": ([web(), web() | {"queue": {"image": "queue", "volumes": ["/data"]}}], "data-left!"),
    "replicas": ([web(volumes=["/data"], scale=1), web(volumes=["/data"], scale=2, user="ann")], "data-deleted!"),
    "job": ([web() | {"import": JOB}, web("web:2")], "job-returns!"),
    "changed job": ([{"import": JOB}, {"import": JOB | {"image": "import:2"}}], ""),
    "port": ([db(ports=["5432:5432"]), db()], "port-opened!"),
    "local port": ([db(ports=["127.0.0.1:5432:5432"]), db()], "local-port-opened"),
    "domain": ([web(**{"x-raftyard": {"domains": ["shop.localhost"]}}), web()], "domain-opened!"),
    "password": ([db(), db(**PASSWORD)], "credential-removed!"),
    "option": ([web(command="redis-server"), web(command="redis-server --requirepass hunter1")], "credential-removed!"),
    "rotated": ([db(**PASSWORD), db(**ROTATED)], "older-password!"),
    "failed rotation": ([db(**PASSWORD) | web(), db(**ROTATED) | web("web:2", **CRASHES)], "older-credential"),
    "client's password": ([web(**PASSWORD), web(**ROTATED)], "older-credential"),
    "database's key": ([db(environment={"S3_SECRET": f"hunter{n}"}) for n in (1, 2)], "older-credential"),
}


@pytest.mark.parametrize("history", HISTORIES)
def test_a_plain_rollback_needs_confirm_exactly_for_grave_dangers(sim, history):
    releases, kinds = HISTORIES[history]
    deploy(sim, *releases)

    plan = sim.ask(r.DescribeStackRollback(stack="shop"), "plan")

    assert kinds_of(plan) == kinds
    assert plan.get("risks", []) == [one["sentence"] for one in plan.get("dangers", ()) if "needs_confirm" in one]
    assert "hunter" not in str(plan)
    if "!" in kinds:
        with pytest.raises(StepFailed, match="send `confirm`"):
            sim.rollback_stack("shop")
    assert kinds_of(sim.ask(r.RollBackStack(stack="shop", confirm="!" in kinds), "roll back")) == kinds


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("target", [{}, {"to_version": 1}, {"to_release": 1}], ids=str)
@pytest.mark.parametrize("history", ["database", "moved data", "port", "password"])
def test_the_rollback_of_one_service_has_the_same_dangers(sim, history, target):
    releases, kinds = HISTORIES[history]
    deploy(sim, *releases)

    with pytest.raises(StepFailed, match="send `confirm`"):
        sim.ask(r.RollBackService(service="shop_db", **target), "roll back")
    assert kinds_of(sim.ask(r.RollBackService(service="shop_db", confirm=True, **target), "roll back")) == kinds


KEY = {"environment": {"MAIL_API_KEY": "hunter1"}}
NIGHTLY = {"image": "report", "x-raftyard": {"mode": "cron", "schedule": "0 3 * * *"}}
SITE = {"image": "admin", "ports": ["81:80"]}


@pytest.mark.parametrize(
    ("before", "after", "kinds"),
    [
        ({"worker": {"image": "worker"}}, {"worker": {"image": "worker", **KEY}}, ""),
        ({"admin": SITE}, {"admin": SITE | KEY | CRASHES}, ""),
        ({"admin": SITE}, {"admin": SITE | KEY}, "credential-removed!"),
        (db(), db(**PASSWORD), "credential-removed!"),
        (db(**PASSWORD), db(**ROTATED), "older-credential"),
        ({"report": NIGHTLY}, {}, ""),
        ({"import": JOB}, {}, "job-returns!"),
    ],
)
def test_a_deployment_that_undoes_itself_only_stops_for_real_dangers(sim, before, after, kinds):
    failed = deploy(sim, before | web(), after | web("web:2", **CRASHES))
    assert kinds_of(sim.ask(r.DescribeStackRollback(stack="shop", undo=failed["log_index"]), "plan")) == kinds


def test_a_deployment_that_undoes_itself_has_not_proven_its_password_although_all_replicas_run(sim):
    """Its site cannot log in, and answers with errors. Only the deployment knows that."""
    failed = deploy(sim, db(**PASSWORD), db(**ROTATED))
    plan = sim.ask(r.DescribeStackRollback(stack="shop", undo=failed["log_index"]), "plan")
    assert kinds_of(plan) == "older-credential"


def test_services_with_the_same_danger_get_one_warning(sim):
    deploy(sim, *[{name: {"image": "shop", **keys} for name in "abcde"} for keys in (PASSWORD, ROTATED)])
    [danger] = sim.ask(r.DescribeStackRollback(stack="shop"), "plan")["dangers"]
    assert danger["services"] == [f"shop_{name}" for name in "abcde"]
    assert danger["sentence"].endswith("POSTGRES_PASSWORD. The same applies to shop_b, shop_c, shop_d, shop_e.")


def test_a_removed_stack_is_compared_with_what_it_was(sim):
    deploy(sim, db() | web(ports=["80:80"]), db(volume="other") | web(ports=["80:80"]))
    sim.undeploy("shop", within="1m")

    assert kinds_of(sim.ask(r.DescribeStackRollback(stack="shop"), "plan")) == ""
    assert kinds_of(sim.ask(r.DescribeStackRollback(stack="shop", to_release=1), "plan")) == "data-left other-data!"


@pytest.mark.parametrize(
    ("releases", "kinds"),
    [
        ([db("postgres:16"), db("postgres:15")], "older-database"),
        ([db("postgres:9.6"), db("postgres:15")], ""),
        ([db("postgres:old"), db("postgres:new"), db("postgres:old")], "older-database"),
        ([web() | {"import": JOB}, web(), web() | {"import": JOB}], "job-returns"),
        ([db(**PASSWORD), db()], "credential-removed"),
        ([db(**PASSWORD), db(environment={"POSTGRES_PASSWORD": "hunter2"})], ""),
        ([db(**PASSWORD), db(environment={"DB_PASSWORD": "hunter1"})], ""),
        ([web(environment={"URL": "pg://a:hunter1@db"}), web(environment={"URL": "pg://a:<hidden>@db"})], ""),
        ([db(), db(ports=["5432:5432"])], ""),
    ],
)
def test_what_the_user_has_written_continues_with_its_warnings(sim, releases, kinds):
    assert kinds_of(deploy(sim, *releases)) == kinds
