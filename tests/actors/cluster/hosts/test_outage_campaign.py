"""Random outages of hosts, while a service whose replicas start slowly is scaled, updated and drained.

Judged by the engines, not by what the cluster believes: no healthy replica is stopped while its service has too few,
and an interruption that is shorter than the limit replaces nothing. RAFTYARD_SEED repeats one story;
RAFTYARD_CAMPAIGN=full tells 200.
"""

import os

import pytest
from outage_story import OutageStory


def seeds(count: int) -> range:
    base = int(os.environ.get("RAFTYARD_SEED", "0"))
    return range(base, base + count)


@pytest.mark.campaign
def test_outages_stop_no_replica_that_is_needed_and_short_ones_replace_none() -> None:
    for seed in seeds(200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 10):
        print(f"seed {seed}")
        OutageStory(seed).tell(outages=4)
