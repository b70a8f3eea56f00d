"""Three simulated hosts with a web service on each and a database on b, whose parts can be broken."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from cluster_hosts import identity
from failing_hosts import FailingHosts
from msgspec.structs import replace

from raftyard.actors import Virtual
from raftyard.actors.messages.conditions import HOST_CONDITIONS, ProbeResult
from raftyard.actors.requests import (
    ChangeStack,
    DescribeHealth,
    DescribeMachines,
    DescribeService,
    UpdateNodeRequest,
)
from raftyard.actors.state.machine import ClusterState


class BrokenHosts(FailingHosts):
    """Host a is never broken, so its state is always current."""

    step_s = 0.01

    def __init__(self) -> None:
        self._faults: dict[str, ProbeResult] = {}
        super().__init__()
        self.deploy()
        self.within(10, lambda: [self.running(name) for name in "abc"] == [["web"], ["db", "web"], ["web"]])
        self.within(10, self.is_well)

    def deploy(self, web: str = "web:1", db: str = "db:1", replicas: int = 3, order: str = "start-first") -> None:
        on_b = {"constraints": [f"node.id=={self.node_of('b')}"]}
        services = {
            "web": {"image": web, "deploy": {"replicas": replicas, "update_config": {"order": order}}},
            "db": {"image": db, "volumes": ["data:/data"], "deploy": {"placement": on_b}},
        }
        self.ask("a", ChangeStack(stack="shop", body={"services": services, "volumes": {"data": None}}))

    def drain(self, name: str) -> None:
        self.ask("a", UpdateNodeRequest(node=self.node_of(name), body={"availability": "drain"}))

    def within(self, limit_s: float, holds: Callable[[], Any]) -> None:
        """Like `until`, for conditions that take time to check."""
        end_s = self.now_s + limit_s
        while not holds():
            assert self.now_s < end_s, f"not within {limit_s} s: {self.health('a')['problems']}"
            self.run(0.25)

    # -- faults

    def end_replica(self, name: str, service: str) -> None:
        tasks = [one.key.task for one in self.engine(name).seen() if one.service == f"shop_{service}"]
        assert self.engine(name).lose(self.system(name).now_ns, tasks)

    @contextmanager
    def fault(self, name: str, part: Any, subject: str = "") -> Iterator[None]:
        """A probe reports this part."""
        self._faults[name] = ProbeResult(part=part, subject=subject, fault="it does not answer")
        yield
        self.system(name).send(HOST_CONDITIONS, replace(self._faults.pop(name), fault=""))

    def _run_host(self, name: str, system: Virtual) -> None:
        if name in self._faults and self.now_s % 1 < self.step_s:
            system.send(HOST_CONDITIONS, self._faults[name])
        super()._run_host(name, system)

    # -- what can be seen

    @property
    def state(self) -> ClusterState:
        return self.node("a", "node_0").state

    def node_of(self, name: str) -> str:
        return next(node.name for node in self.state.nodes() if (node.host_id or identity("a")) == identity(name))

    def record(self, name: str) -> tuple[str, str]:
        node = self.state.node(self.node_of(name))
        return node.status, node.health

    def running(self, name: str) -> list[str]:
        """The services of the containers that run on a host."""
        return sorted(one.service.removeprefix("shop_") for one in self.engine(name).seen() if one.state == "running")

    def tasks(self) -> list[int]:
        return [task for name in ("shop_web", "shop_db") for task in self.state.desired_tasks(name).ids.tolist()]

    def service(self, name: str) -> Any:
        return self.ask("a", DescribeService(service=f"shop_{name}"))

    def health(self, name: str) -> Any:
        return self.ask(name, DescribeHealth())

    def is_well(self) -> bool:
        return self.health("a")["level"] == "ok"

    def machine(self, name: str) -> Any:
        return next(one for one in self.ask("a", DescribeMachines())["results"] if one["host"] == identity(name))
