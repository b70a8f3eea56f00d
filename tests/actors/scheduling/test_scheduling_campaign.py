"""Random faults on the pure state and scheduler: afterwards, the cluster converges or says why not."""

import os

import pytest
from scheduling_storm import (
    PARTS,
    SEED,
    Storm,
    assert_converged,
    in_peace,
)


@pytest.fixture(autouse=True)
def small_tables(monkeypatch):
    """Close up holes and merge indexes all the time, as large clusters do."""
    monkeypatch.setattr("raftyard.actors.state.tables.tasks.SPARE_ROWS", 2)


def run(seed):
    storm = Storm(seed)
    storm.rage(60)
    in_peace(storm)
    assert_converged(storm)
    assert storm.state.digest() == storm.other.digest()


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + 10))
def test_left_alone_a_cluster_reaches_what_is_desired_or_says_why_not(seed):
    run(seed)


@pytest.mark.campaign
@pytest.mark.parametrize("part", range(PARTS))
def test_many_seeds_converge(part):
    seeds = 5000 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 60
    print(f"seeds {SEED} to {SEED + seeds - 1}; one of them: RAFTYARD_SEED=N pytest {__file__}")
    for seed in range(SEED + part, SEED + seeds, PARTS):
        try:
            run(seed)
        except Exception as error:
            raise AssertionError(f"seed {seed}: {error}") from error
