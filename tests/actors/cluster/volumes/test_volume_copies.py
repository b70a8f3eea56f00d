"""Volumes that exist on engines are found, listed and deleted. Each node has an engine of its own."""

from typing import Any

import pytest
from volume_machines import Machines

from raftyard.actors.errors import Conflict, NoLeader, NotFound
from raftyard.actors.frontdoor.base.questions import Questions
from raftyard.actors.requests import (
    ChangeStack,
    DescribeHealth,
    DescribeService,
    DescribeVolume,
    DescribeVolumes,
    RemoveNodeRequest,
    RemoveStack,
    RemoveVolume,
    UpdateNodeRequest,
    UseVolume,
)

pytestmark = pytest.mark.slow


def test_a_service_continues_with_the_data_of_a_volume_that_others_created() -> None:
    with Machines("node_1") as yard:
        yard.deploy()
        yard.until(lambda: yard.where() == ["node_1"], 20)
        [volume] = yard.ask(DescribeVolumes())["results"]
        assert (volume["name"], volume["where"], volume["services"]) == ("shop_data", "on node_1", ["shop_db"])


def test_with_several_copies_a_service_waits_until_one_is_chosen() -> None:
    with Machines("node_1", "node_2") as yard:
        yard.deploy()
        yard.run(5)
        assert yard.where() == []
        health = yard.ask(DescribeHealth())
        assert health["headline"] == (
            "1 replica of shop_db cannot start: the volume shop_data has different data on node_1 and node_2."
        )
        assert health["problems"][0]["command"] == "raftyard volume use shop_data NODE"
        yard.ask(UseVolume(volume="shop_data", node="node_2"))
        yard.until(lambda: yard.where() == ["node_2"], 20)
        assert yard.copies() == {"node_1": "other", "node_2": "current"}
        yard.ask(RemoveVolume(volume="shop_data", node="node_1"))
        assert "shop_data" not in yard.engines["node_1"].volumes.named
        assert yard.copies() == {"node_2": "current"}


def test_a_service_that_is_deployed_at_once_continues_with_existing_data() -> None:
    with Machines("node_1", has_just_started=True) as yard:
        yard.deploy()
        yard.until(lambda: yard.where() == ["node_1"], 20)
        assert yard.engines["node_0"].volumes.named == yard.engines["node_2"].volumes.named == {}


def test_data_that_may_be_the_newest_is_not_left_behind_by_accident() -> None:
    with Machines("node_1", "node_2") as yard, pytest.raises(Conflict, match="shop_data"):
        yard.ask(RemoveNodeRequest(address="node_1"))


def test_the_only_copy_is_never_deleted_or_left_behind_by_accident() -> None:
    with Machines("node_1") as yard:
        for request in (
            RemoveVolume(volume="shop_data", node="node_1"),
            RemoveNodeRequest(address="node_1"),
        ):
            with pytest.raises(Conflict, match="shop_data"):
                yard.ask(request)
        assert yard.copies() == {"node_1": "current"}
        yard.ask(RemoveVolume(volume="shop_data", node="node_1", accept_loss=True))
        with pytest.raises(NotFound):
            yard.ask(DescribeVolume(volume="shop_data"))
        yard.ask(RemoveNodeRequest(address="node_1"))


def test_a_volume_can_be_deleted_as_soon_as_it_exists() -> None:
    with Machines() as yard:
        yard.deploy()
        yard.until(lambda: len(yard.where()) == 1, 20)
        [node] = yard.where()
        yard.ask(RemoveStack(stack="shop"))
        yard.until(lambda: not yard.engines[node].seen(), 20)
        yard.ask(RemoveVolume(volume="shop_data", node=node, accept_loss=True))
        assert yard.engines[node].volumes.named == {}
        yard.run(20)
        assert yard.nodes_with_data() == []


def test_a_node_is_not_removed_while_nobody_knows_its_volumes(monkeypatch: pytest.MonkeyPatch) -> None:
    """The leader answers too late, but would still carry out the removal."""
    with Machines("node_1") as yard:
        late = yard.front().context.promise()
        late.fail(NoLeader("no leader has answered"))
        monkeypatch.setattr(Questions, "ask_leader", lambda *_: late)
        with pytest.raises(NoLeader):
            yard.ask(RemoveNodeRequest(address="node_1"))
        monkeypatch.undo()
        assert yard.copies() == {"node_1": "current"}


def test_a_drained_node_names_the_services_that_stay() -> None:
    with Machines("node_1") as yard:
        yard.deploy()
        yard.until(lambda: yard.ask(DescribeService(service="shop_db"))["running"] == 1, 20)
        drained: Any = yard.ask(UpdateNodeRequest(node="node_1", body={"availability": "drain"}))
        assert drained["drain"]["stays"] == ["shop_db"]
        health = yard.ask(DescribeHealth())
        assert health["level"] == "ok"
        stays = "shop_db has not moved, because its volume shop_data is on node_1, which is being drained."
        assert stays in health["details"]


def test_an_image_that_declares_volumes_keeps_its_replica_with_the_data() -> None:
    with Machines() as yard:
        for engine in yard.engines.values():
            engine.images.with_volumes = ("postgres",)
        yard.ask(ChangeStack(stack="shop", body={"services": {"db": {"image": "postgres"}}}))
        yard.until(lambda: len(yard.where()) == 1, 20)
        [node] = yard.where()
        yard.ask(UpdateNodeRequest(node=node, body={"availability": "drain"}))
        yard.run(20)
        assert yard.where() == [node]
        assert yard.ask(DescribeService(service="shop_db"))["running"] == 1
