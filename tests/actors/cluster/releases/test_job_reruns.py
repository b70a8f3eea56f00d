"""A deployment repeats a job whose files have changed or that it names, and a one-off task that fails runs once."""

import json

import pytest
from released_shop import released_shop

from raftyard.actors import requests as r
from raftyard.actors.frontdoor.services.job_reruns import repeat_jobs
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.state.specs.networking import KnownJob, KnownStack
from raftyard.actors.state.specs.service import ServiceSpec

pytestmark = pytest.mark.slow

FIRST, SECOND, OUTPUT = "a" * 12, "b" * 12, "c" * 12


@pytest.fixture
def shop():
    with released_shop() as shop:
        yield shop


def describe(shop, release, **findings):
    """The job has a fixed image, like Flyway."""
    services = shop.services(release) | {"migrate": shop.services(1)["migrate"]}
    return {"services": services, "x-raftyard": {"like_compose": True}, FINDINGS: findings}


def begin(shop, release, files=None, **findings):
    inputs = {} if files is None else {"migrate": files}
    return shop.sim.ask(r.ChangeStack(stack="shop", body=describe(shop, release, job_inputs=inputs, **findings)), "up")


def deploy(shop, release, files=None, **findings):
    deployed = begin(shop, release, files, **findings)
    assert shop.follow(deployed)["state"] == "succeeded"
    return deployed


def now_ms(shop):
    return shop.sim.system.wall_ns // 1_000_000


def test_a_new_file_runs_the_job_before_the_new_code(shop):
    first = deploy(shop, 1, {FIRST: None})
    assert deploy(shop, 1, {FIRST: None})["version"] == first["version"]
    document = describe(shop, 2, job_inputs={"migrate": {SECOND: None}})
    plan = shop.sim.ask(r.DescribePlan(body={"stack": {"name": "shop", "document": document}}), "plan")
    [job] = [service for service in plan["services"] if service["name"] == "shop_migrate"]
    assert [change["field"] for change in job["changes"]] == ["reruns"]

    task = shop.next_task()
    deploy(shop, 2, {SECOND: None})
    assert [start for start in shop.started_since(task) if start[0] != "worker"] == [("migrate", 1), ("web", 2)]

    deploy(shop, 3)  # As from the dashboard, which sees no files.
    deploy(shop, 3, {SECOND: None})
    assert shop.migrations == [1, 1]


def test_clients_neither_see_nor_reset_the_count_of_reruns(shop):
    """The command line of 0.7.0 crashes on a field that it does not know."""
    deploy(shop, 1, {FIRST: None})
    [job] = [service for service in deploy(shop, 1, {SECOND: None})["services"] if service["name"] == "shop_migrate"]
    assert "reruns" not in job["spec"]

    spec = json.loads(json.dumps(job["spec"]))
    for body, is_patch in ((spec, False), ({"labels": {"team": "a"}}, True)):
        shop.sim.ask(r.ChangeService(service="shop_migrate", body=body, is_patch=is_patch), "change")
        shop.wait(2)
    assert shop.migrations == [1, 1]


def test_a_job_is_not_repeated_for_its_own_output(shop):
    deployed = begin(shop, 1, {FIRST: 0})
    shop.wait(0.5)
    output = {OUTPUT: now_ms(shop)}
    assert begin(shop, 1, {FIRST: 0} | output)["uncertain_jobs"] == ["shop_migrate"]
    shop.follow(deployed)
    shop.wait(2)

    deploy(shop, 2, {FIRST: now_ms(shop)} | output)  # The input has only been touched.
    assert shop.migrations == [1]
    deploy(shop, 2, {FIRST: 0, SECOND: now_ms(shop)} | output)
    assert shop.migrations == [1, 1]


