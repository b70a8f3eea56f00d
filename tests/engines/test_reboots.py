"""Three installed servers with systemd reboot in turn, while a client writes to MariaDB in a stack with copies.
Finally, one is cut off while its server is frozen.

RAFTYARD_REBOOTS limits the number of servers in each round, which begins with the one that runs the database.
"""

import os
import time
from collections.abc import Iterator
from itertools import pairwise

import pytest
from installed_cluster import ADDRESSES, PATIENCE_S, InstalledCluster, installed_cluster, say
from month.images import run_docker
from power_cuts import IS_POSSIBLE
from waiting import until
from yard_process import ROOT

from raftyard.actors.copies.leases import LOST_MS, STOP_MS
from raftyard.actors.copies.orders import ROUND_S

pytestmark = [
    pytest.mark.engines,
    pytest.mark.story,
    pytest.mark.release("reboots"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(1200),
]
REBOOTS = int(os.environ.get("RAFTYARD_REBOOTS", "3"))
IMAGE = "mariadb-core:10.11"
START = (
    "[ -d /data/mysql ] || mariadb-install-db --datadir=/data --force --skip-name-resolve; "
    "exec mariadbd --datadir=/data --user=root --socket=/tmp/socket --skip-grant-tables --skip-name-resolve"
)
COMPOSE = f"""
x-raftyard: {{copies: 2}}
services:
  db:
    image: {IMAGE}
    command: [sh, -c, "{START}"]
    ports: ["3306:3306"]
    volumes: [data:/data]
volumes:
  data:
"""
CLIENT = "timeout 3 mariadb --skip-column-names -uroot test"
WRITE = f"""
while sleep 0.2; do
    key=$(date +%s%N)
    {CLIENT} -h $0 -e "insert into orders values ($key)" 2>/dev/null && echo $key
done
"""


class Shop:
    """A customer orders through each server. The key of an order is the time at which it was sent."""

    def __init__(self, cluster: InstalledCluster) -> None:
        self.cluster = cluster
        command = "run", "--detach", "--network=host", IMAGE, "sh", "-c", WRITE
        self.customers = {address: run_docker(*command, address).decode().strip() for address in ADDRESSES}

    def query(self, address: str, sql: str) -> list[str] | None:
        command = f"{CLIENT} -h {address} -e '{sql}' && echo done; true"
        *rows, last = ["", *run_docker("exec", self.customers[address], "sh", "-c", command).decode().split()]
        return rows[1:] if last == "done" else None

    def list_orders(self, *addresses: str) -> list[int]:
        """List those that were acknowledged through these servers."""
        return sorted(int(key) for one in addresses for key in run_docker("logs", self.customers[one]).split())

    def wait_for_order(self, *addresses: str) -> None:
        now_ns = time.time_ns()
        until(lambda: any(key > now_ns for key in self.list_orders(*addresses)), PATIENCE_S)

    def find_lost_orders(self, address: str) -> list[int]:
        acknowledged = self.list_orders(*ADDRESSES)
        stored = set(until(lambda: self.query(address, "select id from orders"), PATIENCE_S))
        return [key for key in acknowledged if str(key) not in stored]

    def find_source(self) -> str:
        return until(lambda: [one for one in ADDRESSES if self.cluster.list_replicas(one, "shop_db")], PATIENCE_S)[0]

    def wait_for_heir(self) -> None:
        first = self.cluster.machines[ADDRESSES[0]]
        until(lambda: "ready for failover" in first.run("raftyard volume list").stdout, PATIENCE_S)


@pytest.fixture(scope="module")
def shop(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shop]:
    run_docker("import", ROOT / "build/engines/mariadb.tar", IMAGE)
    with installed_cluster(tmp_path_factory.mktemp("servers"), IMAGE) as cluster:
        first = ADDRESSES[0]
        cluster.machines[first].path("/srv/compose.yaml").write_text(COMPOSE)
        cluster.type(first, "raftyard stack deploy -f /srv/compose.yaml shop --yes --wait")
        shop = Shop(cluster)
        create = "create table if not exists orders (id bigint)"
        until(lambda: shop.query(first, create) is not None, PATIENCE_S)
        yield shop
        run_docker("rm", "--force", *shop.customers.values())


def reboot_server(shop: Shop, address: str, *, is_drained: bool) -> None:
    """Follow the manual. The server only returns once the others serve customers without it."""
    cluster, name, others = shop.cluster, f"server{address[-1]}", [one for one in ADDRESSES if one != address]
    shop.wait_for_order(*others)
    began_ns = time.time_ns()
    if is_drained:
        drain = f"raftyard node drain {name} --wait"
        if "no copy can take over" in cluster.type(others[0], drain):  # The host of the copy has only just returned.
            until(lambda: "can be rebooted" in cluster.type(others[0], drain), PATIENCE_S)
        assert not cluster.list_replicas(address, "shop_db")
    stopping_s = time.monotonic()
    cluster.machines[address].shut_down()
    say(f"{name} has shut down in {time.monotonic() - stopping_s:.1f} s")
    shop.wait_for_order(*others)
    keys = [began_ns, *[key for key in shop.list_orders(*others) if key > began_ns]]
    say(f"longest pause: {max(end - start for start, end in pairwise(keys)) / 1e9:.1f} s")
    cluster.power_on(address)
    until(lambda: cluster.machines[address].run("raftyard node list | grep -c ready").stdout == "3\n", PATIENCE_S)
    if is_drained:
        cluster.type(others[0], f"raftyard node activate {name}")


@pytest.mark.parametrize("is_drained", [False, True], ids=["plain", "drained"])
@pytest.mark.parametrize("lap", ["first", "second"])
def test_servers_reboot_in_turn_and_no_order_is_lost(shop: Shop, lap: str, is_drained: bool) -> None:
    shop.wait_for_heir()
    source = shop.find_source()

    for address in sorted(ADDRESSES, key=lambda one: one != source)[:REBOOTS]:
        reboot_server(shop, address, is_drained=is_drained)

    assert not shop.find_lost_orders(source)
    say(f"{len(shop.list_orders(*ADDRESSES))} orders are intact")
    shop.wait_for_heir()
    assert ".replaced-" not in shop.cluster.type(source, "raftyard volume list")
    until(lambda: shop.cluster.machines[source].run("raftyard status --exit-code").returncode == 0, PATIENCE_S)


def test_the_fence_closes_without_its_server(shop: Shop) -> None:
    cluster, source, began_ns = shop.cluster, shop.find_source(), time.time_ns()
    until(lambda: time.time_ns() > began_ns + 2 * ROUND_S * 1e9, PATIENCE_S)  # The copy needs the table of orders.
    shop.wait_for_heir()
    machine, others = cluster.machines[source], [one for one in ADDRESSES if one != source]
    machine.shell("systemctl kill --kill-whom main --signal STOP raftyard")
    frozen_ns = time.time_ns()
    until(lambda: shop.list_orders(source)[-1] > frozen_ns + (STOP_MS + LOST_MS) * 1e6, PATIENCE_S)
    say("orders continue while the server is frozen")

    with cluster.partitioned(source):
        cut_ns = time.time_ns()
        shop.wait_for_order(*others)
        last_ns = shop.list_orders(source)[-1]
        first_ns = min(key for key in shop.list_orders(*others) if key > cut_ns)
        say(f"last order after {(last_ns - cut_ns) / 1e9:.1f} s, next one after {(first_ns - cut_ns) / 1e9:.1f} s")
        assert last_ns < first_ns and not cluster.list_replicas(source, "shop_db")
        machine.shell("systemctl kill --kill-whom main --signal KILL raftyard")
        until(lambda: "This host has stopped shop" in machine.run("raftyard status").stdout, PATIENCE_S)
        say("the status reports the fence")

    shop.wait_for_heir()
    assert shop.find_source() != source
