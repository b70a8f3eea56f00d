"""A service that leaves the file stays until the release has worked, and hands its clients over."""

import pytest

from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.requests import (
    ChangeStack,
    DescribePlan,
    DescribeReleases,
    DescribeRollout,
    DescribeStack,
    DescribeStackDocument,
    RemoveService,
    RemoveStack,
    RestartService,
    RollBackService,
    RollBackStack,
    StartService,
    StopService,
)
from raftyard.actors.rollouts.waiting import versions_in
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.stage import StepFailed

pytestmark = pytest.mark.slow

STORE = {"image": "store"}
STILL_RUNS = "still runs, until a release without it has worked"


def good(image="web:1", start_s=1, **keys):
    return {"image": image, "restart": "always", "x-raftyard": {"simulate": {"start_s": start_s}}} | keys


def site(image="web:1", **keys):
    return good(image, ports=["8080:80"], **keys)


def crashing(service, run_s=0.1):
    simulate = {"start_s": 1, "run_s": run_s, "exit_code": 1} if run_s else {"fails_to_start": True}
    return service | {"image": "bad", "x-raftyard": {"simulate": simulate}}


class Shop:
    def __init__(self, sim):
        self.sim, self.hosts = sim, sim.hosts.hosts
        self.findings = {}
        self.seen = []
        """What has run at each moment of the last release, and which services got the clients of port 8080."""
        for host in self.hosts:
            host.engine.listening = {"shop_redis": True, "shop_valkey": True, "shop_db": True, "shop_worker": False}

    def ask(self, request):
        return self.sim.ask(request, "the request")

    def document(self, services):
        ours = {"x-raftyard": {"like_compose": True}, FINDINGS: self.findings}
        return {"services": services, "volumes": {"data": None}} | ours

    def deploy(self, **services):
        return self.ask(ChangeStack(stack="shop", body=self.document(services)))

    def release(self, **services):
        return self.follow(self.deploy(**services))

    def follow(self, answer):
        changed, began_s, self.seen = versions_in([answer]), self.sim.now, []
        while True:
            self.wait(0.3)
            verdict = self.ask(DescribeRollout(services=changed, max_monitor_s=0.5))
            if verdict["is_final"]:
                self.wait(1)
                return verdict
            assert self.sim.now - began_s < 90, verdict

    def wait(self, seconds):
        for _ in range(round(seconds * 10)):
            self.sim.wait(0.1)
            self.seen.append((self.running(), self.serving()))

    def containers(self):
        return [one for host in self.hosts for one in host.engine.seen() if one.state == "running"]

    def running(self):
        return {one.service.removeprefix("shop_") for one in self.containers()}

    def serving(self):
        """The services that the first host passes clients to, itself or through another host."""
        proxy = self.hosts[0].proxy
        served = [key for key, backends in proxy.served.items() if backends or proxy.elsewhere.get(key)]
        return {name.removeprefix("shop_") for _, name, port in served if port.published}

    def ids(self, service):
        return [one.id for one in self.containers() if one.service == f"shop_{service}"]

    def listed(self):
        services = self.ask(DescribeStack(stack="shop"))["services"]
        return {one["name"].removeprefix("shop_"): one.get("is_leaving", False) for one in services}


@pytest.fixture
def shop(request):
    with Simulation(hosts=getattr(request, "param", 1), always=()) as sim:
        yield Shop(sim)


@pytest.fixture
def failed(shop):
    """A release that replaces redis has failed."""
    shop.release(web=site(), redis=STORE)
    shop.redis = shop.ids("redis")
    shop.verdict = shop.release(web=crashing(site()), valkey=STORE)
    return shop


def test_a_store_that_nothing_names_outlasts_a_failed_release(failed):
    failed.wait(30)
    assert (failed.verdict["state"], failed.verdict["leaving"]) == ("failed", {"shop_redis": STILL_RUNS})
    assert (failed.ids("redis"), failed.listed()) == (failed.redis, {"web": False, "redis": True, "valkey": False})
    assert [*failed.ask(DescribeReleases(stack="shop"))["results"][0]["images"]] == ["shop_web", "shop_valkey"]
    assert "redis" not in failed.ask(DescribeStackDocument(stack="shop"))["document"]


