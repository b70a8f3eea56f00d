"""Random stories of services with volumes and directories on several hosts, each with a simulated engine of its own.

Whatever happens to hosts, engines, links and the program: a replica never starts without the newest data of its
volumes, and no volume is written on two hosts at once. RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells
1,000.
"""

import os

import pytest
from volume_story import VolumeStory, seeds


@pytest.mark.slow
@pytest.mark.parametrize("seed", seeds(2))
def test_replicas_never_start_without_the_newest_data(seed: int) -> None:
    VolumeStory(seed).tell(steps=20)


@pytest.mark.campaign
def test_replicas_never_start_without_the_newest_data_in_many_stories() -> None:
    for seed in seeds(1_000 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 6):
        print(f"seed {seed}")
        VolumeStory(seed).tell(steps=20)
