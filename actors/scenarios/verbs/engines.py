"""The verb `engine`, which makes the simulated engine for containers fail."""

from collections.abc import Callable
from typing import Any

import msgspec

from ...faults.warnings import FaultsByKind
from ...runtimes.simulated.runtime import SimulatedEngine
from ..format import EngineFault
from ..quantities import ns_of, share_of
from ..stage import Fault, Stage, StepFailed

_RESTART_S = 1.0


class EngineVerbs(Stage):
    """A single engine runs the containers of all nodes, as on one machine. With separate hosts, the verb applies to
    the engines of all of them."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._engine_layers: dict[int, tuple[list[SimulatedEngine], dict[str, Any]]] = {}

    def engine(
        self,
        *,
        slow: str | float | None = None,
        slow_pulls: str | float | None = None,
        lost_events: str | float | None = None,
        ignored_signals: str | float | None = None,
        away: bool | None = None,
        restart: bool = False,
        lose_containers: bool = False,
        out_of_memory: int = 0,
        for_: str | float | None = None,
    ) -> Fault:
        """Make the engine slow (every call or every pull takes this long), lose a fraction of its events, or make a
        fraction of new containers ignore their stop signal. Make it unreachable while containers keep running.
        Restart it, with or without losing its containers. Kill this many containers because they are out of memory."""
        engines = self._list_engines()
        if not engines:
            raise StepFailed("engine: replicas are simulated by the nodes; start the cluster with a simulated engine")
        if self.orchestrator_settings.node_engines:
            raise StepFailed("engine: each node has its own engine; use `crash`, or remove `per_node`")
        times = {"call_ms": slow, "slow_pull_ms": slow_pulls}
        shares = {"lost_events": lost_events, "ignored_signals": ignored_signals}
        changed: dict[str, Any] = {name: ns_of(time) / 1e6 for name, time in times.items() if time is not None}
        changed |= {name: share_of(share) for name, share in shares.items() if share is not None}
        if slow_pulls is not None:
            changed["slow_pull"] = 1.0
        if away is not None:
            changed["is_away"] = away
        if not changed and not restart and not lose_containers and not out_of_memory:
            raise ValueError(f"engine: nothing happens; add one of {', '.join(EngineFault.__struct_fields__)}")
        self.prepare_fault()
        undo = self._worsen_engines(engines, changed)
        for engine in engines:
            if restart or lose_containers:
                engine.restart(self.now_ns, _RESTART_S, loses_replicas=lose_containers)
            if out_of_memory:
                engine.kill(self.now_ns, out_of_memory)
        return self.fault("engine", ["the engine"], undo, for_)

    def _list_faults(self) -> FaultsByKind:
        is_faulty = any(changed for _, changed in self._engine_layers.values())
        return {"engine fault": ["all nodes"] if is_faulty else [], **super()._list_faults()}

    def _list_engines(self) -> list[SimulatedEngine]:
        self.start()
        if self.hosts is not None:
            return [host.engine for host in self.hosts.hosts]
        engine = self.orchestrator_settings.engines.get("container")
        return [engine] if isinstance(engine, SimulatedEngine) else []

    def _worsen_engines(self, engines: list[SimulatedEngine], changed: dict[str, Any]) -> Callable[[], None]:
        """Change fields of the engines' faults. Returns the function that undoes this."""
        number = self.new_number()
        self._engine_layers[number] = engines, changed
        self._apply_engine_layers(engines)

        def undo() -> None:
            if self._engine_layers.pop(number, None) is not None:
                self._apply_engine_layers(engines)

        return undo

    def _apply_engine_layers(self, engines: list[SimulatedEngine]) -> None:
        for engine in engines:
            faults = engine.good
            for affected, changed in self._engine_layers.values():
                if engine in affected:
                    faults = msgspec.structs.replace(faults, **changed)
            engine.faults = faults

    def repair_engine(self) -> None:
        """End all faults of engines."""
        if self._engine_layers:
            self._engine_layers.clear()
            self._apply_engine_layers(self._list_engines())
