"""Builds come from the host that has made them, and stay for as long as a rollback can reach them."""

from collections.abc import Iterator
from random import Random
from types import SimpleNamespace
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.errors import Conflict
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.images import keeper
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribeReleases,
    DescribeService,
    RemoveStack,
    RestartService,
    RollBackService,
    RollBackStack,
    RunService,
)
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.state.tables.services import EARLIER_KEPT
from raftyard.projects.images.running import replace_undone_build

pytestmark = pytest.mark.slow

WEB = "shop_web"


class Shop(EngineYard):
    """Images are built on `engine`. With `is_apart`, the only node has another engine, which is `runner`."""

    def __init__(self, *, is_apart: bool = False) -> None:
        other = SimulatedEngine(Random(2), EngineFaults())
        super().__init__(nodes=1, node_engines={"0/node_0": other} if is_apart else {})
        self.runner = other if is_apart else self.engine
        self.run(2)

    def deploy(self, mark: int, image: str = "shop-web", **more: Any) -> None:
        service = {"image": image, "x-raftyard": {"force_update": mark} | more}
        self.ask(ChangeStack(stack="shop", body={"services": {"web": service}}))

    def release(self, number: int, image: str = "shop-web", *, has_mark: bool = True) -> int:
        """Build and deploy an image, and return the version of the service."""
        self.engine.images.build(image, f"sha256:{number}", mark=number)
        self.deploy(number if has_mark else 0, image)
        self.until_it_runs(f"sha256:{number}")
        return self.version()

    def version(self) -> int:
        return self.ask(DescribeService(service=WEB))["version"]

    def until_it_runs(self, image: str) -> None:
        replicas = self.runner._replicas
        self.until(lambda: [one.wanted.image for one in replicas.values() if one.state == "running"] == [image], 60)
        self.run(10)

    def builds(self) -> list[int]:
        """Those that are left after a cleanup."""
        self.run(30)
        return sorted(int(id.removeprefix("sha256:")) for id in self.runner.images.present if id.startswith("sha256:"))


