"""A node with its own engine gets images that no registry has from the other engine of its host."""

from collections.abc import Iterator
from random import Random
from typing import Any

import pytest

from raftyard.actors.messages import DescribeReplicas, NodeAnswer
from raftyard.actors.replicas.desired_replicas import place_of
from raftyard.actors.replicas.engine.engine import Engine, ReplicaStates, RunReplicas
from raftyard.actors.replicas.engine.switch import EngineSwitch
from raftyard.actors.runtimes.interface import DesiredReplica, EngineRefused, ReplicaKey
from raftyard.actors.runtimes.simulated.copies import SimulatedImageReader, SimulatedImageWriter
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values.records import ImageLookup, Template
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.system import Probe, Virtual

SOURCE = "engine/container/shared"
OLD, NEW, NEWEST = "sha256:1", "sha256:2", "sha256:3"


class Pair:
    """The engine `source` can have images. Replicas run on the engine `target`."""

    def __init__(self, system: Virtual) -> None:
        self.system = system
        self.source, self.target = SimulatedEngine(Random(1)), SimulatedEngine(Random(2))
        self._agent = Probe(system, "agent")
        own = {place_of("0", "node_0"): "engine/container/0"}
        system.spawn(EngineSwitch, "engine/container", SOURCE, own)
        system.spawn(Engine, SOURCE, "container", self.source)
        system.spawn(Engine, "engine/container/0", "container", self.target)

    def run(self, pinned: str = "", **spec: Any) -> None:
        one = DesiredReplica(
            key=ReplicaKey("home", "0", 1),
            kind="container",
            node="node_0",
            service="web",
            slot=1,
            version=1,
            spec=ServiceSpec(image="missing", **spec),
            image=pinned,
            digest="a",
        )
        told = RunReplicas(agent="agent", cluster="0", node="node_0", version=1, wanted=(one,))
        self.system.send("engine/container", told)

    def said(self) -> ReplicaStates:
        assert self._agent.wait_for(lambda: bool(self._agent.received), 60)
        return [message for message in self._agent.received if isinstance(message, ReplicaStates)][-1]

    def wait(self, state: TaskState) -> None:
        assert self._agent.wait_for(lambda: bool(self._agent.received) and self.said().states == ((1, state),), 60)


@pytest.fixture
def pair() -> Iterator[Pair]:
    with Virtual(seed=1, raise_crashes=True) as system:
        yield Pair(system)


def test_a_pinned_image_comes_from_the_engine_that_has_it(pair: Pair) -> None:
    pair.source.images.build("missing", OLD)
    pair.source.images.build("missing", NEW)
    pair.run(OLD, pull_policy="never")
    pair.wait(TaskState.RUNNING)
    assert list(pair.target.images.present) == [OLD]
    assert not pair.target.images.names, "the names on this machine are the user's"
    pair.system.run(5)
    assert not [name for name in pair.system.names() if name.startswith("image-")], "both ends of the copy have ended"


def test_the_first_replica_gets_the_image_that_the_name_means_elsewhere(pair: Pair) -> None:
    pair.source.images.build("missing", NEW)
    pair.run()
    assert pair._agent.wait_for(lambda: bool(pair._agent.received) and pair.said().pins == (("web", 1, NEW),), 60)


def test_the_service_shows_how_much_of_its_image_has_arrived(pair: Pair) -> None:
    pair.source.images.build("missing", OLD)
    pair.run()
    pair.run(OLD)  # The log has the image by now, while it is still copied by its name.

    pair.system.run(0.5)
    pair.system.send("engine/container/0", DescribeReplicas(ref=1, reply_to="agent", cluster="0", service="web"))
    pair.system.run(0.1)
    (answer,) = [message.value for message in pair._agent.received if isinstance(message, NodeAnswer)]
    assert answer["pull"] == {"image": "missing", "done": 0, "total": len(OLD), "percent": 0}
    pair.wait(TaskState.RUNNING)


def test_an_image_that_has_to_be_that_of_the_registry_is_not_copied(pair: Pair) -> None:
    pair.source.images.build("missing", NEW)
    pair.run(pull_policy="always")
    pair.wait(TaskState.REJECTED)


def test_an_image_that_no_engine_has_is_refused(pair: Pair) -> None:
    pair.run(OLD)
    pair.wait(TaskState.REJECTED)
    assert "image missing is not on node_0; build or load it" in pair.said().ended[0].reason


@pytest.mark.parametrize("pinned", [OLD, ""])
def test_an_image_for_another_processor_is_refused_with_that_reason(pair: Pair, pinned: str) -> None:
    pair.source.images.platform, pair.target.images.platform = "linux/x86_64", "linux/aarch64"
    pair.source.images.build("missing", OLD)
    pair.run(pinned)
    pair.wait(TaskState.REJECTED)
    reason = pair.said().ended[0].reason
    assert "node_0" in reason and "another processor" in reason and "node.platform.arch!=aarch64" in reason


def test_an_image_that_was_built_again_elsewhere_is_an_update(pair: Pair) -> None:
    def answer(index: int) -> str:
        """Which image the name means, for a service that runs with NEW."""
        spec = ServiceSpec(image="missing")
        lookup = ImageLookup(index=index, template=Template(service="web", number=1, version=1, spec=spec, image=NEW))
        told = RunReplicas(agent="agent", cluster="0", node="node_0", version=index, wanted=(), lookups=(lookup,))
        pair.system.send("engine/container", told)
        assert pair._agent.wait_for(lambda: any(one.index == index for one in pair.said().newest), 60)
        return pair.said().newest[0].image

    pair.run()
    pair.target.images.present[NEW] = None
    pair.source.images.build("missing", OLD)
    assert answer(2) == NEW
    pair.source.images.build("missing", NEWEST)
    assert answer(3) == NEWEST
    assert NEWEST in pair.target.images.present


def test_a_copy_whose_sender_has_ended_fails(pair: Pair, monkeypatch: pytest.MonkeyPatch) -> None:
    def frame(self: SimulatedImageReader, wait_s: float) -> None:
        pair.system.stop(SOURCE)

    monkeypatch.setattr(SimulatedImageReader, "frame", frame)
    pair.source.images.build("missing", OLD)
    pair.run(OLD)
    pair.wait(TaskState.REJECTED)
    assert "copying it failed: another engine: it" in pair.said().ended[0].reason


def test_a_copy_that_fails_without_the_shared_layers_is_repeated_in_full(
    pair: Pair, monkeypatch: pytest.MonkeyPatch
) -> None:
    left_out: list[int] = []

    def send(id: str, shared_layers: int) -> SimulatedImageReader:
        left_out.append(shared_layers)
        return SimulatedImageReader(id)

    def receive(id: str, wanted: Any) -> SimulatedImageWriter:
        if left_out[-1]:
            raise EngineRefused("a layer is missing")
        return SimulatedImageWriter(pair.target.images.present)

    monkeypatch.setattr(pair.target.images, "shared_layers", lambda layers: 2)
    monkeypatch.setattr(pair.target.images, "receive", receive)
    monkeypatch.setattr(pair.source.images, "send", send)
    pair.source.images.build("missing", NEW)
    pair.run(NEW)
    pair.wait(TaskState.RUNNING)
    assert left_out == [2, 0]
