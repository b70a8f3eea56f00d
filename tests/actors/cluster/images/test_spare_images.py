"""Images are kept on two hosts, and `plan loss` says so while one that no registry has is not."""

from collections.abc import Iterator
from typing import Any

import pytest
from cluster_hosts import ClusterHosts, identity

from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.images import inventory, keeper
from raftyard.actors.requests import (
    ChangeService,
    ChangeSettings,
    DescribeJoining,
    DescribeMachines,
    DescribePlan,
    RemoveService,
    RunService,
    UpdateNodeRequest,
)
from raftyard.actors.runtimes.interface import EngineRefused, FullDisk
from raftyard.actors.runtimes.simulated.images import SimulatedImages
from raftyard.actors.runtimes.simulated.runtime import EngineFaults
from raftyard.actors.state.tables.services import EARLIER_KEPT

pytestmark = pytest.mark.release("long-tests")

NAME, FIRST, SECOND = "missing", "sha256:1", "sha256:2"


class Hosts(ClusterHosts):
    """The hostname of each host is its name."""

    step_s = 0.01

    def __init__(self, count: int = 3) -> None:
        super().__init__(count, has_engines=True, hostnames={name: name for name in "abcde"})
        self.until(lambda: len(self.voters("a")) >= min(count, 3))
        self.ask("a", ChangeSettings(body={"replace_after_s": 1}))

    def images(self, host: str) -> SimulatedImages:
        return self.hosts[host].engine.images

    def deploy(self, builder: str, image: str = FIRST, **spec: Any) -> None:
        """Build the image, and run the only replica on that host. Afterwards, the replica may run anywhere."""
        self.images(builder).build(NAME, image)
        for constraints in ([f"node.hostname=={builder}"], []):
            body = {"image": NAME, "placement": {"constraints": constraints}, "update": {"monitor_s": 0}} | spec
            self.ask("a", ChangeService(service="web", body=body))
            self.until(lambda: self.running(image) == builder, 30)

    def running(self, image: str = FIRST) -> str:
        """The living hosts with a running replica of the image."""
        return "".join(
            name
            for name, host in self.hosts.items()
            for one in host.engine._replicas.values()
            if host.system is not None and one.state == "running" and one.wanted.image == image
        )

    def holders(self, image: str = FIRST) -> str:
        """The living hosts that have the image."""
        return "".join(name for name, host in self.hosts.items() if host.system and image in self.images(name).present)

    def node_of(self, host: str) -> str:
        nodes = self.node("a", "node_0").state.nodes()
        return next(node.name for node in nodes if (node.host_id or identity("a")) == identity(host))

    def plan_loss(self, *hosts: str) -> Any:
        (service,) = self.ask("a", DescribePlan(body={"loss": [self.node_of(host) for host in hosts]}))["services"]
        return service

    def count_unsafe_nodes(self) -> int:
        return len(self.ask("a", DescribePlan(body={"loss": "each"}))["losses"])

    def list_stopping(self) -> list[str]:
        """The services of which the dashboard says that the loss of a machine would stop them."""
        return [name for one in self.ask("a", DescribeMachines())["results"] for name in one["loss"]["stops"]]

    def refuse_copies(self, host: str) -> None:
        def receive(*_: Any) -> None:
            raise EngineRefused("no space left on device")

        self.images(host).receive = receive


