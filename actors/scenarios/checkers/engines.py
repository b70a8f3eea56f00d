"""Containers on an engine run once, according to the engine itself instead of its clients."""

from ...runtimes.simulated.runtime import SimulatedEngine
from .base import Checker


class ContainersRunOnce(Checker):
    """Checks the simulated engines."""

    name = "containers-run-once"
    promise = "no task has two running containers, and none is started again after it has ended"

    def passed(self, t_ns: int) -> None:
        for engine in self._list_engines():
            if engine.broken:
                raise self.broken(engine.broken[0])

    def _list_engines(self) -> list[SimulatedEngine]:
        engines = [self.inside.engine, *self.inside.own_engines()]
        return [engine for engine in engines if isinstance(engine, SimulatedEngine)]

    def why_impossible(self) -> str | None:
        return None if self._list_engines() else "there is no container engine; add `hosts` or `engine` to `cluster`"

    def why_unexercised(self) -> str | None:
        return None if any(engine.starts for engine in self._list_engines()) else "no container was started"

    def ended(self) -> None:
        self.passed(0)