def test_it_is_removed_once_a_later_release_has_worked(failed):
    assert failed.release(web=crashing(site()), valkey=STORE)["leaving"] == {"shop_redis": STILL_RUNS}
    answer = failed.deploy(web=site("web:2", start_s=6), valkey=STORE)
    assert [service["name"] for service in answer["services"]] == ["shop_web", "shop_valkey"]
    failed.wait(8)
    assert failed.ids("redis") == failed.redis
    verdict = failed.follow(answer)
    assert (verdict["state"], "leaving" in verdict, failed.running()) == ("succeeded", False, {"web", "valkey"})
    assert failed.ask(DescribeStack(stack="shop"))["version"] == answer["version"]


def test_a_file_that_accepts_the_rolled_back_version_removes_it(failed):
    assert failed.release(web=site(), valkey=STORE)["state"] == "succeeded"
    assert failed.running() == {"web", "valkey"}


@pytest.mark.parametrize("is_rollback", [False, True])
def test_it_rejoins_the_stack_in_the_same_container(failed, is_rollback):
    answer = failed.ask(RollBackStack(stack="shop")) if is_rollback else failed.deploy(web=site(), redis=STORE)
    assert failed.follow(answer)["state"] == "succeeded"
    failed.wait(10)
    assert (failed.ids("redis"), failed.listed()) == (failed.redis, {"web": False, "redis": False})


def test_the_rollback_of_one_service_keeps_what_that_may_need(shop):
    shop.release(web=site(), redis=STORE)
    shop.deploy(web=site("web:2", start_s=20), valkey=STORE)
    shop.wait(2)
    assert shop.follow(shop.ask(RollBackService(service="shop_web")))["state"] == "succeeded"
    shop.wait(30)
    assert "redis" in shop.running()
    with pytest.raises(StepFailed, match="shop_redis is leaving the stack shop"):
        shop.ask(RollBackService(service="shop_redis"))


def test_what_a_rollback_removes_waits_for_it_too(shop):
    shop.release(web=site(start_s=6), redis=STORE)
    shop.release(web=site("web:2"), valkey=STORE)
    answer = shop.ask(RollBackStack(stack="shop"))
    shop.wait(5)
    assert shop.running() == {"web", "redis", "valkey"}
    assert (shop.follow(answer)["state"], shop.running()) == ("succeeded", {"web", "redis"})


@pytest.mark.parametrize(
    ("removal", "left"), [(RemoveStack(stack="shop"), set()), (RemoveService(service="shop_redis"), {"web", "valkey"})]
)
def test_removals_by_command_are_immediate(failed, removal, left):
    failed.ask(removal)
    failed.wait(1)
    assert failed.running() == left


def test_workers_and_cron_jobs_are_removed_at_once(shop):
    cron = {"image": "report", "x-raftyard": {"mode": "cron", "schedule": "0 3 * * *"}}
    shop.release(web=site(depends_on=["worker"]), worker=good(), report=cron)
    answer = shop.deploy(web=crashing(site()), jobs=good(), nightly=cron)
    assert [*shop.listed()] == ["web", "jobs", "nightly"]
    verdict, removed = shop.follow(answer), "was removed, and only returns with a rollback"
    assert verdict["leaving"] == {"shop_worker": removed, "shop_report": removed}
    assert verdict["command"] == "raftyard rollback -p shop"


@pytest.mark.parametrize(("environment", "stays"), [({"URL": "tcp://queue:5672"}, True), ({}, False)])
def test_the_file_decides_if_no_host_knows_the_ports(shop, environment, stays):
    shop.release(web=site(environment=environment), queue=good())
    shop.release(web=crashing(site()))
    assert ("queue" in shop.running()) == stays