def test_without_a_record_the_job_only_runs_if_it_is_named_alone(shop):
    deploy(shop, 1)
    assert deploy(shop, 2, {FIRST: None})["uncertain_jobs"] == ["shop_migrate"]
    assert "uncertain_jobs" not in deploy(shop, 2, {FIRST: None}, named=["migrate", "web"])
    assert deploy(shop, 2, unread_inputs=["migrate"])["uncertain_jobs"] == ["shop_migrate"]
    assert shop.migrations == [1]
    deploy(shop, 2, {FIRST: None}, named=["migrate"])
    assert shop.migrations == [1, 1]


def test_a_job_with_unread_files_runs_before_each_new_image_that_waits_for_it(shop):
    deploy(shop, 1, unread_inputs=["migrate"])
    task = shop.next_task()
    deployed = deploy(shop, 2, unread_inputs=["migrate"])
    assert [start for start in shop.started_since(task) if start[0] != "worker"] == [("migrate", 1), ("web", 2)]
    assert "uncertain_jobs" not in deployed
    assert deploy(shop, 2, unread_inputs=["migrate"])["version"] == deployed["version"]

    document = describe(shop, 2, unread_inputs=["migrate"])
    document["services"]["worker"]["image"] = "shop:3"  # It does not wait for the job.
    shop.follow(shop.sim.ask(r.ChangeStack(stack="shop", body=document), "up"))
    assert shop.migrations == [1, 1]

    document["services"]["worker"] |= {"image": "shop:4", "depends_on": ["web"]}
    shop.follow(shop.sim.ask(r.ChangeStack(stack="shop", body=document), "up"))
    assert shop.migrations == [1, 1, 1]


def describe_files(*mounts, ended_ms=None):
    return {"job_files": {"migrate": {"mounts": mounts, "ended_ms": ended_ms}}}


def mount(digests, key="d" * 12, **fields):
    return {"key": key, "digests": digests, **fields}


def test_a_mount_that_the_previous_release_has_not_read_repeats_no_job(shop):
    deploy(shop, 1, {FIRST: None}, unread_inputs=["migrate"])
    plain = mount({FIRST: None}, key="e" * 12, is_plain=True, modified_ms=now_ms(shop))
    deploy(shop, 2, **describe_files(plain, mount({SECOND: None}, modified_ms=1)))
    assert "uncertain_jobs" not in deploy(shop, 3, **describe_files(plain, mount({SECOND: None})))
    assert shop.migrations == [1]
    deploy(shop, 3, **describe_files(plain, mount({OUTPUT: None})))
    assert shop.migrations == [1, 1]


@pytest.mark.parametrize(("digest", "runs"), [(FIRST, 1), (SECOND, 2)])
def test_the_digests_of_the_previous_release_are_still_compared(shop, digest, runs):
    deploy(shop, 1, {FIRST: None})
    assert "uncertain_jobs" not in deploy(shop, 2, **describe_files(mount({digest: None}, is_plain=True)))
    assert len(shop.migrations) == runs


@pytest.mark.parametrize(("is_newer", "runs"), [(False, 1), (True, 2)])
@pytest.mark.parametrize("is_written", [False, True])
@pytest.mark.parametrize("earlier", [{}, describe_files(mount({FIRST: None}, key="e" * 12))], ids=["none", "other"])
def test_without_digests_a_file_has_to_be_newer_than_the_last_deployment(shop, earlier, is_written, is_newer, runs):
    deploy(shop, 1, **earlier)
    modified_ms = now_ms(shop)
    shop.wait(1)
    if not is_newer:
        deploy(shop, 1, **earlier)
    deploy(shop, 2, **describe_files(mount({SECOND: modified_ms if is_written else None}, modified_ms=modified_ms)))
    assert len(shop.migrations) == runs


def test_without_digests_its_own_output_is_no_new_file(shop):
    deployed = begin(shop, 1)
    shop.wait(0.5)
    written_ms = now_ms(shop)
    shop.follow(deployed)
    deploy(shop, 2, **describe_files(mount({OUTPUT: written_ms}, modified_ms=written_ms)))
    assert shop.migrations == [1]


