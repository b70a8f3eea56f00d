"""Three simulated hosts with containers, and the different ways in which one of them can fall silent."""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from cluster_hosts import ClusterHosts

from raftyard.actors import Virtual
from raftyard.actors.requests import DescribeHealth
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.values.task_states import TaskState


class FailingHosts(ClusterHosts):
    """Besides these faults, there is `cut_off`."""

    def __init__(self) -> None:
        self._bursts_s: dict[str, float] = {}
        self._owed_s: dict[str, float] = {}
        super().__init__(has_engines=True)
        self.until(lambda: len(self.voters("a")) == 3)
        self.until(lambda: self.node("a", "node_0").state.node_table().is_real.all())

    def engine(self, name: str) -> SimulatedEngine:
        engine = self.hosts[name].engine
        assert engine is not None
        return engine

    @contextmanager
    def dead_server(self, name: str) -> Iterator[None]:
        """Its connections close, and its containers keep running."""
        self.kill(name)
        yield
        self.start(name)

    @contextmanager
    def dead_host(self, name: str) -> Iterator[None]:
        """Its containers end, too, and nobody is told."""
        engine = self.engine(name)
        engine.restart(self.system(name).now_ns, 0, loses_replicas=True, exit_code=255)
        self.kill(name, closes_connections=False)
        yield
        self.start(name)

    @contextmanager
    def slow_server(self, name: str, every_s: float) -> Iterator[None]:
        """It only gets the processor this often, and then catches up."""
        self._bursts_s[name] = every_s
        yield
        del self._bursts_s[name]

    def _run_host(self, name: str, system: Virtual) -> None:
        owed_s = self._owed_s.pop(name, 0.0) + self.step_s
        if owed_s < self._bursts_s.get(name, 0.0):
            self._owed_s[name] = owed_s
        else:
            system.run(owed_s)


def running(hosts: ClusterHosts, service: str = "shop_web") -> dict[int, str]:
    """The nodes of the running replicas by their IDs, as the first host knows them."""
    state = hosts.node("a", "node_0").state
    tasks = state.desired_tasks(service).at_least(TaskState.RUNNING)
    return dict(zip(tasks.ids.tolist(), state.node_table().names(tasks.nodes.tolist()), strict=True))


def kinds(hosts: ClusterHosts, by: str = "a") -> list[str]:
    health: Any = hosts.ask(by, DescribeHealth())
    return [problem["kind"] for problem in health["problems"]]
