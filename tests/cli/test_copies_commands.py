"""What users see of a stack with copies, through the command line and REST, on simulated hosts."""

import json
import re
import shlex
from contextlib import contextmanager
from pathlib import Path
from urllib.request import urlopen

import pytest
from msgspec.structs import replace
from served_simulation import serve_simulation

from raftyard.actors.errors import InvalidRequest, RaftyardError
from raftyard.actors.problems import copies as copy_problems
from raftyard.actors.problems.services import wording
from raftyard.actors.projects import loader
from raftyard.actors.runtimes.simulated.images import DECLARES_VOLUME
from raftyard.actors.scenarios import Simulation
from raftyard.actors.scenarios.format import ClusterShape

pytestmark = pytest.mark.slow


class Shop:
    """A project in the current directory. The server of node_0 answers, so that host must not be lost."""

    def __init__(self, served):
        self.served, self.sim, self.client = served, served.sim, served.client

    def write(self, copies=2, **more):
        services = {"db": {"image": "db", "volumes": ["data:/data"]}, "web": {"image": "web", "volumes": ["files:/f"]}}
        document = {"name": "shop", "services": services | more, "volumes": {"data": None, "files": None, "pg": None}}
        Path("compose.yaml").write_text(json.dumps(document | {"x-raftyard": {"copies": copies}}))

    def run(self, command, code=0):
        result = self.served.run(*shlex.split(command))
        assert result.exit_code == code, result.output
        return result.output

    def start_on(self, node, **more):
        self.write(db={"image": "db", "volumes": ["data:/data"], "deploy": only_on(node)}, **more)
        self.run("up")
        self.write(**more)
        self.run("up")
        self.sim.wait(3)

    def problems(self):
        return {problem["kind"]: problem for problem in self.client.ask("GET", "health")["problems"]}

    def wait_for(self, kind, limit_s=70):
        for _ in range(limit_s // 2):
            if found := self.problems().get(kind):
                return f"{found['sentence']} {found['reason']}"
            self.sim.wait(2)
        raise AssertionError(self.problems())

    def list_alarms(self, seconds):
        alarms = set()
        for _ in range(seconds * 4):
            alarms |= {one["sentence"] for one in self.problems().values() if one["severity"] != "notice"}
            self.sim.wait(0.25)
        return alarms

    def copies(self):
        return self.client.ask("GET", "volumes/shop_data")["pool"]["copies"]

    def fill_disks(self, *nodes, refusal="the disk is full"):
        for node in nodes or self.sim.names():
            self.sim.hosts.find_host(node).engine.pools.refusal = refusal


def only_on(node):
    return {"placement": {"constraints": [f"node.name == {node}"]}}


@contextmanager
def shop_on(hosts):
    with Simulation(cluster=ClusterShape(hosts=hosts), seed=1, always=()) as sim, serve_simulation(sim) as served:
        yield Shop(served)


@pytest.fixture(autouse=True)
def project(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(loader, "reference_loader", lambda: None)
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-engine")


@pytest.fixture
def shop():
    with shop_on(3) as shop:
        yield shop


def test_a_takeover_is_planned_announced_and_reported_until_the_later_writes_are_removed(shop, monkeypatch):
    shop.start_on("node_2")
    [copy] = shop.copies()
    assert re.search(rf"shop_data .*{copy['node']} +copy, ready for failover +\d+ seconds?", shop.run("volume list"))
    assert "continues with a copy" in shop.run("plan loss node_2")
    machines = shop.client.ask("GET", "machines")["results"]
    assert [machine["loss"]["interrupts"] for machine in machines] == [[], [], ["shop_db", "shop_web"]]

    with shop.sim.lose("node_2"):
        assert copy["node"] in shop.wait_for("takeover-pending")
        told = shop.wait_for("taken-over")
    shop.sim.wait(15)

    assert re.search(r"its data as of \d\d:\d\d:\d\d UTC; later writes are only on .*node_2.*, in shop_data", told)
    assert not {"service", "nodes"} & shop.problems()["taken-over"].keys(), "it is notified beside their problems"
    with monkeypatch.context() as patch:
        patch.setattr(copy_problems, "MAX_TAKEOVER_S", 10)
        assert not shop.problems()
    for name in re.findall(r"shop_\w+\.replaced-\d+", told):
        shop.run(f"volume remove {name} --accept-loss")
    assert "later writes" not in shop.wait_for("taken-over")
    monkeypatch.setattr(copy_problems, "MIN_TAKEOVER_S", 10)
    assert not shop.problems()


def test_the_removal_of_a_replaced_host_names_what_is_given_up_and_what_stays_there(shop):
    shop.start_on("node_2")
    shop.sim.lose("node_2")
    [command] = re.findall("`raftyard (host .*)`", shop.wait_for("taken-over"))

    output = shop.run(command)

    assert "The writes to shop_data and shop_files that the failover has left" in output
    assert "keeps a pool with the data of shop" in output
    shop.sim.wait(3)
    assert [copy["exists"] for copy in shop.copies()] == [True]


@pytest.mark.release("long-tests")
def test_up_succeeds_after_a_takeover_has_undone_the_migration_of_its_release(shop):
    def release(number):
        web = {"image": f"web:{number}", "volumes": ["files:/f"], "deploy": {"update_config": {"monitor": "1s"}}}
        waits = {"depends_on": {"migrate": {"condition": "service_completed_successfully"}}}
        return {"migrate": {"image": f"migrate:{number}", "volumes": ["files:/f"]}, "web": web | waits}

    shop.start_on("node_2", **release(1))
    [copy] = shop.copies()
    shop.fill_disks(copy["node"])
    shop.write(**release(2))
    shop.run("up")

    shop.sim.lose("node_2")

    assert "shop_migrate had to run again" in shop.wait_for("taken-over")
    shop.run("up")
    assert [*shop.sim.hosts.find_host(copy["node"]).engine.completed.values()] == [1]


def test_adding_the_line_a_drain_and_removing_the_line_are_announced_and_raise_no_alarm(shop):
    shop.write(copies=1)
    shop.run("up")
    shop.write()
    assert "shop_db stops while the data of shop_data is moved" in shop.run("plan up")

    assert "would interrupt shop_db (volume with copies)" in shop.run("up --no-wait")
    assert not shop.list_alarms(10)
    [source] = shop.client.ask("GET", "volumes/shop_data")["copies"][0]["nodes"]
    shop.run(f"node drain {source} --move-volumes")
    assert not shop.list_alarms(8)
    assert [copy["node"] for copy in shop.copies()] == [source]

    assert "this rollback keeps the copies" in shop.run("stack rollback shop", 1)
    shop.write(copies=1)
    assert "The copies of shop_data are deleted" in shop.run("up")
    assert "pool" not in shop.client.ask("GET", "volumes/shop_data")


@pytest.mark.parametrize("is_new", [True, False])
def test_up_fails_with_the_reason_until_the_volumes_are_in_their_pool(is_new):
    with shop_on(1) as shop:
        if not is_new:
            shop.write(copies=1)
            shop.run("up")
        shop.write()
        shop.fill_disks()

        assert "the disk is full" in shop.run("up", 1)
        assert [one["severity"] for one in shop.problems().values()] == ["error" if is_new else "warning"]
        shop.fill_disks(refusal="")

        assert "should be on 2 hosts, but only 1 host" in shop.run("up")
        assert shop.copies() == []


def test_a_copy_that_falls_behind_is_reported_with_the_reason_but_a_restart_is_not(shop):
    shop.start_on("node_0")
    [copy] = shop.copies()
    shop.sim.break_part(copy["node"], "server", for_=4)
    assert not [alarm for alarm in shop.list_alarms(8) if "shop" in alarm]
    shop.fill_disks(copy["node"])

    assert "the disk is full" in shop.wait_for("copy-behind")
    assert "the disk is full" in shop.run("volume inspect shop_data")
    assert "lagging copy, ready for failover" in shop.run("volume list")
    metrics = urlopen(f"{shop.served.url}/metrics").read().decode()
    assert float(re.search(r"raftyard_copy_age_seconds\{.*\} (.*)", metrics)[1]) > 30

    shop.fill_disks(refusal="")
    shop.sim.wait(12)
    assert not shop.problems()

    pools = shop.sim.hosts.find_host("node_0").engine.pools
    pools.open = lambda name, open_pool=pools.open: replace(open_pool(name), shortage="only 10 MiB are free")
    assert "Only 10 MiB are free" in shop.wait_for("pool-full")


def test_without_an_automatic_takeover_the_status_says_why_and_its_advice_works(shop):
    shop.start_on("node_2", web={"image": DECLARES_VOLUME, "volumes": ["files:/f"]})
    [copy] = shop.copies()
    assert "shop_web has data that is not copied" in shop.wait_for("not-copied")
    assert "shop_web.1:anonymous" in shop.wait_for("no-takeover")
    assert "continues with a copy" not in shop.run("plan loss node_2", 1)

    shop.sim.lose("node_2")
    [command] = re.findall("`raftyard (.*)`", shop.wait_for("takeover-blocked"))
    assert "--accept-loss" in shop.run(f"node remove {copy['node']}", 1)
    assert "--accept-loss" in shop.run(command.removesuffix(" --accept-loss"), 1)
    shop.run(command)

    shop.sim.eventually("served('shop_db')", within=35)
    shop.wait_for("taken-over")


def test_a_source_without_its_pool_is_an_outage_and_offers_the_copy(shop, monkeypatch):
    shop.start_on("node_2")
    engine = shop.sim.hosts.find_host("node_2").engine
    with shop.sim.lose("node_2"):
        engine.pools.all.clear()
        engine.volumes.named.clear()

    assert "raftyard volume use shop_data" in shop.wait_for("pool-closed")
    shop.sim.wait(3)
    assert [*shop.problems()] == ["pool-closed"], "replicas may wait for a pool for a moment"
    monkeypatch.setattr(wording, "POOL_WAIT_S", 1)
    assert shop.problems()["cannot-start"]["stops"] == "service"


def test_the_rollback_of_a_service_keeps_the_copies_of_its_stack():
    with shop_on(1) as shop:
        shop.write(copies=1, db={"image": "db:old", "volumes": ["data:/data"]})
        shop.run("up")
        shop.write()
        shop.run("up")

        for option in ("", "--to-version 1"):
            shop.run(f"service rollback shop_db {option}")
            spec = shop.client.service("shop_db")["spec"]
            assert (spec["image"], spec.get("copies")) == ("db:old", 2)


def test_two_hosts_have_copies_which_only_go_with_their_volumes():
    with shop_on(2) as shop:
        shop.start_on("node_0")
        assert shop.problems()["no-takeover"]["severity"] == "notice"
        assert "with fewer `copies`" in shop.run("volume remove shop_data --node node_1", 1)
        assert "also deletes it from the copy on node_1" in shop.run("volume remove shop_data", 1)

        shop.run("down -v --yes")
        shop.sim.wait(5)

        assert not shop.problems() and not any(host.engine.pools.all for host in shop.sim.hosts.hosts)


def test_copies_are_only_for_whole_stacks_of_cluster_0_without_their_standbys(shop):
    shop.write(pg={"image": "postgres", "volumes": ["pg:/var/lib/postgresql/data"], "x-raftyard": {"standbys": 2}})
    assert "Copies do not include shop_pg" in shop.run("up --no-wait")

    for method, name in (("PUT", "single"), ("PATCH", "shop_db")):
        with pytest.raises(RaftyardError, match="applies to a whole stack"):
            shop.client.ask(method, f"services/{name}", {"image": "db", "copies": 3})
    other = json.loads(Path("compose.yaml").read_text()) | {"volumes": {"data": {"name": "shop_data"}}, "name": "other"}
    with pytest.raises(RaftyardError, match="already copied with the stack shop"):
        shop.client.ask("PUT", "stacks/other", other)
    shop.run("cluster create second")
    with pytest.raises(InvalidRequest, match="only cluster 0"):
        shop.client.ask_server("PUT", "clusters/second/stacks/other", other)
