"""A test system whose containers run on a simulated engine, which survives restarts of everything else."""

from random import Random
from typing import Any

from checked_yard import CheckedYard

from raftyard.actors.messages import HOST, ORCHESTRATOR
from raftyard.actors.orchestrator import OrchestratorSettings, start_orchestrator
from raftyard.actors.requests import ChangeService
from raftyard.actors.runtimes.simulated.runtime import EngineFaults, SimulatedEngine
from raftyard.actors.system import Virtual


class EngineYard(CheckedYard):
    """One cluster on one engine."""

    def __init__(self, seed: int = 1, faults: EngineFaults | None = None, **settings: Any) -> None:
        self.engine = SimulatedEngine(Random(f"engine/{seed}"), faults or EngineFaults())
        settings = {"engines": {"container": self.engine}, "home": "home"} | settings
        super().__init__(Virtual(seed=seed, raise_crashes=True), **settings)
        assert isinstance(self.settings, OrchestratorSettings)

    def serve(self, service: str = "web", **spec: Any) -> None:
        """Have a service, or change it."""
        self.ask(_change(service, spec))

    def change(self, service: str, **spec: Any) -> None:
        """The same without waiting: perhaps nobody leads."""
        self.later(_change(service, spec))

    def kill_program(self) -> None:
        """All actors end at once, as with SIGKILL; the engine goes on, and so does what was stored."""
        self._homes = {"0": self.front()._data}
        for name in (ORCHESTRATOR, HOST):
            self.system.stop(name)
        self.run(0.0)
        assert not self.system.names()

    def start_program(self) -> None:
        """What was killed starts again."""
        start_orchestrator(self.system, self.settings, self._homes)
        self.run(0.0)

    def there(self) -> list[str]:
        """What runs, by service and node."""
        return sorted(f"{one.service} on {one.node}" for one in self.engine.seen() if one.state == "running")

    def running_ids(self) -> list[str]:
        """The containers that run, by the engine's ids."""
        return [one.id for one in self.engine.seen() if one.state == "running"]

    def until_running(self, many: int, within_s: float = 15) -> None:
        def runs() -> bool:
            return len(self.there()) == many

        self.until(runs, within_s)


def _change(service: str, spec: dict[str, Any]) -> ChangeService:
    return ChangeService(service=service, body={"image": "web", "restart": {"delay_s": 0}} | spec)


class TwoEngines(EngineYard):
    """Three nodes, of which the last one has the engine `own`."""

    def __init__(self, seed: int = 1, **settings: Any) -> None:
        self.own = SimulatedEngine(Random(f"own/{seed}"), EngineFaults())
        super().__init__(seed, nodes=3, node_engines={"0/node_2": self.own}, **settings)

    def nodes_of(self, engine: SimulatedEngine) -> list[str]:
        """The nodes of its running replicas."""
        return sorted(one.node for one in engine.seen() if one.state == "running")
