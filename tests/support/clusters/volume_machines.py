"""A cluster whose nodes each have a simulated engine with volumes."""

from random import Random

from checked_yard import CheckedYard

from raftyard.actors.requests import ChangeStack, DescribeVolume, DescribeVolumes
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.runtimes.simulated.volumes import SimulatedVolume
from raftyard.actors.system import Virtual


class Machines(CheckedYard):
    """Three nodes with an engine each. They have reported their volumes, unless everything has just started."""

    def __init__(self, *with_data: str, has_just_started: bool = False) -> None:
        self.with_data = with_data
        self.has_just_started = has_just_started
        self.engines = {f"node_{i}": SimulatedEngine(Random(f"{i}")) for i in range(3)}
        for node in with_data:
            self.engines[node].volumes.named["shop_data"] = SimulatedVolume()
        own = {f"0/{name}": engine for name, engine in self.engines.items() if name != "node_0"}
        shared = {"container": self.engines["node_0"]}
        super().__init__(Virtual(seed=1, raise_crashes=True), nodes=3, engines=shared, node_engines=own, home="home")

    def __enter__(self) -> Machines:
        super().__enter__()
        if not self.has_just_started:
            self.run(2)
            self.until(lambda: self.nodes_with_data() == [*self.with_data], 30)
        return self

    def deploy(self, replicas: int = 1) -> None:
        db = {"image": "postgres", "volumes": ["data:/data"], "deploy": {"replicas": replicas}}
        self.ask(ChangeStack(stack="shop", body={"services": {"db": db}, "volumes": {"data": None}}))

    def where(self) -> list[str]:
        return [name for name, engine in self.engines.items() for one in engine.seen() if one.state == "running"]

    def copies(self) -> dict[str, str]:
        volume = self.ask(DescribeVolume(volume="shop_data"))
        return {node: copy["data"] for copy in volume["copies"] for node in copy["nodes"]}

    def nodes_with_data(self) -> list[str]:
        found = self.ask(DescribeVolumes())["results"]
        return sorted(node for volume in found for copy in volume["copies"] for node in copy["nodes"])
