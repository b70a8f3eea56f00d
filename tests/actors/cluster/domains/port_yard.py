"""A cluster in virtual time whose services have published ports."""

from collections.abc import Callable
from typing import Any

from engine_yard import EngineYard

from raftyard.actors.ingress.ports.backend import Backend
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.state.specs.service import HostPort

HTTP: dict[str, Any] = {"ports": [{"published": 8080, "target": 80, "mode": "ingress"}]}


class PortYard(EngineYard):
    """An engine with a proxy in front."""

    def __init__(self, refuse: Callable[[HostPort], str] = lambda _: "") -> None:
        self.proxy = SimulatedProxy(refuse)
        super().__init__(proxy=self.proxy)

    def behind(self) -> set[Backend]:
        """Who gets clients."""
        return {backend for backends in self.proxy.served.values() for backend in backends}

    def running(self) -> set[Backend]:
        """Who could take them."""
        running = [one for one in self.engine.seen() if one.state == "running"]
        return {Backend(host=one.address, port=port) for one in running for _, port in one.ports}
