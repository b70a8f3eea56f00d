"""Random stories of a whole cluster keep every promise, and equal seeds tell equal stories."""

import os
import subprocess
import sys
from functools import cache

import pytest
from project_paths import HARNESSES
from story import play

SEED = int(os.environ.get("RAFTYARD_SEED", "0"))
CAMPAIGN = 1500 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 20
SLICES = 20


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(SEED, SEED + 4))
def test_a_random_story_ends_with_every_call_executed_once_and_every_replica_running_or_waiting_with_reason(seed):
    play(seed)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("seed", [5024, 5050, 5361, 5799, 914433])
def test_a_story_that_once_went_wrong_ends_well(seed):
    """A job that waits for another service was said to wait although there is room; of two voters one was lost; a
    node that left crashed before it was stopped, and was taken for the next one of its name; an update that needs more
    room waited, although it may displace others."""
    play(seed)


@pytest.mark.campaign
@pytest.mark.parametrize("part", range(SLICES))
def test_many_random_stories_keep_every_promise(part):
    first = SEED + 5000
    print(f"RAFTYARD_SEED={SEED}: seeds {first} to {first + CAMPAIGN - 1}, every {SLICES}th from {first + part}")
    for seed in range(first + part, first + CAMPAIGN, SLICES):
        play(seed)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("shuffle_seed", [1, 2])
def test_a_story_ends_well_whatever_the_order_of_what_happens_at_once(shuffle_seed):
    for seed in range(SEED, SEED + 2):
        play(seed, shuffle_seed=shuffle_seed)


@pytest.mark.release("long-tests")
def test_a_story_leaves_nothing_running():
    assert play(SEED, steps=20).system.names() == ()


# -- the same seed is the same story


@cache
def told(seed: int, **virtual) -> tuple[str, bytes]:
    system = play(seed, steps=20, **virtual).system
    return system.digest(), system.events.lines()


@pytest.mark.release("long-tests")
def test_equal_seeds_tell_equal_stories_byte_for_byte():
    assert told(SEED) == told.__wrapped__(SEED)


@pytest.mark.release("long-tests")
def test_another_seed_tells_another_story():
    assert told(SEED)[0] != told(SEED + 1)[0]


@pytest.mark.release("long-tests")
def test_messages_that_were_encoded_and_decoded_tell_the_same_story():
    assert told(SEED) == told(SEED, codec_check=True)


@pytest.mark.release("long-tests")
def test_a_story_is_the_same_in_any_process_whatever_the_hash_seed():
    program = "from story import play; import sys; print(play(int(sys.argv[1]), steps=20).system.digest())"
    digests = {
        subprocess.run(
            [sys.executable, "-c", program, str(SEED)],
            env={**os.environ, "PYTHONHASHSEED": hash_seed, "PYTHONPATH": HARNESSES},
            capture_output=True,
            text=True,
            check=True,
        ).stdout.strip()
        for hash_seed in ("0", "4711")
    }
    assert digests == {told(SEED)[0]}
