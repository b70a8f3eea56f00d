"""Power cuts and partitions hit the host of a stack with copies, while customers order through all three hosts.

RAFTYARD_CUTS and RAFTYARD_PARTITIONS are their numbers. They alternate, and each prints a line of figures.
"""

from __future__ import annotations

import os
import time
from collections.abc import Iterator
from datetime import datetime
from itertools import zip_longest
from pathlib import Path
from random import Random

import pytest
from campaign_slices import only_in_full
from copied_site import (
    COPIES,
    MAX_LOST_S,
    MAX_OUTAGE_S,
    DiskCluster,
    Site,
    count_received_mib,
    measure_loss_s,
    measure_outage_s,
)
from month.images import build_images
from power_cuts import IS_POSSIBLE
from shared_cluster import Lab, print_logs

from raftyard.actors.copies.orders import ROUND_S

CUTS, PARTITIONS = int(os.environ.get("RAFTYARD_CUTS", "50")), int(os.environ.get("RAFTYARD_PARTITIONS", "20"))
pytestmark = [
    pytest.mark.engines,
    pytest.mark.campaign,
    pytest.mark.live,
    only_in_full,
    pytest.mark.skipif(not IS_POSSIBLE, reason="needs root and loop devices"),
    pytest.mark.timeout(600 + 180 * (CUTS + PARTITIONS)),
]
MAX_LOST_BEHIND_PARTITION_S = 30.0


@pytest.fixture
def kiosk(lab: Lab, tmp_path: Path) -> Iterator[Site]:
    build_images("blog")
    cluster = DiskCluster(lab, [*build_images("kiosk"), "mariadb:10.11", "redis:7"], tmp_path)
    yield Site(cluster, "kiosk", round_s=0.25)
    print_logs(cluster.hosts)
    lab.close()


def cause_fault(kiosk: Site, fault: str, delay_s: float) -> tuple[str, bool]:
    """Return its figures, and whether they are within the limits. Damage and two writers end the trial."""
    cluster, is_cut = kiosk.cluster, fault == "cut"
    with kiosk.visited() as customers:
        source, heir = kiosk.find_source(), kiosk.wait_for_heir()
        time.sleep(delay_s)
        before_mib = 0.0 if is_cut else count_received_mib(source)
        with (cluster.without_power if is_cut else cluster.partitioned)(source):
            kiosk.wait_for(lambda: kiosk.find_source() is heir)
            customers.wait_until_served(cluster.present)
            others = cluster.present
            starts = heir.docker("inspect", "--format", "{{.State.StartedAt}}", *kiosk.list_containers(heir)).split()
        assert kiosk.wait_for_heir() is source
        customers.wait_until_served(cluster.hosts)
    acknowledged, lost = customers.list_acknowledged(), kiosk.find_lost_orders(customers)
    last_s = max(order.answered_s for order in acknowledged if order.answer == kiosk.nodes[source])
    gap_s = min(map(datetime.fromisoformat, starts)).timestamp() - last_s
    outage_s, lost_s = measure_outage_s(customers, others), measure_loss_s(lost)
    figures = (
        f"{fault} at {source.address}: outage {outage_s:.1f} s, lost {lost_s:.1f} s ({len(lost)} orders), "
        f"{gap_s:.1f} s between the sources, caught up by {count_received_mib(source) - before_mib:.0f} MiB, "
        f"{len(kiosk.stored)} orders intact"
    )
    assert gap_s > 0 and all(order.answer == kiosk.nodes[source] for order in lost), figures
    assert is_cut or {order.key for order in lost} <= kiosk.list_kept_files(source, "kiosk_uploads"), figures
    kiosk.remove_kept_volumes()
    return figures, outage_s <= MAX_OUTAGE_S and lost_s <= (MAX_LOST_S if is_cut else MAX_LOST_BEHIND_PARTITION_S)


def test_the_kiosk_soon_continues_undamaged_and_never_runs_twice(kiosk: Site) -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance, excesses = Random(seed), []
    kiosk.deploy(COPIES)
    faults = [fault for pair in zip_longest(["cut"] * CUTS, ["partition"] * PARTITIONS) for fault in pair if fault]
    for number, fault in enumerate(faults, 1):
        figures, is_within_limits = cause_fault(kiosk, fault, chance.uniform(0, ROUND_S))
        print(time.strftime("%T"), f"fault {number}, {figures}", flush=True)
        excesses += [] if is_within_limits else [figures]
    assert not excesses
