"""Anonymous volumes belong to the slot of a service, not to one of its replicas."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.messages import NodeAnswer
from raftyard.actors.replicas.engine import cleanup
from raftyard.actors.replicas.volumes.unused import UnusedVolumes
from raftyard.actors.requests import (
    ChangeService,
    DescribeHealth,
    RemoveService,
    RemoveVolume,
    RestartService,
    StartService,
    StopService,
)
from raftyard.actors.runtimes.interface import SlotData
from raftyard.actors.state.services import removals

pytestmark = pytest.mark.slow

DATA = ({"target": "/data"},)


@pytest.fixture
def _often(monkeypatch: pytest.MonkeyPatch) -> None:
    """Unused volumes are looked for every half minute."""
    monkeypatch.setattr(cleanup, "PRUNE_S", 30.0)


def names(yard: EngineYard) -> list[str]:
    return sorted(volume.name for volume in yard.engine.volumes.anonymous)


def scale(yard: EngineYard, replicas: int) -> None:
    yard.ask(ChangeService(service="web", body={"replicas": replicas}, is_patch=True))


@pytest.mark.usefixtures("_often")
def test_the_next_replica_has_the_volume_of_the_previous_one() -> None:
    with EngineYard() as yard:
        yard.serve(replicas=2, volumes=DATA)
        yard.until_running(2)
        yard.settle()
        before = names(yard)
        assert len(before) == 2
        yard.engine.kill(yard.system.now_ns)
        yard.until_running(2)
        yard.serve(replicas=2, volumes=DATA, env={"A": "1"}, update={"parallelism": 0, "monitor_s": 0})
        yard.system.run(for_s=70.0)
        yard.until_running(2)
        assert names(yard) == before


@pytest.mark.usefixtures("_often")
def test_only_slots_that_are_gone_lose_their_volumes(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(removals, "KEPT_MS", 5_000)
    with EngineYard() as yard:
        yard.serve(replicas=3, volumes=DATA)
        yard.until_running(3)
        scale(yard, 2)
        yard.until(lambda: len(names(yard)) == 2, 60)
        scale(yard, 0)
        yard.system.run(for_s=70.0)
        assert len(names(yard)) == 2  # The service is only stopped.
        assert yard.engine.seen() == ()


def prune(yard: EngineYard, *slots: int) -> None:
    volumes = yard.engine.volumes.anonymous
    for volume in [volume for volume in volumes if volume.slot in slots]:
        del volumes[volume]


def test_a_replica_that_was_scaled_away_returns_with_its_data_or_else_empty() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=3, volumes=DATA)
        yard.run(3)
        scale(yard, 1)
        yard.run(3)
        prune(yard, 3)
        kept = {volume: data.copy() for volume, data in yard.engine.volumes.anonymous.items()}
        scale(yard, 3)
        yard.run(10)
        assert (len(yard.running_ids()), len(kept), len(names(yard))) == (3, 2, 3)
        assert all(yard.engine.volumes.anonymous[volume].contains(data) for volume, data in kept.items())

        scale(yard, 0)  # Once the replica has run again, its volume has to exist.
        yard.run(3)
        prune(yard, 3)
        scale(yard, 3)
        yard.run(10)
        assert len(yard.running_ids()) == 2


def test_a_removed_service_returns_and_waits_for_a_volume_that_has_vanished() -> None:
    with EngineYard(nodes=1) as yard:
        yard.serve(replicas=1, volumes=DATA)
        yard.run(3)
        yard.ask(RemoveService(service="web"))
        yard.run(3)
        prune(yard, 1)
        yard.serve(replicas=1, volumes=DATA)
        yard.run(10)
        assert [problem["kind"] for problem in yard.ask(DescribeHealth())["problems"]] == ["volume-vanished"]


def test_a_volume_that_was_kept_from_an_earlier_image_is_not_missed_once_it_is_deleted() -> None:
    with EngineYard(nodes=1) as yard:
        yard.engine.images.with_volumes = ("web",)
        yard.serve(replicas=1)
        yard.run(3)
        for request in (
            StopService(service="web"),
            RemoveVolume(volume="web.1:anonymous", node="node_0", accept_loss=True),
            StartService(service="web"),
            RestartService(service="web"),
        ):
            yard.ask(request)
            yard.run(10)
            yard.engine.images.with_volumes = ()
        assert (len(yard.running_ids()), names(yard)) == (1, [])


def test_without_an_answer_nothing_is_removed() -> None:
    volume = SlotData(name="v", cluster="0", service="web", number=3, slot=1)
    here = {"0": ("node_0",)}

    def removed(**answer: object) -> tuple[str, ...]:
        unused = UnusedVolumes()
        [(actor, question)] = unused.ask((volume,), here, "engine")
        assert (actor, question.question.name) == ("cluster/0/node/node_0", "web")
        return unused.answered(NodeAnswer(ref=question.ref, node="node_0", **answer))

    assert removed(error="no leader") == removed(is_too_new=True) == ()
    assert removed(value={"number": 3, "slots": [1, 2]}) == removed(value={"number": 3, "slots": None}) == ()
    assert removed(value=None) == removed(value={"number": 4, "slots": [1]}) == ("v",)
    assert removed(value={"number": 3, "slots": [2]}) == ("v",)
    assert list(UnusedVolumes().ask((volume,), {}, "engine")) == []
