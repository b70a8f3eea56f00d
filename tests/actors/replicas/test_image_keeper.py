"""Which images a machine needs for its replicas, by what its engine answers."""

from collections.abc import Callable
from typing import Any

import msgspec

from raftyard.actors.replicas.engine_messages import CallResult
from raftyard.actors.replicas.images.keeper import ImageKeeper
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.state.specs.service import ServiceSpec


class Machine:
    """Its engine has these images: their pinned names, by the names that it finds."""

    def __init__(self, images: dict[str, str]) -> None:
        self.images = images
        self.refused: list[str] = []
        self.keeper = ImageKeeper(self._pull, lambda reason, _: self.refused.append(reason))

    def _pull(self, spec: ServiceSpec, _: DesiredReplica, done: Callable[[CallResult], None]) -> None:
        found = self.images.get(spec.image)
        if found is None:
            done(CallResult(ref=0, worker="", problem="refused", reason=f"no image {spec.image}"))
        else:
            done(CallResult(ref=0, worker="", value=found))


def replica(name: str, pinned: str, **spec: Any) -> DesiredReplica:
    return DesiredReplica(
        key=ReplicaKey("home", "0", 1),
        kind="container",
        node="node_0",
        service="web",
        slot=1,
        version=1,
        spec=ServiceSpec(image=name, **spec),
        image=pinned,
        digest="",
    )


def test_an_image_that_was_built_on_each_machine_is_found_by_its_name() -> None:
    machine = Machine({"app": "sha256:here"})
    one = replica("app", "sha256:there")
    machine.keeper.has(one)
    assert machine.keeper.has(one)
    assert machine.keeper.on_this_machine(one).image == "sha256:here"
    machine.images["app"] = "sha256:newer"
    assert machine.keeper.on_this_machine(one).image == "sha256:here", "the version has not changed"


def test_the_exact_image_is_preferred_to_another_one_with_its_name() -> None:
    machine = Machine({"sha256:there": "sha256:there", "app": "sha256:newer"})
    one = replica("app", "sha256:there")
    machine.keeper.has(one)
    assert machine.keeper.on_this_machine(one) == one


def test_a_machine_without_the_image_says_so_by_its_name() -> None:
    machine = Machine({})
    machine.keeper.has(replica("app", "sha256:there"))
    (reason,) = machine.refused
    assert reason.startswith("image app is not on node_0; build or load it there")


def test_an_image_from_a_registry_is_never_replaced_by_another_one_with_its_name() -> None:
    machine = Machine({"app": "sha256:here"})
    machine.keeper.has(replica("app", "app@sha256:there"))
    assert machine.refused == ["no image app@sha256:there"]


def test_an_image_that_is_never_pulled_is_found_by_its_name_though_it_has_a_digest() -> None:
    machine = Machine({"app": "app@sha256:here"})
    one = replica("app", "app@sha256:there", pull_policy="never")
    machine.keeper.has(one)
    assert machine.keeper.on_this_machine(one).image == "app@sha256:here"


def test_no_registry_is_asked_for_a_build_that_is_not_pinned_yet() -> None:
    asked, reasons = [], []

    def pull(spec: ServiceSpec, one: DesiredReplica, done: Callable[[CallResult[str]], None]) -> None:
        asked.append(spec.pull_policy)
        done(CallResult(ref=0, worker="", problem="refused", reason="its pull_policy is `never`"))

    keeper = ImageKeeper(pull, lambda reason, concerns: reasons.append(reason))
    keeper.is_pinned(msgspec.structs.replace(replica("shop-web", "", force_update=7), stack="shop", service="shop_web"))
    assert asked == ["never"]
    assert reasons == ["image shop-web is not on node_0; build or load it there, or push it to a registry"]
