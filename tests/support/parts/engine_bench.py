"""The Engine actor alone, on a simulated engine."""

from collections.abc import Iterator
from contextlib import contextmanager
from random import Random
from typing import Any

from raftyard.actors.replicas.engine.engine import Engine, ReplicaStates, RunReplicas
from raftyard.actors.runtimes.interface import DesiredReplica, ReplicaKey
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values.task_states import TaskState
from raftyard.actors.system import Virtual
from raftyard.actors.system.testkit import Probe


class Bench:
    """An engine, its actor, and a probe in place of an agent."""

    def __init__(self, system: Virtual, engine: SimulatedEngine | None = None, **faults: Any) -> None:
        self.system = system
        self.engine = engine or SimulatedEngine(Random(1), EngineFaults(**faults))
        self.agent = Probe(system, "agent")
        self.version = 0
        self.wanted: dict[int, DesiredReplica] = {}
        system.spawn(Engine, "engine", "container", self.engine)

    def want(self, *tasks: int, image: str = "web@sha256:1", has_run: tuple[int, ...] = (), **spec: Any) -> None:
        """These tasks and no others; those that were wanted before stay as they were."""
        self.wanted = {task: self.wanted.get(task) or replica(task, image, **spec) for task in tasks}
        self.version += 1
        self.tell(has_run)

    def tell(self, has_run: tuple[int, ...] = ()) -> None:
        wanted = tuple(self.wanted.values())
        message = RunReplicas(
            agent="agent", cluster="0", node="node_0", version=self.version, wanted=wanted, has_run=has_run
        )
        self.system.send("engine", message)

    def restart(self) -> None:
        """The program is killed and starts again; the engine goes on."""
        self.system.stop("engine")
        self.system.run(0.0)
        self.system.spawn(Engine, "engine", "container", self.engine)

    def said(self) -> ReplicaStates:
        states = [message for message in self.agent.received if isinstance(message, ReplicaStates)]
        assert states
        return states[-1]

    def states(self) -> dict[int, str]:
        return {task: TaskState(state).name for task, state in self.said().states}

    def why(self) -> dict[int, str]:
        return {one.task: one.reason for one in self.said().ended}

    def there(self) -> dict[int, str]:
        return {one.key.task: one.state for one in self.engine.seen()}

    def until(self, states: dict[int, str], within_s: float = 10) -> None:
        def holds() -> bool:
            told = [message for message in self.agent.received if isinstance(message, ReplicaStates)]
            return bool(told) and self.states() == states

        assert self.system.run_until(holds, within_s), f"{self.states()} {self.there()}"


def replica(task: int, image: str = "web@sha256:1", **spec: Any) -> DesiredReplica:
    return DesiredReplica(
        key=ReplicaKey("home", "0", task),
        kind="container",
        node="node_0",
        service="web",
        slot=task,
        version=1,
        spec=ServiceSpec(image="web", **spec),
        image=image,
        digest="a",
    )


@contextmanager
def with_volume() -> Iterator[Bench]:
    """An engine that has the volume shop_data."""
    with Virtual(seed=1, raise_crashes=True) as system:
        made = Bench(system)
        made.engine.volumes.named["shop_data"] = SimulatedVolume()
        yield made
