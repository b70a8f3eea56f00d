"""Each part of one host breaks in each way while the real shop has visitors. `bash .ci/long broken-hosts` prints the
times of detection and recovery. RAFTYARD_FAULTS selects rows, such as `engine gone,disk full`."""

import os
import time
from contextlib import closing
from pathlib import Path

import pytest
from month.events import DJANGO, Shop
from month.faults import FAULTS, Fault, dns_server, prepare_host
from month.visitors import summary
from shared_cluster import PATIENCE_S, SharedCluster
from waiting import until

from benchmarks._hosts import Host

pytestmark = [pytest.mark.engines, pytest.mark.release("broken-hosts"), pytest.mark.timeout(1800)]

LIMIT_S = 30
CALM_ROUNDS = 5


def measure(shop: Shop, fault: Fault) -> dict[str, float | None]:
    """Return after how many seconds the fault is named or repaired, other hosts serve all visitors, and the status is
    well again after the repair."""
    host = shop.without_data()
    hosts, other = shop.cluster.hosts, shop.other_than(host)

    def is_named() -> bool:
        problems = shop.health(other)["problems"]
        return any(one["kind"].startswith(fault.kind) and host.address in one["sentence"] for one in problems)

    def is_well() -> bool:
        return all(shop.health(one)["level"] in ("ok", "changing") for one in hosts)

    breaking = fault.happen(shop, host)
    first, began_s = len(shop.visitors.rounds), time.monotonic()
    with breaking:
        if fault.kind:
            until(is_named, PATIENCE_S)
        named_s = None if fault.passes else time.monotonic() - began_s
        print(shop.health(other)["headline"])
        shop.visitors.wait_until_served(CALM_ROUNDS, without=host.address)
    repaired_s = time.monotonic()
    until(is_well, PATIENCE_S)
    well_s = time.monotonic() - repaired_s
    shop.visitors.wait_until_served(CALM_ROUNDS)
    failed = shop.visitors.failed(first, without=host.address)
    print(f"others: {summary(failed)}; all: {summary(shop.visitors.failed(first))}")
    return {"named": named_s, "served": failed[-1].time_s - began_s if failed else 0.0, "well": well_s}


def test_every_broken_part_is_named_avoided_and_forgotten(shop_hosts: list[Host], tmp_path: Path) -> None:
    for host in shop_hosts:
        prepare_host(host)
    names = os.environ["RAFTYARD_FAULTS"].split(",") if "RAFTYARD_FAULTS" in os.environ else [*FAULTS]
    cluster, late = SharedCluster(shop_hosts, ALLOW_MOUNTS=str(tmp_path / "backups")), []
    with dns_server(), closing(Shop(cluster, DJANGO, tmp_path)) as shop:
        for name in names:
            until(lambda: len(shop.hosts_of("web")) == 3, PATIENCE_S)
            times = measure(shop, FAULTS[name])
            cells = ["" if one is None else f"{one:.0f} s" for one in times.values()]
            print(f"| {name} | {' | '.join(cells)} |", flush=True)
            late += [f"{name}: {what} after {one:.0f} s" for what, one in times.items() if one and one > LIMIT_S]
        assert not shop.lost_orders()
    assert not late
