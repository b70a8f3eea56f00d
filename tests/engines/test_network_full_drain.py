"""A stack with copies keeps writing on a nearly full disk, and its host is drained."""

import json
import shutil
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import pytest
from copied_site import COPIES, CopiedSite, DiskCluster
from power_cuts import IS_POSSIBLE
from shared_cluster import PATIENCE_S, Lab, print_logs
from waiting import until

pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("copies"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(600),
]
WRITER = """
trap 'echo stopped >>/data/stops; exit' TERM
while true; do
  [ -e /data/busy ] && dd if=/dev/zero of=/data/file bs=1M count=300 conv=notrunc,fsync 2>/dev/null
  sleep 0.1
done
"""
"""Overwrites the same file, which needs no further space unless a snapshot keeps the old content."""


@pytest.fixture
def shop(lab: Lab, tmp_path: Path) -> Iterator[CopiedSite]:
    cluster = DiskCluster(lab, ["busybox:1"], tmp_path)
    try:
        shop = CopiedSite(cluster, "shop", round_s=1.0)
        services = {"db": {"image": "busybox:1", "command": ["sh", "-c", WRITER], "volumes": ["db:/data"]}}
        file = tmp_path / "compose.json"
        file.write_text(json.dumps({"services": services, "volumes": {"db": {}}} | COPIES))
        shop.run("stack", "deploy", "-f", str(file), "shop", "--yes", "--wait")
        yield shop
    finally:
        print_logs(cluster.hosts)
        lab.close()


def test_a_drain_stops_the_writers_that_keep_a_full_host_from_syncing(shop: CopiedSite) -> None:
    source, target = shop.find_source(), shop.wait_for_heir()
    disk = Path(f"/proc/{source.pid}/root{source.folder}/docker")
    subprocess.run(["fallocate", "-l", str(shutil.disk_usage(disk).free - (300 << 20)), disk / "filler"], check=True)
    source.run("tc", "qdisc", "add", "dev", "lan", "root", "tbf", "rate", "120mbit", "burst", "256k", "latency", "20ms")
    shop.run("exec", "shop_db", "--", "touch", "/data/busy")
    until(lambda: "too full to keep a snapshot" in json.dumps(shop.ask("health")), 2 * PATIENCE_S)
    shop.show_status()
    shop.run("exec", "shop_db", "--", "sh", "-c", "echo paid >/data/order")
    began_s = time.time()

    shop.run("node", "drain", shop.nodes[source], "--wait")

    print(f"the drain took {time.time() - began_s:.0f} s")
    assert shop.find_source() is target
    shop.wait_for(lambda: shop.list_containers(target))
    assert shop.run("exec", "shop_db", "--", "cat", "/data/order", "/data/stops").split() == ["paid", "stopped"]
