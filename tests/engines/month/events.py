"""What happens to a shop on three hosts in an ordinary month. Nobody repairs anything by hand."""

import json
import os
import shutil
from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path
from random import Random
from typing import Any

from inside_replicas import printed
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

from .visitors import DIRECT, FRONT, Visitors, request


@dataclass(frozen=True)
class Application:
    """`prefix` precedes the paths for orders. `calm_rounds` of visits without a failure mean that it has recovered."""

    folder: str
    prefix: str
    calm_rounds: int
    changes: tuple[tuple[str, str], ...] = ()
    """Replacements in its Compose file."""


DJANGO = Application("shop", prefix="", calm_rounds=20)
WITH_STANDBYS = replace(
    DJANGO,
    changes=(
        ("  db:\n    image:", "  db:\n    x-raftyard: {standbys: 2}\n    image:"),
        ("  redis:\n    image:", "  redis:\n    volumes: [cache:/data]\n    image:"),
        ("\nvolumes:\n", "\nvolumes:\n  cache: {x-raftyard: {anywhere: true}}\n"),
    ),
)
SMALL = Application("small_shop", prefix="/cgi-bin", calm_rounds=3)


class Shop:
    """The stack `shop`, with visitors once it is open."""

    def __init__(self, cluster: SharedCluster, application: Application, folder: Path, seed: int = 0) -> None:
        self.cluster, self.application = cluster, application
        self.chance = Random(seed)
        self.variables = {"RELEASE": "1", "BACKUPS": str(folder / "backups")}
        self.folder = Path(shutil.copytree(Path(__file__).with_name(application.folder), folder / "shop"))
        for old, new in application.changes:
            file = self.folder / "compose.yaml"
            file.write_text(file.read_text().replace(old, new))
        self.deploy("--wait")
        addresses = [host.address for host in cluster.hosts]
        until(lambda: all(request(one, name)[0] == "200" for one in addresses for name in (FRONT, DIRECT)), PATIENCE_S)
        self.visitors = Visitors(addresses, f"{application.prefix}/order")

    def close(self) -> None:
        self.visitors.close()

    def raftyard(self, *words: str) -> None:
        api = {"RAFTYARD_API": f"http://{self.cluster.hosts[0].address}:8000", "TOKEN": "benchmark"}
        printed(os.environ | api | self.variables, *words, program=self.cluster.program)

    def deploy(self, *options: str) -> None:
        self.raftyard("stack", "deploy", str(self.folder / "compose.yaml"), "shop", *options)

    def hosts_of(self, service: str) -> list[Host]:
        label = f"label=raftyard.service=shop_{service}"
        return [host for host in self.cluster.hosts if host.docker("ps", "--quiet", "--filter", label)]

    def without_data(self) -> Host:
        """One of the hosts that the shop can do without."""
        needed = self.hosts_of("db") + self.hosts_of("redis")
        return self.chance.choice([host for host in self.cluster.hosts if host not in needed])

    def other_than(self, host: Host) -> Host:
        return next(other for other in self.cluster.hosts if other is not host)

    def node(self, host: Host) -> str:
        nodes = self.cluster.ask(host, "GET", "stats")["nodes"]
        return next(node["id"] for node in nodes if node["address"].startswith(f"{host.address}:"))

    def containers(self) -> set[str]:
        listed = ("ps", "--quiet", "--filter", "label=raftyard.service")
        return {id for host in self.cluster.hosts for id in host.docker(*listed).split()}

    def health(self, host: Host) -> Any:
        return self.cluster.ask(host, "GET", "health")

    def wait_until_served(self, without: str = "") -> None:
        self.visitors.wait_until_served(self.application.calm_rounds, without)

    def lost_orders(self, host: Host | None = None) -> set[str]:
        acknowledged = set(self.visitors.orders)
        status, body = request((host or self.cluster.hosts[0]).address, DIRECT, f"{self.application.prefix}/orders")
        assert status == "200" and acknowledged
        return acknowledged - set(json.loads(body))


def release(shop: Shop) -> None:
    shop.variables["RELEASE"] = str(3 - int(shop.variables["RELEASE"]))
    shop.deploy("--wait")


def hiccup(shop: Shop) -> Host:
    """A host is cut off until the others have noticed."""
    host = shop.without_data()
    node = shop.node(host)
    with shop.cluster.cut_off(host):
        until(lambda: any(node in one["sentence"] for one in shop.cluster.problems(shop.other_than(host))), PATIENCE_S)
    return host


def restart_servers(shop: Shop) -> None:
    for host in shop.chance.sample(shop.cluster.hosts, 3):
        shop.cluster.stop(host)
        shop.cluster.serve(host, "serve")
        until(lambda host=host: shop.cluster.is_complete(host), PATIENCE_S)


def drain(shop: Shop) -> None:
    host = shop.without_data()
    node = shop.node(host)
    shop.raftyard("node", "drain", node)
    until(lambda: host not in shop.hosts_of("web") + shop.hosts_of("nginx"), PATIENCE_S)
    shop.raftyard("node", "activate", node)


def power_cut(shop: Shop) -> Host:
    """The host stays off until its replicas have been replaced."""
    host = shop.without_data()
    others = [other for other in shop.cluster.hosts if other is not host]
    web = ("ps", "--quiet", "--filter", "label=raftyard.service=shop_web")
    with shop.cluster.without_power(host):
        until(lambda: sum(len(other.docker(*web).split()) for other in others) >= 3, PATIENCE_S)
        shop.wait_until_served(without=host.address)
    return host


def backup(shop: Shop) -> None:
    shop.raftyard("volume", "backup", "shop_db")


def move_database(shop: Shop) -> None:
    shop.raftyard("volume", "move", "shop_db", shop.node(shop.without_data()))


def reboot_database(shop: Shop) -> Host:
    """The host stays off until it is considered down."""
    (host,) = shop.hosts_of("db")
    node, other = shop.node(host), shop.other_than(host)

    def is_down() -> bool:
        nodes = shop.cluster.ask(other, "GET", "stats")["nodes"]
        return any(one["id"] == node and one["status"] == "down" for one in nodes)

    with shop.cluster.without_power(host):
        until(is_down, PATIENCE_S)
    return host


def wrong_port(shop: Shop) -> None:
    """nginx is pointed at a port where nothing listens, until every host says that its requests fail."""
    file = shop.folder / "nginx.conf"
    text = file.read_text()
    file.write_text(text.replace("web:8000", "web:8001"))
    shop.deploy()
    until(lambda: shop.visitors.failed(-3), PATIENCE_S)
    headline = "Most requests to shop_nginx fail"
    until(lambda: all(headline in shop.health(host)["headline"] for host in shop.cluster.hosts), PATIENCE_S)
    file.write_text(text)
    shop.deploy()


@dataclass(frozen=True)
class Event:
    happen: Callable[[Shop], Host | None]
    """Returns the host that could not answer its own visitors, if there was one."""
    outage_s: float
    """For how long visitors of the other hosts may see failures. 0: not a single request fails."""
    replaces: bool = True
    """Whether replicas may be replaced."""


EVENTS = {
    "release": Event(release, 0),
    "hiccup": Event(hiccup, 6, replaces=False),
    "restart-servers": Event(restart_servers, 0, replaces=False),
    "drain": Event(drain, 0),
    "power-cut": Event(power_cut, 6),
    "backup": Event(backup, 15, replaces=False),
    "move-database": Event(move_database, 20),
    "reboot-database": Event(reboot_database, 60),
    "wrong-port": Event(wrong_port, 90),
}
