"""A shop on three simulated hosts, with a database that is backed up, uploads that are not, and domains."""

import random
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Any

from cluster_hosts import ClusterHosts, OneHost
from msgspec.structs import replace

from raftyard.actors.ingress.domains.issuer import Obtained
from raftyard.actors.ingress.domains.publisher import Websites
from raftyard.actors.ingress.domains.web_server import SimulatedWebServer
from raftyard.actors.ingress.ports.proxy_interface import SimulatedProxy
from raftyard.actors.other_hosts.host_table import HostTable
from raftyard.actors.problems.domains import PENDING
from raftyard.actors.requests import ChangeSettings, ChangeStack, DescribeServices, DescribeVolumes
from raftyard.actors.runtimes.interface import MachineUsage
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.specs.constraints import Machine
from raftyard.actors.state.values.certificates import CertificateRecord

HOSTNAMES = {"a": "alder", "b": "birch", "c": "cedar"}
DAY_S = 86_400


class Issuer:
    """Issues certificates for 90 days, except for domains that begin with `new`."""

    port = 0

    def obtain(self, domains: Collection[str], known: Sequence[CertificateRecord], now_s: float) -> Obtained:
        end_ms = int(now_s + 90.5 * DAY_S) * 1_000
        missing = [name for name in domains if not name.startswith("new") and all(one.name != name for one in known)]
        facts: dict[str, Any] = {"source": "acme", "pem": "chain and key", "expires_ms": end_ms, "renew_ms": end_ms}
        made = tuple([(CertificateRecord(name=name, names=(name,), digest=name, **facts), "") for name in missing])
        return Obtained(made, {name: PENDING for name in domains if name.startswith("new")})

    def close(self) -> None:
        """Nothing runs."""


def shop(schedule: str = "", to: str = "sftp:nas:/srv") -> dict[str, Any]:
    """Its files have to stay on cedar."""

    def on(hostname: str) -> dict[str, Any]:
        return {"placement": {"constraints": [f"node.hostname=={hostname}"]}}

    def at(*domains: str) -> dict[str, Any]:
        return {"x-raftyard": {"domains": [f"{domain}:80" for domain in domains]}}

    backup = {"to": to, "password": "secret"} | ({"schedule": schedule} if schedule else {})
    services = {
        "db": {"image": "postgres", "volumes": ["data:/data"], **at("admin.example.com")},
        "files": {"image": "files", "volumes": ["uploads:/data"], "deploy": on("cedar")},
        "web": {"image": "web", "deploy": {"replicas": 3}, **at("shop.example.com", "new.example.com")},
    }
    services["db"]["x-raftyard"]["domains"] += [{"name": "www.example.com", "redirect": "shop.example.com"}]
    return {"services": services, "volumes": {"data": {"x-raftyard": {"backup": backup}}, "uploads": None}}


class ShopHosts(ClusterHosts):
    """All replicas run. The data of the database is on birch."""

    def __init__(self, schedule: str = "") -> None:
        super().__init__(has_engines=True)
        self.until(lambda: len(self.voters("a")) == 3)
        self.ask("a", ChangeSettings(body={"replace_after_s": 1}))
        first = shop(schedule)
        first["services"]["db"]["deploy"] = {"placement": {"constraints": ["node.hostname==birch"]}}
        for body in (first, shop(schedule)):
            self.ask("a", ChangeStack(stack="shop", body=body))
            self.soon(lambda: sum(one["running"] for one in self.ask("a", DescribeServices())["results"]) == 5)

    request_logs: Path | None = None
    """Has a folder with the request log of each host."""

    def start(self, name: str, table: HostTable | None = None) -> None:
        if table is not None:
            number, engine = "abc".index(name), SimulatedEngine(random.Random(name))
            engine.machine = MachineUsage(
                cores=4,
                cpu_percent=12.0 + 20 * number,
                memory_mib=2_048 * (number + 1),
                memory_total_mib=8_192,
                disk_free_mib=61_440 - 20_480 * number,
                disk_total_mib=81_920,
            )
            if self.hosts:
                engine.volumes.repositories = self.repositories
            else:
                self.repositories = engine.volumes.repositories
            host = self.hosts[name] = OneHost(number, table, None, engine)
            folder = None if self.request_logs is None else self.request_logs / name
            host.settings = replace(
                host.settings,
                machine=Machine(hostname=HOSTNAMES[name]),
                proxy=SimulatedProxy(),
                websites=Websites(server=SimulatedWebServer(disk=host.disk), issuer=Issuer(), request_log=folder),
            )
        super().start(name)
        if name == "a":
            self.repositories.epoch_ns = self.system(name).wall_ns

    def kill(self, name: str, **how: bool) -> None:
        """As with a real transport, the others know that they have no connection to it."""
        super().kill(name, **how)
        lost = {host.table.me: "no connection" for host in self.hosts.values() if host.system is None}
        for host in self.hosts.values():
            host.table.problems = lambda: lost

    def soon(self, holds: Any, within_s: float = 60.0) -> None:
        """Like `until`, for conditions that ask questions, which cost more than a tenth of a second does."""
        end = self.now_s + within_s
        while not holds():
            assert self.now_s < end, f"not within {within_s} s"
            self.run(0.2)

    def volumes(self) -> dict[str, Any]:
        return {one["name"]: one for one in self.ask("a", DescribeVolumes(sizes=False))["results"]}