@pytest.mark.parametrize("shop", [1, 3], indirect=True)
def test_a_port_moves_once_the_successor_listens(shop):
    shop.release(web=site())
    verdict = shop.release(app=site(start_s=15))
    serving = [names for _, names in shop.seen]
    assert (verdict["state"], verdict["problems"], shop.running()) == ("succeeded", [], {"app"})
    assert all(serving) and serving[:140] == [{"web"}] * 140
    assert ({"web", "app"}, {"app"}) in shop.seen


@pytest.mark.parametrize("run_s", [0, 0.1, 3])
def test_the_site_stays_up_if_the_successor_crashes(shop, run_s):
    shop.release(web=site())
    verdict = shop.release(app=crashing(site(), run_s))
    shop.seen = []
    shop.wait(20)
    assert (verdict["state"], verdict["leaving"]) == ("failed", {"shop_web": STILL_RUNS})
    assert all(serving == {"web"} for _, serving in shop.seen)
    assert (shop.release(app=site())["state"], shop.running(), shop.serving()) == ("succeeded", {"app"}, {"app"})


@pytest.mark.parametrize(
    "keys",
    [
        {"container_name": "kv"},
        {"ports": [{"target": 80, "published": 81, "mode": "host"}]},
        {"networks": {"default": {"aliases": ["kv"]}}},
    ],
)
def test_a_service_in_the_way_stops_first_and_returns_after_a_failure(shop, keys):
    shop.release(redis=good(**keys))
    verdict = shop.release(valkey=crashing(good(**keys), 0))
    assert verdict["leaving"] == {"shop_redis": "runs again, until a release without it has worked"}
    assert [(one["cause"], one["outcome"]) for one in verdict["services"]] == [
        ("displaced", "is stopped with release 2")
    ]
    shop.wait(20)
    assert shop.running() == {"redis"}
    assert (shop.release(valkey=good(**keys))["state"], shop.listed()) == ("succeeded", {"valkey": False})
    assert not any(running == {"redis", "valkey"} for running, _ in shop.seen)


def test_it_returns_if_another_service_fails(shop):
    shop.release(web=site(), redis=good(container_name="kv"))
    assert shop.release(web=crashing(site()), valkey=good(container_name="kv"))["state"] == "failed"
    assert shop.running() == {"web", "redis"}
    assert shop.follow(shop.ask(RollBackStack(stack="shop")))["state"] == "succeeded"
    assert shop.listed() == {"web": False, "redis": False}


def test_it_does_not_return_to_data_that_a_successor_has_opened(shop):
    shop.release(db=good(volumes=["data:/data"]))
    verdict = shop.release(database=crashing(good(volumes=["data:/data"])))
    shop.wait(30)
    assert verdict["leaving"] == {"shop_db": "stays stopped, because shop_database has opened its data"}
    assert not any("db" in running for running, _ in shop.seen[5:])
    with pytest.raises(StepFailed, match="shop_db was stopped for its successor"):
        shop.ask(StartService(service="shop_db"))


def test_it_returns_to_data_that_no_successor_has_opened(shop):
    shop.release(db=good(volumes=["data:/data"]))
    migration = crashing(good()) | {"restart": "no"}
    database = good(volumes=["data:/data"], depends_on={"migrate": {"condition": "service_completed_successfully"}})
    assert shop.release(database=database, migrate=migration)["state"] == "failed"
    assert shop.running() == {"db"}


@pytest.mark.parametrize("failure", ["no image", "no registry", "no command"])
def test_it_returns_to_its_data_if_the_successor_cannot_even_start(shop, failure):
    shop.release(db=good(volumes=["data:/data"]))
    shop.hosts[0].engine.images.registry.is_away = failure == "no registry"
    database = good("missing:1" if failure == "no image" else "db:2", volumes=["data:/data"])
    verdict = shop.release(database=crashing(database, 0) if failure == "no command" else database)
    assert verdict["leaving"] == {"shop_db": "runs again, until a release without it has worked"}
    shop.wait(20)
    assert (verdict["state"], shop.running()) == ("failed", {"db"})


