"""What clients heard during the chaos has an order: every history is linearizable."""

import os

import pytest
from raft_clients import ServedChaos

BASE = int(os.environ.get("RAFTYARD_SEED", "20"))  # another test plays those before
FULL = os.environ.get("RAFTYARD_CAMPAIGN") == "full"


def run(seed: int) -> ServedChaos:
    print(f"replay: RAFTYARD_SEED={seed}")
    chaos = ServedChaos(seed)
    chaos.run()
    return chaos


@pytest.mark.slow
def test_histories_of_clients_are_linearizable() -> None:
    for seed in range(BASE, BASE + 10):
        run(seed)


@pytest.mark.campaign
@pytest.mark.parametrize("block", range(20))
def test_histories_of_clients_are_linearizable_over_many_seeds(block: int) -> None:
    seeds = 200 if FULL else 10
    start = BASE + 2_000_000 + block * seeds
    for seed in range(start, start + seeds):
        run(seed)


@pytest.mark.slow
def test_the_clients_do_what_they_are_meant_to_do() -> None:
    """Reads and writes are answered, some outcomes stay unknown, retries happen: else the histories prove nothing."""
    known = unknown = reads = most = 0
    for seed in range(20):
        history = run(seed).simulation.history
        unknown += sum(operation.end is None for operation in history)
        reads += sum(operation.kind == "get" for operation in history)
        known += sum(operation.end is not None and operation.kind != "get" for operation in history)
        most = max(most, len(history))
    assert known > 800 and reads > 500 and unknown > 50 and most > 200, (known, reads, unknown, most)