@pytest.fixture(autouse=True)
def quick_cleanup(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(keeper, "UNUSED_S", 10.0)
    monkeypatch.setattr(cleanup, "PRUNE_S", 5.0)


@pytest.fixture
def shop() -> Iterator[Shop]:
    with Shop() as made:
        yield made


@pytest.fixture
def apart() -> Iterator[Shop]:
    with Shop(is_apart=True) as made:
        yield made


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("has_mark", [True, False], ids=["built by a deployment", "built by the user"])
def test_every_version_returns_with_its_own_build(shop: Shop, has_mark: bool) -> None:
    versions = {number: shop.release(number, has_mark=has_mark) for number in (1, 2, 3, 4)}
    assert shop.builds() == [1, 2, 3, 4]
    for number in (3, 1, 4, 2):
        shop.ask(RollBackService(service=WEB, to_version=versions[number]))
        shop.until_it_runs(f"sha256:{number}")


def test_a_build_is_removed_once_its_version_is_forgotten(shop: Shop) -> None:
    for number in range(1, EARLIER_KEPT + 4):
        shop.release(number)
    assert shop.builds() == list(range(3, EARLIER_KEPT + 4))


def test_the_previous_deployment_of_a_stack_keeps_its_build_beyond_the_versions_of_the_service(shop: Shop) -> None:
    shop.release(1)
    shop.release(2)
    for _ in range(EARLIER_KEPT + 1):
        shop.ask(RestartService(service=WEB))
    assert shop.builds() == [1, 2]
    shop.ask(RollBackStack(stack="shop"))
    shop.until_it_runs("sha256:1")


def test_a_rollback_whose_build_is_gone_changes_nothing(shop: Shop) -> None:
    shop.release(1)
    version = shop.release(2)
    del shop.engine.images.present["sha256:1"]
    for request in (RollBackStack(stack="shop"), RollBackService(service=WEB)):
        with pytest.raises(Conflict, match="no host has the earlier image of shop_web"):
            shop.ask(request)
    assert shop.version() == version


@pytest.mark.parametrize("request_", [RollBackStack(stack="shop"), RollBackService(service=WEB)])
def test_a_rollback_whose_image_turns_out_to_be_gone_stops_no_replica(apart: Shop, request_: Any) -> None:
    apart.release(1)
    apart.release(2)
    running = [replica.id for replica in apart.runner.seen()]
    for engine in (apart.engine, apart.runner):
        engine.images.present.pop("sha256:1", None)
    apart.ask(request_)
    apart.run(60)
    assert [replica.id for replica in apart.runner.seen() if replica.state == "running"] == running


@pytest.mark.parametrize("request_", [RollBackStack(stack="shop"), RollBackService(service=WEB)])
@pytest.mark.parametrize("more", [{}, {"volumes": ["/data"]}, {"deploy": {"mode": "global"}}])
def test_an_image_that_its_registry_cannot_supply_stops_no_replica(shop: Shop, request_: Any, more: Any) -> None:
    for tag in "12":
        shop.ask(ChangeStack(stack="shop", body={"services": {"web": {"image": f"app:{tag}"} | more}}))
        shop.run(10)
    images, running = shop.engine.images, [one.id for one in shop.engine.seen() if one.state == "running"]
    del images.present[images.names.pop("app:1")]
    images.registry.is_away = True
    shop.ask(request_)
    shop.run(60)
    assert [one.id for one in shop.engine.seen() if one.state == "running"] == running != []
    images.registry.is_away = False
    shop.ask(request_)
    shop.until_it_runs(images.registry.newest("app:1"))


@pytest.mark.parametrize("is_upload", [False, True])
def test_a_deployment_without_a_build_skips_the_one_that_was_rolled_back(shop: Shop, is_upload: bool) -> None:
    def describe(number: int) -> dict[str, Any]:
        image, mark = (f"sha256:{number}", 0) if is_upload else ("shop-web", number)
        return {"image": image, "x-raftyard": {"force_update": mark}}

    for number in (1, 2):
        shop.release(number, describe(number)["image"], has_mark=not is_upload)
    client: Any = SimpleNamespace(ask=lambda *_: shop.ask(DescribeReleases(stack="shop")))
    for request in (RollBackStack(stack="shop"), RemoveStack(stack="shop")):
        shop.ask(request)
        shop.run(10)
        services = {"web": describe(2)}
        assert replace_undone_build(client, "shop", services)
        assert not replace_undone_build(client, "shop", {"web": describe(3)})
        shop.ask(ChangeStack(stack="shop", body={"services": services}))
        shop.run(10)
        shop.until_it_runs("sha256:1")


def test_a_service_without_replicas_keeps_its_previous_build(shop: Shop) -> None:
    shop.release(1)
    shop.release(2)
    shop.ask(ChangeService(service=WEB, body={"replicas": 0}, is_patch=True))
    assert shop.builds() == [1, 2]


def test_a_build_that_has_not_been_deployed_yet_outlasts_a_cleanup(shop: Shop) -> None:
    shop.release(1, has_mark=False)
    shop.engine.images.build("shop-web", "sha256:2")
    assert shop.builds() == [1, 2]
    shop.deploy(0)
    shop.until_it_runs("sha256:2")


def test_a_scheduled_job_returns_to_the_build_of_an_earlier_version(shop: Shop) -> None:
    for number in (1, 2):
        shop.engine.images.build("report", f"sha256:{number}")
        job = {"image": "report", "mode": "cron", "schedule": "0 3 1 7 *", "overlap": "replace", "force_update": number}
        shop.ask(ChangeService(service="report", body=job))
        shop.ask(RunService(service="report"))
        shop.until_it_runs(f"sha256:{number}")
    shop.ask(RollBackService(service="report", to_version=1))
    shop.ask(RunService(service="report"))
    shop.until_it_runs("sha256:1")


def test_an_earlier_image_of_a_registry_is_pulled_again_by_its_digest(shop: Shop) -> None:
    images = []
    for number in (1, 2, 3):
        images.append(shop.engine.images.registry.publish("app"))
        shop.ask(ChangeService(service="app", body={"image": "app", "env": {"NUMBER": str(number)}}, pull=True))
        shop.until_it_runs(images[-1])
    shop.run(30)
    assert images[0] not in shop.engine.images.present
    shop.ask(RollBackService(service="app", to_version=1))
    shop.until_it_runs(images[0])


@pytest.mark.parametrize("name", ["shop-web", "nginx"])
def test_another_host_gets_the_build_although_the_registry_has_its_name(apart: Shop, name: str) -> None:
    apart.release(1, name)
    assert list(apart.runner.images.present) == ["sha256:1"]


def test_an_older_build_on_the_host_of_the_replica_is_not_taken_for_the_new_one(apart: Shop) -> None:
    apart.runner.images.build("shop-web", "sha256:1", mark=1)
    apart.release(2)


def test_a_forced_update_still_gets_its_image_from_the_registry(apart: Shop) -> None:
    apart.engine.images.build("nginx", "sha256:1", mark=1)
    apart.deploy(1_800_000_000_000, "nginx")
    apart.until_it_runs(apart.runner.images.registry.newest("nginx"))


def deploy_report(shop: Shop, number: int, *, has_mark: bool = True, **more: Any) -> None:
    """Build and deploy a cron job as `up` does. Without a mark, it has the image of another service's `build`."""
    shop.engine.images.build("shop-web", f"sha256:{number}", mark=number)
    ours = {"mode": "cron", "schedule": "0 3 1 6 *", "force_update": number if has_mark else 0}
    services = {"report": {"image": "shop-web", "x-raftyard": ours} | more}
    findings = {"builds": {"shop-web": f"sha256:{number}"}}
    shop.ask(ChangeStack(stack="shop", body={"services": services, "x-client-findings": findings}))
    shop.run(5)


def list_released_images(shop: Shop) -> list[str]:
    return [release["images"]["shop_report"] for release in shop.ask(DescribeReleases(stack="shop"))["results"]]


def test_a_cron_job_runs_the_deployed_build_although_its_tag_has_moved(shop: Shop) -> None:
    deploy_report(shop, 1)
    assert shop.builds() == [1]
    shop.engine.images.build("shop-web", "sha256:2", mark=2)
    shop.ask(RunService(service="shop_report"))
    shop.until_it_runs("sha256:1")


@pytest.mark.parametrize("has_mark", [True, False])
@pytest.mark.parametrize("edit", [{}, {"command": "report"}])
def test_a_rollback_restores_a_build_that_has_never_run(shop: Shop, has_mark: bool, edit: dict[str, str]) -> None:
    deploy_report(shop, 1, has_mark=has_mark)
    deploy_report(shop, 2, has_mark=has_mark, **edit)
    assert list_released_images(shop) == ["sha256:2", "sha256:1"]
    shop.ask(RollBackStack(stack="shop"))
    shop.ask(RunService(service="shop_report"))
    shop.until_it_runs("sha256:1")
