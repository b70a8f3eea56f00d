"""The real program is killed and paused repeatedly under load, and the history of its clients is checked.

RAFTYARD_SEED repeats the times of the faults, not what the machine makes of them; RAFTYARD_CAMPAIGN=full is long.
"""

import os
import random
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from calling_clients import Clients, Shared, check_shared
from program import Program, program

from raftyard.actors.scenarios.checkers.linearizability import NotLinearizable
from raftyard.actors.scenarios.histories import Operation

pytestmark = pytest.mark.slow

ROUND = 5
"""Faults after which the clients turn to another shared service: a history is short enough to be checked."""
FAULTS = ("kill", "pause", "kill at start", "kill while paused")


def hurt(it: Program, fault: str, chance: random.Random) -> None:
    """It runs again when this ends."""
    if fault in ("pause", "kill while paused"):
        it.signal(signal.SIGSTOP)
        time.sleep(chance.uniform(0.1, 1.5))
    if fault == "pause":
        it.signal(signal.SIGCONT)
        return
    it.kill()
    if fault == "kill at start":
        # While it reads its files, opens its ports, elects a leader or applies what it found.
        it.launch()
        time.sleep(chance.uniform(0.0, 1.2))
        it.kill()
    it.start()


def run(folder: Path, faults: int) -> None:
    seed = int(os.environ.get("RAFTYARD_SEED", "0"))
    print(f"replay: RAFTYARD_SEED={seed}")
    chance = random.Random(seed)
    with program(folder) as it:
        it.start()
        clients = Clients(it, insisting=3, giving_up=2, reading=2)
        clients.start()
        for number in range(faults):
            time.sleep(chance.uniform(0.2, 1.2))
            hurt(it, FAULTS[number % len(FAULTS)], chance)
            clients.shared.number = (number + 1) // ROUND
        clients.stop()
        clients.check_acknowledged()
        it.kill()
        it.start()
        clients.check_acknowledged()
        clients.check_history()


def test_nothing_acknowledged_is_lost_or_applied_twice_when_the_program_is_killed(tmp_path: Path) -> None:
    run(tmp_path, len(FAULTS))


@pytest.mark.release("real-time")
@pytest.mark.timeout(3_600)
def test_the_same_again_and_again(tmp_path: Path) -> None:
    """15 faults in the slice; 200 in all, which take 10 minutes, most of them waiting."""
    run(tmp_path, 200 if os.environ.get("RAFTYARD_CAMPAIGN") == "full" else 15)


@pytest.mark.release("real-time")
@pytest.mark.timeout(900)
def test_twenty_kills_under_eight_clients_lose_no_call_that_was_answered_as_stored(tmp_path: Path) -> None:
    def submit(number: int) -> str | None:
        status, call = it.call("POST", "/clusters/0/service", {"container": {"id": number % 8, "replicas": number % 5}})
        if number == last_number:
            it.kill()
        return call["service_id"] if status == 202 and call["stored"] else None

    chance = random.Random(0)
    with program(tmp_path) as it, ThreadPoolExecutor(8) as clients:
        it.start()
        for _ in range(20):
            last_number = chance.randrange(20, 40)
            stored = list(filter(None, clients.map(submit, range(60))))
            it.start()
            assert stored
            assert [call for call in stored if it.call("GET", f"/clusters/0/service/{call}")[0] != 200] == []


def test_a_lost_or_doubled_or_late_answer_would_be_seen() -> None:
    """The check itself: an acknowledged write that is gone, one that came back, one that counted twice."""

    def heard(*operations: tuple[str, str, float, bool]) -> Shared:
        shared = Shared()
        for kind, text, start, known in operations:
            shared.note("a", "s", kind, text, start, known)
            shared.history[-1] = Operation(
                client="a",
                key="s",
                kind=kind,
                start=start,
                end=start + 1 if known else None,
                argument=text if kind == "put" else None,
                result=text or None if kind == "get" else None,
            )
        return shared

    def service(text: str, version: int) -> dict[str, dict[str, Any]]:
        return {"s": {"description": text, "version": version}}

    one, two = ("put", "<0.1>", 0.0, True), ("put", "<0.2>", 2.0, True)
    check_shared(service("<0.2>", 2), heard(one, two))
    check_shared(service("<0.2>", 1), heard(one, ("put", "<0.2>", 2.0, False)))
    check_shared(service("<0.1>", 1), heard(one, ("put", "<0.2>", 2.0, False)))
    with pytest.raises(NotLinearizable):
        check_shared(service("<0.1>", 2), heard(one, two))
    with pytest.raises(NotLinearizable):
        check_shared({}, heard(one))
    with pytest.raises(NotLinearizable):
        check_shared(service("<0.2>", 2), heard(one, two, ("get", "<0.1>", 4.0, True)))
    with pytest.raises(AssertionError, match="twice"):
        check_shared(service("<0.1>", 2), heard(one))
