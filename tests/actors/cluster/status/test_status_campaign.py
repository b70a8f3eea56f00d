"""Random outages with lost messages, restarts and partitions, judged by what people are told.

On every host, the status is well within 30 s after everything has recovered. An outage that lasts longer than the delay
of notifications has sent a message if any host could. RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells 60.
"""

import os
import random

import pytest
from status_story import (
    NotifyingHosts,
    StatusStory,
)


def seeds(count: int) -> range:
    base = int(os.environ.get("RAFTYARD_SEED", "0"))
    return range(base, base + count)


@pytest.mark.campaign
def test_every_outage_is_told_and_the_status_is_well_again_on_every_host() -> None:
    for seed in seeds(60 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 2):
        print(f"seed {seed}")
        StatusStory(seed).tell()


@pytest.mark.slow
def test_the_last_host_says_once_that_it_has_lost_its_majority_even_after_a_restart() -> None:
    with NotifyingHosts(random.Random(0)) as hosts:
        with hosts.dead_host("b"), hosts.dead_host("c"):
            with hosts.dead_host("a"):
                pass
            hosts.run(150)
            assert [one["kind"] for one in hosts.told()] == ["no-leader"]
        hosts.run(75)

        assert [one["state"] for one in hosts.got] == ["problem", "resolved"]