def test_the_engine_knows_better_when_a_job_has_ended(shop):
    """After a reboot, the leader takes the end for later than it was."""
    began_ms = now_ms(shop)
    deploy(shop, 1, **describe_files(mount({FIRST: 0})))
    deploy(shop, 2, **describe_files(mount({FIRST: 0, SECOND: began_ms}), ended_ms=began_ms - 1))
    assert shop.migrations == [1, 1]


@pytest.mark.parametrize(
    ("release", "fails", "undone"), [(2, False, ""), (2, True, ""), (1, True, ""), (2, True, "migrate")]
)
def test_files_alone_never_repeat_a_job_in_a_rollback(shop, release, fails, undone):
    deploy(shop, 1, {FIRST: None})
    deployed = begin(shop, release, {SECOND: None})
    while not shop.running("migrate"):
        shop.wait(0.25)
    shop.wait(0.25)
    shop.end("migrate", int(fails))
    assert shop.follow(deployed)["state"] == ("failed" if fails else "succeeded")

    assert shop.roll_back(undone)["state"] == "succeeded"
    shop.wait(2)
    assert (shop.migrations, shop.running("web"), shop.problems()) == ([1, 1], {1}, [])
    releases = shop.sim.ask(r.DescribeReleases(stack="shop"), "releases")["results"]
    assert [release["outcome"] for release in releases] == ["worked", "failed" if fails else "worked", "worked"]
    assert releases[0]["changes"].get("shop_migrate") == ("new run withdrawn" if fails else None)

    deploy(shop, release, {SECOND: None})
    assert len(shop.migrations) == 2 + fails


@pytest.mark.parametrize("undone", ["", "db"])
def test_a_rerun_that_is_still_waiting_is_left_to_the_next_deployment(shop, undone):
    def begin_with_database(release, files, start_s):
        document = describe(shop, release, job_inputs={"migrate": files})
        db = {"image": f"db:{release}", "restart": "always", "x-raftyard": {"simulate": {"start_s": start_s}}}
        document["services"]["db"] = db | {"healthcheck": {"test": "true", "interval": "500ms"}}
        document["services"]["migrate"]["depends_on"] = {"db": {"condition": "service_healthy"}}
        return shop.sim.ask(r.ChangeStack(stack="shop", body=document), "up")

    assert shop.follow(begin_with_database(1, {FIRST: None}, 0))["state"] == "succeeded"
    begin_with_database(2, {SECOND: None}, 60)
    shop.wait(3)
    assert shop.roll_back(undone)["state"] == "succeeded"
    shop.wait(5)
    assert (shop.migrations, shop.running("web"), shop.problems()) == ([1], {1}, [])

    assert shop.follow(begin_with_database(2, {SECOND: None}, 0))["state"] == "succeeded"
    assert (shop.migrations, shop.running("web")) == ([1, 1], {2})


def test_a_rerun_that_was_withdrawn_is_made_up_for():
    def count_reruns(deployed_reruns):
        stack = read_stack("shop", {"services": {"job": {"image": "a"}}, FINDINGS: {"job_inputs": {"job": files}}})
        spec = ServiceSpec(reruns=deployed_reruns)
        known = KnownStack(services={"shop_job": spec}, jobs={"shop_job": KnownJob(inputs=f"1 {FIRST}")})
        return dict(repeat_jobs("shop", stack, known)[0].services)["shop_job"].reruns

    files = {FIRST: None}
    assert (count_reruns(0), count_reruns(1)) == (1, 1)


def with_short_form(shop, release, exit_code, run_s=8, **keys):
    simulate = {"simulate": {"run_s": run_s, "exit_code": exit_code}}
    migrate = {"image": f"shop:{release}", "x-raftyard": simulate, **keys}
    return {"migrate": migrate, "web": shop.services(release)["web"] | {"depends_on": ["migrate"]}}


