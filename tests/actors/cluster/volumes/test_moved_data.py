"""Moved volumes contain everything that replicas have written, on simulated engines."""

from collections.abc import Iterator
from typing import Any

import pytest
from volume_machines import Machines

from raftyard.actors.requests import (
    CancelVolumeMove,
    ChangeStack,
    DescribeService,
    DescribeVolume,
    MoveVolume,
)
from raftyard.actors.runtimes.simulated.runtime import EngineFaults

pytestmark = pytest.mark.slow


@pytest.fixture
def yard() -> Iterator[Machines]:
    with Machines("node_1") as made:
        made.deploy()
        made.until(lambda: made.where() == ["node_1"], 20)
        made.run(5)
        yield made


def test_anonymous_volumes_move_along(yard: Machines) -> None:
    for engine in yard.engines.values():
        engine.images.with_volumes = ("postgres",)
    own = {"image": "postgres", "volumes": ["data:/data", "/own"]}
    yard.ask(ChangeStack(stack="shop", body={"services": {"db": own}, "volumes": {"data": None}}))
    yard.until(lambda: [*yard.engines["node_1"].volumes.anonymous] and yard.where() == ["node_1"], 30)
    yard.run(5)
    begun = yard.ask(MoveVolume(volume="shop_data", node="node_2"))
    assert begun["move"]["volumes"] == ["shop_data", "shop_db.1:anonymous"]
    [before] = yard.engines["node_1"].volumes.anonymous.values()
    yard.until(lambda: yard.where() == ["node_2"], 60)
    [copy] = yard.engines["node_2"].volumes.anonymous.values()
    assert copy.contains(before)
    assert before.written_ns
    yard.until(lambda: not yard.engines["node_1"].volumes.anonymous, 30)


def test_a_volume_does_not_move_away_from_another_writer(yard: Machines) -> None:
    yard.engines["node_1"].volumes.outsiders["by-hand"] = ("shop_data",)
    yard.ask(MoveVolume(volume="shop_data", node="node_2"))
    yard.until(lambda: volume(yard)["move"]["state"] == "failed")
    assert "by-hand still writes to shop_data" in volume(yard)["move"]["problem"]
    assert yard.where() == ["node_1"]


def volume(yard: Machines) -> Any:
    return yard.ask(DescribeVolume(volume="shop_data"))


def test_a_database_continues_with_all_of_its_data(yard: Machines) -> None:
    yard.ask(MoveVolume(volume="shop_data", node="node_2"))
    before = yard.engines["node_1"].volumes.named["shop_data"]
    yard.until(lambda: volume(yard)["move"] is None, 60)
    copy = yard.engines["node_2"].volumes.named["shop_data"].copy()
    assert copy.contains(before)
    yard.until(lambda: yard.ask(DescribeService(service="shop_db"))["running"] == 1, 20)
    assert yard.where() == ["node_2"]
    yard.until(lambda: "shop_data" not in yard.engines["node_1"].volumes.named, 30)
    assert yard.copies() == {"node_2": "current"}


def test_the_incomplete_copy_of_a_cancelled_move_is_deleted_at_once(yard: Machines) -> None:
    yard.ask(MoveVolume(volume="shop_data", node="node_2"))
    yard.until(lambda: "shop_data" in yard.engines["node_2"].volumes.named, 10)
    yard.ask(CancelVolumeMove(volume="shop_data"))
    yard.until(lambda: "shop_data" not in yard.engines["node_2"].volumes.named, 10)
    yard.run(5)
    assert "shop_data" not in yard.engines["node_2"].volumes.named
    assert yard.where() == ["node_1"]
    assert not [name for name in yard.system.names() if "volume-" in name]


def test_a_database_is_not_stopped_before_its_image_is_on_the_other_host(yard: Machines) -> None:
    yard.engines["node_2"].faults = EngineFaults(pull_ms=30_000)
    yard.ask(MoveVolume(volume="shop_data", node="node_2"))
    yard.run(25)
    assert yard.where() == ["node_1"]
    yard.until(lambda: not yard.where(), 30)
    yard.until(lambda: yard.where() == ["node_2"], 10)
