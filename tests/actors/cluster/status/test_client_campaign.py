"""An application fails in random ways while its replicas keep running, and hosts are cut off, restart or lose messages.

Judged by simulated clients of every host: once they have failed for 15 s, no host says that all is well, and all do
within 30 s after the recovery. RAFTYARD_SEED repeats one story; RAFTYARD_CAMPAIGN=full tells 50.
"""

import os

import pytest
from client_story import ClientStory


@pytest.mark.campaign
def test_no_host_says_that_all_is_well_while_clients_fail() -> None:
    base, is_full = int(os.environ.get("RAFTYARD_SEED", "0")), os.environ.get("RAFTYARD_CAMPAIGN") == "full"
    for seed in range(base, base + (50 if is_full else 1)):
        print(f"seed {seed}")
        ClientStory(seed).tell(outages=3 if is_full else 2)
