"""Histories of a replicated machine's clients, checked for linearizability, while links and members fail."""

import os

import pytest
from replicated_story import check_seed

FIRST = int(os.environ.get("RAFTYARD_SEED", "0"))
CAMPAIGN = 1000 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 15


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(6))
def test_every_history_has_an_order(seed: int) -> None:
    check_seed(seed)


@pytest.mark.campaign
def test_every_history_of_many_seeds_has_an_order() -> None:
    for seed in range(FIRST, FIRST + CAMPAIGN):
        check_seed(seed)