def test_a_volume_that_it_has_always_shared_is_no_obstacle(shop):
    shop.release(web=site(), jobs=good(volumes=["data:/data"]), redis=good(volumes=["data:/data"]))
    shop.release(web=crashing(site()), jobs=good(volumes=["data:/data"]))
    assert all("redis" in running for running, _ in shop.seen)


@pytest.mark.parametrize(("share", "is_stopped"), [(0.6, True), (5, False)])
def test_it_only_makes_room_if_that_helps(shop, share, is_stopped):
    def sized(share):
        capacity = sum(node.capacity for node in shop.sim.inside.state().nodes())
        return {"image": "store", "x-raftyard": {"reservations": {"slots": int(capacity * share)}}}

    shop.release(redis=sized(0.6))
    shop.deploy(valkey=sized(share))
    shop.wait(15)
    assert shop.running() == ({"valkey"} if is_stopped else {"redis"})


def test_the_plan_says_when_each_service_stops(shop):
    shop.release(web=site(), db=good(volumes=["data:/data"]), worker=good())
    document = shop.document({"app": site(), "database": good(volumes=["data:/data"])})
    plan = shop.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
    assert {one["name"]: one["departure"] for one in plan["services"] if one["is_removed"]} == {
        "shop_web": "keeps running until the release has worked; its clients move once its successor is ready",
        "shop_db": "stops first, because shop_database needs its data in shop_data; it returns if the release fails, "
        "unless its data has been opened",
        "shop_worker": "is removed at once",
    }


def test_a_second_rename_leaves_the_port_with_the_release_that_has_worked(shop):
    shop.release(web=site())
    shop.release(app=crashing(site(), 3))
    assert shop.release(front=site(start_s=10))["state"] == "succeeded"
    assert all(serving == {"web"} for _, serving in shop.seen[:90])
    assert shop.listed() == {"front": False}


@pytest.mark.parametrize("shop", [3], indirect=True)
def test_the_next_leader_completes_the_departure(shop):
    shop.release(web=site(), redis=STORE)
    shop.deploy(app=site(start_s=20), valkey=STORE)
    shop.wait(2)
    shop.sim.crash("leader")
    shop.wait(5)
    shop.sim.calm()
    shop.wait(5)
    assert shop.listed() == {"web": True, "redis": True, "app": False, "valkey": False}
    shop.wait(40)
    assert (shop.running(), shop.serving()) == ({"app", "valkey"}, {"app"})


# -- while another service runs with settings that have been edited

WAITS_FOR_WEB = (
    "still runs, until shop_web has restarted with its edited settings (to remove it: raftyard restart shop_web)"
)


def rename_store(shop, **services):
    """Replace redis with valkey, after an edit of the settings that `web` mounts."""
    shop.release(**{"web": site(), "redis": STORE} | services)
    shop.findings = {"outdated": ["web"]}
    verdict = shop.release(**{"web": site(), "valkey": STORE} | services)
    shop.findings = {}
    return verdict


@pytest.mark.parametrize("shop", [1, 3], indirect=True)
@pytest.mark.parametrize("web", [site(), site(volumes=["data:/data"])], ids=["start-first", "in place"])
def test_it_stays_until_the_service_with_edited_settings_has_restarted(shop, web):
    verdict = rename_store(shop, web=web)
    assert (verdict["state"], verdict["leaving"]) == ("succeeded", {"shop_redis": WAITS_FOR_WEB})
    shop.sim.wait(60)
    [redis] = [one for one in shop.ask(DescribeStack(stack="shop"))["services"] if one["name"] == "shop_redis"]
    assert redis["running"] and redis["reason"].endswith("after a restart of shop_web")

    shop.follow(shop.ask(RestartService(service="shop_web")))
    assert shop.listed() == {"web": False, "valkey": False}


