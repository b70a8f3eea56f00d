"""An operator deploys, rolls back, scales, restores and removes, while replicas crash and hosts fail.
`release_campaign/promises` says what must hold."""

import pytest
from release_campaign.history import draw_history
from release_campaign.player import OperatorPlayer
from release_campaign.search import Played, describe_failure, play_history, play_seeds

SLICE = (*range(1, 6), 433, 554, 996)
"""The last three have found faults in renames, and in the verdict on a retry."""
ALL_SEEDS = range(1, 1_001)


@pytest.mark.slow
@pytest.mark.parametrize("seed", SLICE)
def test_an_operator_gets_what_was_promised(seed: int) -> None:
    played = play_history(draw_history(seed))
    replay = f"replay: python -m tests.support.release_campaign {seed} --reduce"
    assert not played.kind, f"{describe_failure(played)}\n{replay}"


@pytest.mark.slow
def test_a_seed_decides_everything() -> None:
    history, first, second = draw_history(SLICE[0]), [], []
    for lines in (first, second):
        OperatorPlayer(history._replace(steps=history.steps[:2]), say=lines.append).play()
    assert first and first == second


@pytest.mark.release("operator")
@pytest.mark.timeout(7_200)
def test_all_seeds_pass_and_reach_each_outcome_of_a_release_with_each_fault() -> None:
    failures: list[Played] = []
    campaign = play_seeds(ALL_SEEDS, failures.append)
    assert not failures, "\n".join(map(describe_failure, failures))
    assert not campaign.unmet
