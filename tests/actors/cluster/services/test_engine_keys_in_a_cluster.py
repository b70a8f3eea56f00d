"""What the keys for the engine mean for placement and updates."""

from collections.abc import Iterator
from typing import Any

import pytest
from volume_machines import Machines

from raftyard.actors.requests import ChangeStack, DescribeService, UpdateNodeRequest

pytestmark = pytest.mark.slow


@pytest.fixture
def yard() -> Iterator[Machines]:
    with Machines() as made:
        yield made


def deploy(yard: Machines, **keys: Any) -> Any:
    return yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "app", "restart": "always"} | keys}}))


def mount_data(subpath: str) -> list[dict[str, Any]]:
    return [{"type": "volume", "source": "data", "target": "/data", "volume": {"subpath": subpath}}]


def test_all_gpus_need_no_declaration_but_follow_one(yard: Machines) -> None:
    deploy(yard, gpus="all", scale=3)
    yard.until(lambda: len(set(yard.where())) == 3, 30)

    yard.ask(UpdateNodeRequest(node="node_1", body={"resources": {"gpus": 1}}))

    yard.until(lambda: yard.where() == ["node_1"] * 3, 60)


def test_another_subpath_is_other_data(yard: Machines) -> None:
    deploy(yard, volumes=mount_data("one"))
    yard.until(yard.where, 30)

    [danger] = deploy(yard, volumes=mount_data("two"))["dangers"]

    assert danger["kind"] == "other-data" and "/two replaces /one" in danger["sentence"]


@pytest.mark.parametrize(("subpath", "keys"), [("one", {}), ("", {"oom_score_adj": -500})])
def test_an_update_that_the_engine_would_refuse_stops_no_replica(yard: Machines, subpath: str, keys: Any) -> None:
    deploy(yard, volumes=mount_data(""))
    yard.until(yard.where, 30)
    yard.run(15)
    engine = yard.engines[yard.where()[0]]
    before = [(replica.id, replica.state) for replica in engine.seen()]
    engine.refuses_mounts = "that is not possible here"

    deploy(yard, volumes=[*mount_data(subpath), "/srv:/srv:ro"], **keys)
    yard.run(30)

    assert [(replica.id, replica.state) for replica in engine.seen()] == before
    assert "cannot run it: that is not possible here" in str(yard.ask(DescribeService(service="shop_db"))["update"])
