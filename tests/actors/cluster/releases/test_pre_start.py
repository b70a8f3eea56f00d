"""The `pre_start` steps of a service run once and in order before each of its versions."""

from itertools import pairwise
from typing import Any

import pytest
from engine_yard import EngineYard

from raftyard.actors.errors import RaftyardError
from raftyard.actors.requests import (
    ChangeService,
    ChangeStack,
    DescribeService,
    DescribeStack,
    RestartService,
    RollBackService,
)

pytestmark = pytest.mark.slow

RELEASE = ["shop_web-pre_start-0", "shop_web-pre_start-1", "shop_web"]


class Shop(EngineYard):
    def deploy(self, image: str = "shop:1", tool: str = "busybox", *, shared: bool = False, **web: Any) -> list[str]:
        """Return the services of the containers that this has started."""
        steps = [{"image": tool, "command": "chown"}, {"command": "migrate"}]
        web |= {"image": image, "restart": "always", "volumes": ["data:/data"], "pre_start": steps}
        volumes = {"data": {"x-raftyard": {"shared": shared}}}
        return self.watch(ChangeStack(stack="shop", body={"services": {"web": web}, "volumes": volumes}))

    def watch(self, request: Any) -> list[str]:
        before = len(self.engine.volumes.uses)
        self.ask(request)
        self.run(12)
        return [use.wanted.service for use in self.engine.volumes.uses[before:]]

    def had_two_writers(self) -> bool:
        return any(first.until_ns > second.started_ns for first, second in pairwise(self.engine.volumes.uses))


@pytest.mark.parametrize("shared", [False, True])
def test_all_steps_run_before_each_version_and_only_beside_it_if_the_data_is_shared(shared: bool) -> None:
    with Shop(nodes=1) as shop:
        assert shop.deploy(shared=shared) == RELEASE
        assert shop.deploy("shop:2", shared=shared) == RELEASE
        assert shop.deploy("shop:2", "alpine", shared=shared) == RELEASE
        assert shop.watch(RestartService(service=RELEASE[1])) == RELEASE
        assert shop.had_two_writers() == shared


def test_steps_are_not_repeated_without_a_new_version() -> None:
    with Shop(nodes=1) as shop:
        shop.deploy()
        assert shop.deploy() == []
        assert shop.watch(RestartService(service="shop_web")) == ["shop_web"]
        assert shop.deploy(scale=2) == ["shop_web"]
        others = {"services": {"cache": {"image": "redis"}}, "x-raftyard-inactive": ["web"]}
        assert shop.watch(ChangeStack(stack="shop", body=others)) == []
        assert shop.ask(DescribeService(service=RELEASE[0]))["completed"] == 1


@pytest.mark.parametrize("images", [("missing", "busybox"), ("shop:2", "missing")])
def test_the_old_replica_stays_if_an_image_is_missing(images: tuple[str, str]) -> None:
    with Shop(nodes=1) as shop:
        shop.deploy()
        running = shop.running_ids()
        assert shop.deploy(*images) == [] and shop.running_ids() == running
        assert shop.ask(DescribeService(service="shop_web"))["update"]["state"] == "paused"
        assert shop.deploy() == RELEASE and not shop.had_two_writers()


def test_a_service_cannot_get_another_image_without_its_steps() -> None:
    with Shop(nodes=1) as shop:
        shop.deploy()
        spec = shop.ask(DescribeService(service="shop_web"))["spec"]
        with pytest.raises(RaftyardError, match="has pre_start steps"):
            shop.ask(ChangeService(service="shop_web", body=spec | {"image": "shop:2"}))


@pytest.mark.parametrize("image", ["missing", "shop:2"])
@pytest.mark.parametrize(("before", "after"), [(2, 2), (0, 2), (2, 1)])
def test_a_service_is_rolled_back_with_its_steps_and_nothing_else(image: str, before: int, after: int) -> None:
    def release(image: str, steps: int, cache: str) -> ChangeStack:
        web = {"image": image, "restart": "always", "volumes": ["data:/data"], "pre_start": [{"command": "up"}] * steps}
        services = {"web": web, "cache": {"image": cache, "restart": "always"}}
        return ChangeStack(stack="shop", body={"services": services, "volumes": {"data": {}}})

    with Shop(nodes=1) as shop:
        first = shop.watch(release("shop:1", before, "cache:1"))
        shop.watch(release(image, after, "cache:2"))
        shop.watch(RollBackService(service="shop_web", confirm=before > after))

        services = shop.ask(DescribeStack(stack="shop"))["services"]
        images = {service["name"]: service["spec"]["image"] for service in services}
        assert images == dict.fromkeys(first, "shop:1") | {"shop_cache": "cache:2"}
        assert all(service["running"] + service["completed"] == 1 for service in services)
        assert not shop.had_two_writers()


def release_steps(shop: Shop, *images: str) -> None:
    """Deploy a release that changes nothing but the steps."""
    steps = [{"image": image, "command": "migrate"} for image in images]
    web = {"image": "shop:1", "restart": "always", "pre_start": steps}
    shop.watch(ChangeStack(stack="shop", body={"services": {"web": web}}))


def list_step_images(shop: Shop) -> list[str]:
    return [shop.ask(DescribeService(service=name))["spec"]["image"] for name in RELEASE[:2]]


@pytest.mark.parametrize("last_step", ["tool:3", "missing"])
@pytest.mark.parametrize(("named", "expected"), [(None, 2), (1, 1)])
def test_a_service_returns_with_all_steps_of_one_release(last_step: str, named: int | None, expected: int) -> None:
    with Shop(nodes=1) as shop:
        release_steps(shop, "tool:1", "tool:1")
        release_steps(shop, "tool:2", "tool:2")
        release_steps(shop, "tool:3", last_step)
        plan = shop.ask(RollBackService(service="shop_web", to_release=named))["rollback"]
        assert plan["release"] == expected
        assert list_step_images(shop) == [f"tool:{expected}"] * 2


def test_a_repeated_rollback_of_steps_continues_until_it_is_done_and_then_undoes_it() -> None:
    with Shop(nodes=1) as shop:
        release_steps(shop, "tool:1", "tool:1")
        release_steps(shop, "tool:2", "tool:2")
        shop.ask(RollBackService(service="shop_web"))
        shop.watch(RollBackService(service="shop_web"))
        assert list_step_images(shop) == ["tool:1"] * 2
        shop.watch(RollBackService(service="shop_web"))
        assert list_step_images(shop) == ["tool:2"] * 2
        assert shop.ask(DescribeService(service=RELEASE[1]))["completed"] == 1