def test_it_outlasts_a_restart_that_fails(shop):
    rename_store(shop)
    [old] = shop.ids("web")
    shop.ask(RestartService(service="shop_web"))
    for _ in range(150):
        shop.wait(0.1)
        for replica in [one for one in shop.hosts[0].engine._replicas.values() if one.id in shop.ids("web")]:
            if replica.id != old:
                shop.hosts[0].engine._end(replica, 1)
    assert (shop.ids("web"), shop.listed()["redis"]) == ([old], True)

    shop.follow(shop.ask(RestartService(service="shop_web")))
    assert "redis" not in shop.listed()


@pytest.mark.parametrize(
    ("findings", "image", "stays"),
    [({}, "web:1", True), ({"outdated": []}, "web:1", False), ({"outdated": ["web"]}, "web:2", False)],
    ids=["sees no files", "restarted with Docker", "replaces it"],
)
def test_the_next_deployment_decides_anew_if_it_can(shop, findings, image, stays):
    rename_store(shop)
    shop.findings = findings
    assert shop.release(web=site(image), valkey=STORE)["state"] == "succeeded"
    assert ("redis" in shop.listed()) == stays


def test_a_failed_deployment_that_sees_no_files_does_not_end_the_wait(shop):
    rename_store(shop)
    assert shop.release(web=crashing(site()), valkey=STORE)["state"] == "failed"
    assert shop.release(web=site(), valkey=STORE)["leaving"] == {"shop_redis": WAITS_FOR_WEB}


def test_a_stop_lets_it_go_too(shop):
    rename_store(shop)
    shop.ask(StopService(service="shop_web"))
    shop.wait(10)
    assert shop.running() == {"valkey"}


def test_a_rollback_makes_it_a_member_again(shop):
    rename_store(shop)
    redis = shop.ids("redis")
    assert shop.follow(shop.ask(RollBackStack(stack="shop", confirm=True)))["state"] == "succeeded"
    assert (shop.listed(), shop.ids("redis")) == ({"web": False, "redis": False}, redis)


def test_its_visitors_move_meanwhile_and_its_successor_is_not_kept_on_trial(shop):
    shop.release(proxy=good(), web=site())
    shop.findings = {"outdated": ["proxy"]}
    shop.release(proxy=good(), app=site())
    shop.wait(10)
    assert (shop.running(), shop.serving()) == ({"proxy", "web", "app"}, {"app"})
    state = shop.sim.inside.state()
    leaver, heir = map(state.service_table().known, ("shop_web", "shop_app"))
    assert not state.is_heir_on_trial(leaver, heir, 10**9)


def test_a_worker_does_not_wait_for_a_restart(shop):
    shop.release(web=site(), worker=good())
    shop.findings = {"outdated": ["web"]}
    shop.release(web=site())
    assert shop.running() == {"web"}


def test_it_does_not_make_room_while_it_may_be_used(shop):
    slots = int(0.6 * sum(node.capacity for node in shop.sim.inside.state().nodes()))
    store = {"image": "store", "x-raftyard": {"reservations": {"slots": slots}}}
    shop.release(web=site(), redis=store)
    shop.findings = {"outdated": ["web"]}
    shop.deploy(web=site(), valkey=store)
    shop.wait(15)
    assert shop.running() == {"web", "redis"}


def test_a_deployment_is_refused_if_it_would_have_to_stop_while_it_may_be_used(shop):
    store = good(volumes=["data:/data"])
    shop.release(web=site(), redis=store)
    shop.findings = {"outdated": ["web"]}
    with pytest.raises(StepFailed, match="shop_redis would have to stop .* the settings of shop_web were edited"):
        shop.deploy(web=site(), valkey=store)
    assert shop.listed() == {"web": False, "redis": False}
    assert shop.release(web=site("web:2"), valkey=store)["state"] == "succeeded"


def test_the_plan_names_the_restart(shop):
    shop.release(web=site(), redis=STORE)
    shop.findings = {"outdated": ["web"]}
    document = shop.document({"web": site()})
    plan = shop.ask(DescribePlan(body={"stack": {"name": "shop", "document": document}}))
    assert [one["departure"] for one in plan["services"] if one["is_removed"]] == [
        "keeps running until the release has worked, and shop_web has restarted with its edited settings"
    ]