def test_a_migration_in_the_short_form_fails_once_in_each_release(shop):
    for release, exit_code in ((1, 0), (2, 1), (3, 1)):
        shop.deploy(with_short_form(shop, release, exit_code))
        shop.wait(25)
    assert shop.migrations == [1, 2, 3]
    [problem] = shop.problems()
    assert problem["kind"] == "exited" and "condition: service_completed_successfully" in problem["reason"]


def test_it_also_fails_once_after_its_stack_was_removed(shop):
    shop.deploy(with_short_form(shop, 1, 0, run_s=1))
    shop.wait(3)
    shop.sim.ask(r.RemoveStack(stack="shop"), "down")
    shop.wait(2)
    shop.deploy(with_short_form(shop, 2, 1, run_s=1))
    shop.wait(15)
    assert shop.migrations == [1, 2]


def test_the_summary_of_a_failed_release_says_that_it_has_run(shop):
    shop.follow(shop.deploy(with_short_form(shop, 1, 0, run_s=0.5)))
    services = with_short_form(shop, 2, 0, run_s=0.5)
    services["web"]["x-raftyard"] = {"simulate": {"run_s": 1.5, "exit_code": 1}}
    outcomes = {service["name"]: service["outcome"] for service in shop.follow(shop.deploy(services))["services"]}
    assert outcomes["shop_migrate"] == "ran with release 2, and is not undone"


@pytest.mark.parametrize("keys", [{}, {"restart": "no"}], ids=str)
def test_its_previous_version_does_not_run_again_while_the_new_one_waits(shop, keys):
    for release, exit_code in ((1, 0), (2, 1), (3, 0)):
        services = with_short_form(shop, release, exit_code, run_s=1, depends_on=["db"], **keys)
        db = {"image": f"db:{release}", "restart": "always", "x-raftyard": {"simulate": {"start_s": 1}}}
        shop.follow(shop.deploy(services | {"db": db}))
        shop.wait(2)
    assert shop.migrations == [1, 2, 3]


@pytest.mark.parametrize(
    ("first_exit_code", "keys"), [(1, {}), (0, {"expose": [80]}), (0, {"restart": "on-failure"})], ids=str
)
def test_other_services_are_still_restarted(shop, first_exit_code, keys):
    for release, exit_code in ((1, first_exit_code), (2, 1)):
        shop.deploy(with_short_form(shop, release, exit_code, **keys))
        shop.wait(25)
    assert shop.migrations.count(2) > 1


@pytest.mark.parametrize("keeps", [True, False])
def test_a_deployment_can_keep_a_service_stopped(shop, keeps):
    shop.release(1)
    shop.sim.ask(r.StopService(service="shop_worker"), "stop")
    shop.wait(2)
    document = describe(shop, 2)
    body = {"stack": {"name": "shop", "document": document, "keep_stopped": keeps}}
    planned = {service["name"]: service for service in shop.sim.ask(r.DescribePlan(body=body), "plan")["services"]}
    assert planned["shop_worker"]["replicas"]["after"] == (0 if keeps else 1)

    deployed = shop.sim.ask(r.ChangeStack(stack="shop", body=document, keep_stopped=keeps), "save")
    assert shop.follow(deployed)["state"] == "succeeded"
    assert (shop.running("web"), shop.running("worker")) == ({2}, set() if keeps else {2})


@pytest.mark.parametrize(("stopped", "state"), [("web", "failed"), ("worker", "succeeded")])
def test_a_stop_fails_a_release_unless_that_leaves_the_service_alone(shop, stopped, state):
    shop.release(1)
    deployed = shop.deploy(shop.services(2) | {"worker": shop.services(1)["worker"]})
    assert shop.sim.ask(r.DescribeRollout(services=versions_in([deployed])), "the verdict")["state"] == "in-progress"
    stop = shop.sim.ask(r.StopService(service=f"shop_{stopped}"), "stop")

    verdict = shop.follow(deployed)
    assert verdict["state"] == state
    assert ("shop_web was stopped" in verdict["message"]) == (state == "failed")
    assert shop.follow(stop)["state"] == "succeeded"
