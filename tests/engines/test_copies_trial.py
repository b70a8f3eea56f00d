"""Faults hit the host of a stack with copies as soon as the status says that all is well, while customers order through
all three hosts. Another host has to continue, and the old one must not acknowledge anything after that.

RAFTYARD_CUTS and RAFTYARD_PARTITIONS are the numbers of power cuts and partitions, and RAFTYARD_OTHER_FAULTS is the
number of each other kind. The kinds take turns, and each fault prints a line of figures.
"""

import os
import time
from collections.abc import Iterator
from functools import partial
from itertools import zip_longest
from pathlib import Path
from random import Random

import pytest
from campaign_slices import IS_FULL
from copied_site import (
    COPIES,
    MAX_LOST_S,
    MAX_OUTAGE_S,
    CopiedSite,
    Customers,
    DiskCluster,
    Takeover,
    cause_takeover,
    count_received_mib,
    measure_gap_s,
    measure_loss_s,
    measure_outage_s,
)
from month.images import build_images
from power_cuts import IS_POSSIBLE
from shared_cluster import Lab, print_logs

from raftyard.actors.copies.decisions import MAX_LAG_MS
from raftyard.actors.copies.orders import ROUND_S

CUTS = int(os.environ.get("RAFTYARD_CUTS", 50 if IS_FULL else 3))
PARTITIONS = int(os.environ.get("RAFTYARD_PARTITIONS", 20 if IS_FULL else 2))
OTHERS = int(os.environ.get("RAFTYARD_OTHER_FAULTS", 4 if IS_FULL else 1))
FAULTS = {
    "shutdown": (OTHERS, 0.0),
    "dead server": (OTHERS, 50.0),
    "two in a row": (OTHERS, 45.0),
    "slow link": (OTHERS, MAX_LAG_MS / 1_000),
    "frozen server": (OTHERS, 50.0),
    "cut": (CUTS, MAX_LOST_S),
    "partition": (PARTITIONS, 30.0),
}
"""How often each happens, and how many seconds of writes it may lose. Without its server, a source sends no copies."""
pytestmark = [
    pytest.mark.engines,
    pytest.mark.release("copies-trial"),
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(600 + 240 * sum(count for count, _ in FAULTS.values())),
]


@pytest.fixture
def kiosk(lab: Lab, tmp_path: Path) -> Iterator[CopiedSite]:
    build_images("blog")
    cluster = DiskCluster(lab, [*build_images("kiosk"), "mariadb:10.11", "redis:7"], tmp_path)
    yield CopiedSite(cluster, "kiosk", round_s=0.25)
    print_logs(cluster.hosts)
    lab.close()


def slow_down(kiosk: CopiedSite) -> None:
    """Give the source a slow link and a large file to send. Return when it has briefly lost its heir."""
    source, heir = kiosk.find_source(), kiosk.wait_for_heir()
    source.run(*"tc qdisc add dev lan root tbf rate 32mbit burst 64kb latency 50ms".split())
    kiosk.run("exec", "kiosk_app", "--", "sh", "-c", "head -c 60M /dev/urandom >/uploads/video")
    with kiosk.cluster.partitioned(heir):
        kiosk.wait_for(lambda: not kiosk.is_protected())


def cause_takeovers(kiosk: CopiedSite, customers: Customers, fault: str) -> Iterator[Takeover]:
    cluster = kiosk.cluster
    cause = partial(cause_takeover, kiosk, customers)
    match fault:
        case "cut":
            yield cause(cluster.without_power)
        case "partition":
            yield cause(cluster.partitioned)
        case "dead server" | "frozen server":
            yield cause(partial(cluster.partitioned_without_server, is_frozen=fault == "frozen server"))
        case "shutdown":
            yield cause(cluster.shut_down)
        case "slow link":
            slow_down(kiosk)
            kiosk.wait_until_well()
            yield cause(cluster.without_power)
        case "two in a row":
            yield cause(cluster.partitioned)
            kiosk.wait_for(kiosk.is_protected)  # The status still warns of the first takeover.
            yield cause(cluster.partitioned)


def cause_fault(kiosk: CopiedSite, fault: str, delay_s: float) -> tuple[str, bool]:
    """Return its figures, and whether they are within the limits. Damage and two writers end the trial."""
    has_power = fault not in ("cut", "shutdown", "slow link")
    with kiosk.visited() as customers:
        kiosk.wait_for_heir()  # The copy needs the orders that were checked after the previous fault.
        time.sleep(delay_s)
        kiosk.wait_until_well()
        before_mib = count_received_mib(kiosk.find_source()) if has_power else 0.0
        takeovers = list(cause_takeovers(kiosk, customers, fault))
        first = takeovers[0]
        assert kiosk.wait_for_heir() is first.source or len(takeovers) > 1
        customers.wait_until_served(kiosk.cluster.hosts)
    lost = kiosk.find_lost_orders(customers)
    losses = {one.source: [order for order in lost if order.answer == kiosk.nodes[one.source]] for one in takeovers}
    ends_s = [*[one.began_s for one in takeovers[1:]], float("inf")]
    gap_s = min(measure_gap_s(kiosk, customers, *pair) for pair in zip(takeovers, ends_s, strict=True))
    outage_s = measure_outage_s(customers, [host for host in first.others if host not in losses])
    lost_s = max(map(measure_loss_s, losses.values()))
    figures = (
        f"{fault} at {first.source.address}: outage {outage_s:.1f} s, lost {lost_s:.1f} s ({len(lost)} orders), "
        f"{gap_s:.1f} s between the sources, caught up by {count_received_mib(first.source) - before_mib:.0f} MiB, "
        f"{len(kiosk.stored)} orders intact"
    )
    assert gap_s > 0 and sum(map(len, losses.values())) == len(lost), figures
    assert fault != "shutdown" or not (lost or kiosk.list_kept_volumes()), figures
    for source, orders in losses.items() if has_power else ():
        assert {order.key for order in orders} <= kiosk.list_kept_files(source, "kiosk_uploads"), figures
    kiosk.remove_kept_volumes()
    return figures, outage_s <= MAX_OUTAGE_S and lost_s <= FAULTS[fault][1]


def test_the_kiosk_soon_continues_undamaged_and_never_runs_twice(kiosk: CopiedSite) -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance, excesses = Random(seed), []
    kiosk.deploy(COPIES)
    turns = zip_longest(*[[fault] * count for fault, (count, _) in FAULTS.items()])
    faults = [fault for turn in turns for fault in turn if fault]
    for number, fault in enumerate(faults, 1):
        figures, is_within_limits = cause_fault(kiosk, fault, chance.uniform(0, ROUND_S))
        print(time.strftime("%T"), f"fault {number}, {figures}", flush=True)
        excesses += [] if is_within_limits else [figures]
    assert not excesses
