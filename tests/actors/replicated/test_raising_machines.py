"""Whatever the methods of a user's state machine raise, the group either continues or says where it happened."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from raftyard.actors import Change, Live, MachineRaised, NoLeader, Replicated, TimedOut, Virtual


class OwnEnd(BaseException):
    """Not an Exception, as programs define them to get past `except Exception`."""


RAISED = {
    "exit": SystemExit(2),
    "cancelled": asyncio.CancelledError("stop"),
    "generator": GeneratorExit(),
    "own": OwnEnd("x"),
    "value": ValueError("y"),
}


class Counter:
    is_correct = True

    def __init__(self) -> None:
        self.count = 0

    def apply(self, command: int | str) -> int:
        if command == "deep":
            return self.count if self.is_correct else self.apply(command)
        if isinstance(command, str):
            raise RAISED[command]
        self.count += command
        return self.count

    def read(self, query: Any) -> int:
        return self.count if query is None else self.read(query)

    def snapshot(self) -> bytes:
        return str(self.count).encode()

    def restore(self, data: bytes) -> None:
        self.count = int(data)


class Endless(Counter):
    is_correct = False


class Unmade(Counter):
    def __init__(self) -> None:
        raise SystemExit("no settings")


@pytest.mark.slow
@pytest.mark.parametrize("clock", [Virtual, Live])
def test_everything_that_apply_raises_is_a_result(tmp_path: Path, clock: type[Virtual | Live]) -> None:
    seen: list[str | None] = []

    def on_change(change: Change) -> None:
        seen.append(change.error and change.error.kind)
        raise SystemExit("a callback cannot end the reports")

    with (
        clock(seed=1) as system,
        Replicated(system, "c", Counter, data=tmp_path, on_change=on_change) as group,
    ):
        for number, (name, error) in enumerate(RAISED.items(), 1):
            with pytest.raises(MachineRaised) as raised:
                group.call(name, timeout_s=20)
            assert (raised.value.kind, group.call(1, timeout_s=20)) == (type(error).__name__, number)
        assert group.failed() == {}
    assert seen == [kind for error in RAISED.values() for kind in (type(error).__name__, None)]
    with clock(seed=2) as system, Replicated(system, "c", Counter, data=tmp_path) as group:
        assert group.call(1, timeout_s=20) == 6


@pytest.mark.slow
def test_endless_recursion_in_apply_is_reported_and_ends_with_a_correction(tmp_path: Path) -> None:
    with Virtual(seed=1) as system, Replicated(system, "c", Endless, data=tmp_path) as group:
        assert group.call(5) == 5
        with pytest.raises((TimedOut, NoLeader)) as refused:
            group.call("deep")
        assert "apply of the state machine raised RecursionError" in refused.value.hint
        assert f"{__file__}:" in "".join(group.failed().values())
    with Virtual(seed=1) as system, Replicated(system, "c", Counter, data=tmp_path) as group:
        assert group.call(1) == 6


def test_a_query_never_ends_a_member() -> None:
    with Virtual(seed=1, raise_crashes=True) as system, Replicated(system, "c", Counter) as group:
        assert group.call(5) == 5
        leader = group.leader()
        with pytest.raises(MachineRaised, match="RecursionError"):
            group.read("deep")
        assert (group.read(), group.leader()) == (5, leader)


def test_a_state_machine_that_cannot_be_created_is_named() -> None:
    with Virtual(seed=1) as system, Replicated(system, "c", Unmade) as group:
        with pytest.raises(NoLeader) as refused:
            group.call(1)
        assert "creating Unmade raised SystemExit: no settings at" in refused.value.hint