@pytest.fixture(autouse=True)
def quick_cleanup(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(keeper, "UNUSED_S", 10.0)
    monkeypatch.setattr(cleanup, "PRUNE_S", 5.0)
    monkeypatch.setattr(inventory, "CHECK_S", 5.0)


@pytest.fixture
def hosts() -> Iterator[Hosts]:
    with Hosts() as made:
        yield made


def test_a_scheduled_job_keeps_its_image_between_runs_until_it_is_removed() -> None:
    with Hosts(1) as hosts:
        job = {"image": "report:1", "mode": "cron", "schedule": "0 3 1 7 *", "simulate": {"run_s": 1}}
        hosts.ask("a", ChangeService(service="report", body=job))
        hosts.ask("a", RunService(service="report"))
        hosts.until(lambda: hosts.images("a").present, 30)
        hosts.run(40)
        assert hosts.images("a").present and not hosts.running(*hosts.images("a").present)
        hosts.ask("a", RemoveService(service="report"))
        hosts.until(lambda: not hosts.images("a").present, 40)


@pytest.mark.parametrize("builder", ["a", "c"])
def test_the_service_survives_the_host_that_has_built_its_image(hosts: Hosts, builder: str) -> None:
    hosts.deploy(builder)
    hosts.run(30)
    assert len(hosts.holders()) == 2, "one copy is made, and the cleanup leaves it"
    plan = hosts.plan_loss(builder)
    assert (plan["moves"], plan["waits"], hosts.count_unsafe_nodes()) == (1, 0, 0)
    assert hosts.plan_loss(*hosts.holders())["waits"] == 1
    hosts.kill(builder)
    hosts.until(lambda: hosts.running() and len(hosts.holders()) == 2, 30)


@pytest.mark.parametrize("lost", "abc")
def test_every_service_survives_any_host_without_its_registry(hosts: Hosts, lost: str) -> None:
    names = ("web", "worker", "api")
    for name in names:
        hosts.ask("a", ChangeService(service=name, body={"image": name}))
    images = [hosts.images("a").registry.newest(name) for name in names]
    hosts.until(lambda: all(map(hosts.running, images)))
    for host in "abc":
        hosts.images(host).registry.is_away = True
    hosts.run(20)
    assert [len(hosts.holders(image)) for image in images] == [2, 2, 2]
    hosts.kill(lost)
    hosts.until(lambda: all(map(hosts.running, images)), 30)


@pytest.mark.parametrize(
    "spec", [{"volumes": [{"source": "data", "target": "/data"}]}, {"placement": {"constraints": ["node.hostname==b"]}}]
)
def test_the_image_of_a_service_that_cannot_move_is_only_pulled_where_it_runs(hosts: Hosts, spec: Any) -> None:
    hosts.ask("a", ChangeService(service="web", body={"image": "web"} | spec))
    hosts.run(10)
    assert len(hosts.holders(hosts.images("a").registry.newest("web"))) == 1


def test_a_spare_image_waits_for_its_release_and_avoids_a_nearly_full_disk(hosts: Hosts) -> None:
    disk = FullDisk(path="/var/lib/docker", free_mib=900, total_mib=80_000)
    hosts.system("b").peek("engine/container")._volumes.storage.full_disks = (disk,)
    first, second = map(hosts.images("a").registry.newest, ("web", "web:2"))
    hosts.ask("a", ChangeService(service="web", body={"image": "web"}))
    hosts.until(lambda: hosts.holders(first) == "ac")
    hosts.ask("a", ChangeService(service="web", body={"image": "web:2", "update": {"monitor_s": 10}}))
    hosts.run(8)
    assert hosts.holders(second) == "a"
    hosts.until(lambda: hosts.holders(second) == "ac")


def test_the_plan_says_that_the_replica_would_wait_until_a_copy_succeeds(hosts: Hosts) -> None:
    hosts.refuse_copies("a")
    hosts.refuse_copies("b")
    hosts.deploy("c")
    hosts.run(20)
    plan = hosts.plan_loss("c")
    assert (plan["moves"], plan["waits"], hosts.count_unsafe_nodes()) == (0, 1, 1)
    assert plan["reason"].startswith("no other host can supply its image missing;")
    assert hosts.list_stopping() == ["web"]
    del hosts.images("b").receive
    hosts.until(lambda: hosts.holders() == "bc", 40)
    hosts.run(2)
    assert (hosts.plan_loss("c")["waits"], hosts.count_unsafe_nodes(), hosts.list_stopping()) == (0, 0, [])


def test_another_copy_is_made_when_its_host_is_lost_or_drained() -> None:
    with Hosts(5) as hosts:
        hosts.ask("a", UpdateNodeRequest(node=hosts.node_of("a"), body={"availability": "drain"}))
        hosts.deploy("e")
        hosts.until(lambda: hosts.holders() == "be")
        hosts.kill("b")
        hosts.until(lambda: hosts.holders() == "ce", 20)
        hosts.ask("a", UpdateNodeRequest(node=hosts.node_of("c"), body={"availability": "drain"}))
        hosts.until(lambda: hosts.holders() == "cde")


def test_a_copy_on_a_host_whose_engine_has_stopped_does_not_count(hosts: Hosts) -> None:
    hosts.deploy("c")
    hosts.until(lambda: hosts.holders() == "ac")
    hosts.hosts["a"].engine.faults = EngineFaults(is_away=True)
    hosts.until(lambda: "b" in hosts.holders(), 30)


def test_a_copy_on_a_worker_does_not_count() -> None:
    with Hosts(1) as hosts:
        hosts.hosts["a"].table.new_secret = lambda: "for workers"
        hosts.ask("a", DescribeJoining(replace=True, for_workers=True))
        hosts.join("b", secret="for workers")
        hosts.deploy("a")
        hosts.run(10)
        assert (hosts.holders(), hosts.plan_loss("a")["waits"]) == ("a", 1)
        hosts.ask("a", UpdateNodeRequest(node=hosts.node_of("a"), body={"availability": "drain"}))
        hosts.until(lambda: hosts.running() == "b", 30)
        hosts.ask("a", UpdateNodeRequest(node=hosts.node_of("a"), body={"availability": "active"}))
        hosts.run(5)
        assert hosts.plan_loss("b")["waits"] == 0, "the other host has kept the image"


def test_a_host_that_joins_a_single_one_gets_a_copy() -> None:
    with Hosts(1) as hosts:
        hosts.deploy("a")
        hosts.join("b")
        hosts.until(lambda: hosts.holders() == "ab", 20)


def test_a_copy_that_a_user_has_pruned_is_made_again(hosts: Hosts) -> None:
    hosts.deploy("c")
    hosts.run(20)
    hosts.images("a").present.pop(FIRST)
    hosts.until(lambda: hosts.holders() == "ac", 20)


def test_copies_follow_updates_and_are_removed_once_no_service_needs_them(hosts: Hosts) -> None:
    hosts.deploy("c")
    hosts.until(lambda: hosts.holders() == "ac")
    hosts.deploy("c", SECOND)
    hosts.run(40)
    assert (hosts.holders(FIRST), hosts.holders(SECOND)) == ("ac", "ac"), "a rollback needs the first image"
    for number in range(EARLIER_KEPT + 1):
        hosts.ask("a", ChangeService(service="web", body={"image": "web", "env": {"NUMBER": str(number)}}))
    hosts.run(60)
    assert (hosts.holders(FIRST), hosts.holders(SECOND)) == ("ac", "ac"), "the last two versions that worked stay"
    for image, forgotten in (("web:2", FIRST), ("web:3", SECOND)):
        hosts.ask("a", ChangeService(service="web", body={"image": image}))
        hosts.run(60)
        assert not hosts.holders(forgotten)


def test_a_service_without_replicas_keeps_two_copies_under_the_next_leader(hosts: Hosts) -> None:
    hosts.deploy("a")
    hosts.ask("a", ChangeService(service="web", body={"replicas": 0}, is_patch=True))
    hosts.run(30)
    assert hosts.holders() == "ab"
    hosts.kill("a")
    hosts.run(40)
    assert hosts.holders() == "bc"


def test_the_last_copy_stays_while_no_other_host_can_take_one(hosts: Hosts) -> None:
    hosts.refuse_copies("a")
    hosts.refuse_copies("b")
    hosts.deploy("c")
    hosts.ask("a", ChangeService(service="web", body={"replicas": 0}, is_patch=True))
    hosts.ask("a", UpdateNodeRequest(node=hosts.node_of("c"), body={"availability": "drain"}))
    hosts.run(40)
    assert hosts.holders() == "c"


def test_a_built_image_with_a_digest_is_kept_too_even_under_the_next_leader(hosts: Hosts) -> None:
    """Podman and Docker's containerd image store give every image a digest."""
    image = f"{NAME}@{FIRST}"
    hosts.refuse_copies("b")
    hosts.refuse_copies("c")
    hosts.deploy("a", image)
    hosts.run(2)
    assert hosts.plan_loss("a")["waits"] == 1
    del hosts.images("b").receive, hosts.images("c").receive
    hosts.until(lambda: len(hosts.holders(image)) > 1, 30)
    hosts.ask("a", ChangeService(service="web", body={"replicas": 0}, is_patch=True))
    hosts.run(5)
    hosts.kill("a")
    hosts.run(40)
    assert hosts.holders(image) == "bc"


def test_a_host_with_a_spare_copy_rests(hosts: Hosts) -> None:
    hosts.deploy("c")
    hosts.run(20)
    assert hosts.holders() == "ac"
    assert hosts.system("a").peek("engine/container")._is_at_rest()
