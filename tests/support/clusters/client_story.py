"""A random story of an application that fails its clients, and of what the status says about it."""

import random
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

from failing_hosts import FailingHosts

from raftyard.actors.ingress.ports.proxy_interface import PortKey, SimulatedProxy
from raftyard.actors.requests import ChangeService, DescribeHealth
from raftyard.actors.runtimes.interface import PortCheck

HOSTS = "abc"
UNNOTICED_S, RECOVERED_S = 15, 30
PATIENCE_S = 10
"""After this time, a client without an answer gives up, and the proxy counts it."""
WEB = {"image": "web", "replicas": 2, "ports": [{"published": 8080, "target": 80, "mode": "ingress"}]}


class VisitedHosts(FailingHosts):
    """Each has a proxy, which outlives its server."""

    def __init__(self) -> None:
        self.proxies = {name: SimulatedProxy() for name in HOSTS}
        self._losses: random.Random | None = None
        super().__init__()

    def proxy_for(self, name: str) -> SimulatedProxy:
        return self.proxies[name]

    @contextmanager
    def losing_messages(self, name: str) -> Iterator[None]:
        """A tenth of those between all hosts."""
        self._losses = random.Random(name)
        yield
        self._losses = None

    def _send(self, sender: str, to: str, message: Any) -> bool:
        return (self._losses is not None and self._losses.random() < 0.1) or super()._send(sender, to, message)


class ClientStory:
    """Each second, every host gets one client."""

    def __init__(self, seed: int) -> None:
        self.chance = random.Random(f"client story/{seed}")
        self.hosts = VisitedHosts()
        self.fault = ""
        self.began_s = 0.0
        self.failed_s: float | None = None
        """When the first client of this outage has failed."""

    def tell(self, outages: int) -> None:
        with self.hosts:
            self.hosts.ask("a", ChangeService(service="web", body=WEB))
            self.recover()
            self.visit_for(3)
            for _ in range(outages):
                self.outage()
                self.recover()

    def outage(self) -> None:
        hosts = self.hosts
        self.set_fault(self.chance.choice(("errors", "errors", "frozen", "closed")))
        self.visit_for(self.chance.randint(0, 12))
        trouble = self.chance.choice((hosts.cut_off, hosts.dead_server, hosts.losing_messages, nullcontext))
        with trouble(self.chance.choice(HOSTS)):
            self.visit_for(self.chance.randint(1, 6))
        while self.failed_s is None or hosts.now_s - self.failed_s < UNNOTICED_S + 2:
            self.visit_for(1)

    def recover(self) -> None:
        self.set_fault("")
        while self.levels() != ["ok"] * len(HOSTS):
            assert self.hosts.now_s - self.began_s < RECOVERED_S, f"not well again: {self.levels()}"
            self.visit_for(1)

    def set_fault(self, fault: str) -> None:
        self.fault, self.began_s, self.failed_s = fault, self.hosts.now_s, None
        for name in HOSTS:
            self.hosts.engine(name).ports["web"] = PortCheck(closed=(80,) if fault == "closed" else ())

    def visit_for(self, seconds: int) -> None:
        for _ in range(seconds):
            for proxy in self.hosts.proxies.values():
                for port in proxy.served:
                    self.visit(proxy, port)
            self.hosts.run(1)
            if self.failed_s is not None and self.hosts.now_s - self.failed_s >= UNNOTICED_S:
                assert "ok" not in self.levels(), f"all is well, although clients fail: {self.fault}"

    def visit(self, proxy: SimulatedProxy, port: PortKey) -> None:
        """Send a client to a port. If its host has no replica, that of another host counts its answer."""
        counts = proxy.counted.setdefault(port, {"answers": {"2xx": 0}, "refused": 0, "unserved": 0})
        server = next((other for other in (proxy, *self.hosts.proxies.values()) if other.served.get(port)), None)
        if server is None:
            return
        address = server.served[port][0].host, server.served[port][0].port
        of_replicas = server.counted.setdefault(port, {"answers": {"2xx": 0}, "refused": 0, "unserved": 0})
        if not self.fault:
            counts["answers"]["2xx"] += 1
            of_replicas.setdefault("replicas", []).append((*address, 1, 0))
            return
        counts["refused"] += self.fault == "closed"
        if self.fault == "errors":
            of_replicas.setdefault("replicas", []).append((*address, 0, 1))
        elif self.hosts.now_s - self.began_s < PATIENCE_S:
            return
        elif self.fault == "frozen":
            of_replicas.setdefault("paths", []).append((*address, 0, 1))
        else:
            counts["unserved"] += 1
        self.failed_s = self.failed_s or self.hosts.now_s

    def levels(self) -> list[str]:
        """What the hosts say whose servers run."""
        asked = [self.hosts.later(name, DescribeHealth()) for name in HOSTS if self.hosts.hosts[name].system]
        self.hosts.until(lambda: all(one.kept for one in asked), 15)
        return [one.result()["level"] for one in asked]
