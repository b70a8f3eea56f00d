"""Good, bad, overtaken and interrupted releases and rollbacks. `release_story.py` says what must hold. RAFTYARD_SEED
repeats a story; RAFTYARD_CAMPAIGN=full tells 100."""

import os

import pytest
from release_story import ReleaseStory

FIRST = int(os.environ.get("RAFTYARD_SEED", "0"))
IS_FULL = os.environ.get("RAFTYARD_CAMPAIGN") == "full"


@pytest.mark.campaign
@pytest.mark.parametrize("seed", range(FIRST, FIRST + (100 if IS_FULL else 4)))
def test_verdicts_match_what_visitors_get_and_only_what_has_served_returns(seed: int) -> None:
    ReleaseStory(seed).tell()
