"""Random faults of databases with standbys: in a model of the protocol, and with the real actors.

RAFTYARD_SEED shifts the seeds. RAFTYARD_CAMPAIGN=full takes 2,000 for the model, and 200 for the actors.
"""

import os

import pytest
from standby_model import MUTANTS, first_failure
from standby_story import StandbyStory

UNSAFE = ("lost", "two", "mixed")
FIRST_SEED = int(os.environ.get("RAFTYARD_SEED", "0"))
IS_FULL = os.environ.get("RAFTYARD_CAMPAIGN") == "full"


def test_the_protocol_keeps_its_promises() -> None:
    assert first_failure("", range(FIRST_SEED, FIRST_SEED + 3), (*UNSAFE, "stuck")) == ""


@pytest.mark.campaign
def test_the_protocol_keeps_its_promises_in_many_worlds() -> None:
    assert first_failure("", range(FIRST_SEED, FIRST_SEED + (2_000 if IS_FULL else 40)), (*UNSAFE, "stuck")) == ""


@pytest.mark.release("simulated-standbys")
@pytest.mark.parametrize("mutant", MUTANTS)
def test_each_rule_of_the_protocol_is_needed(mutant: str) -> None:
    assert first_failure(mutant, range(5_000), UNSAFE)


@pytest.mark.release("simulated-standbys")
def test_a_member_that_cannot_lead_has_to_be_barred() -> None:
    assert first_failure("nobody is barred", range(5_000), ["stuck"])


@pytest.mark.campaign
@pytest.mark.parametrize("seed", range(FIRST_SEED, FIRST_SEED + (200 if IS_FULL else 1)))
def test_no_acknowledged_write_is_lost_and_the_database_recovers(seed: int) -> None:
    StandbyStory(seed).tell(steps=15 if IS_FULL else 6)
