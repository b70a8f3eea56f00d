"""New code of a state machine takes effect once it is agreed on, and never changes what happened before."""

import shutil
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest
from checked_yard import actor_of

from raftyard.actors import LinkPolicy, Live, NoLeader, RaftConfig, Replicated, TimedOut, Virtual
from raftyard.actors.member.state_machine import CannotRun, VersionedMachine, check_maker, opened, packed
from raftyard.actors.messages import node_actor


class Till:
    """Knows no versions, as the programs before there were any."""

    price = 10

    def __init__(self) -> None:
        self.total = 0

    def apply(self, pieces: int) -> int:
        self.total += pieces * self.price
        return self.total

    def read(self, query: object) -> int:
        return self.total

    def snapshot(self) -> bytes:
        return str(self.total).encode()

    def restore(self, data: bytes) -> None:
        self.total = int(data)


class DearerTill(Till):
    version = 2
    price = 12


class TillWithHistory(DearerTill):
    previous = Till


class LatestTill(TillWithHistory):
    version = 3
    price = 20
    previous = TillWithHistory


def sell(folder: Path, till: Callable[[], Any], pieces: int) -> int:
    with Live() as system, Replicated(system, "till", till, data=folder) as group:
        if pieces:
            group.call(pieces, timeout_s=20)
        total: int = group.read(timeout_s=20)
        return total


def call_failed_group(group: Replicated) -> None:
    # One member may lack the last entry, and without a majority nobody sends it.
    while len(group.failed()) <= len(group.members) // 2:
        pass
    group.call(1, timeout_s=0.1)


def killed(folder: Path, till: Callable[[], Any], pieces: int) -> Path:
    """The folder as it is when a program is killed after a sale: without the snapshots of a stop in good order."""
    copy = folder.with_name(f"{folder.name}-killed")
    with Live() as system, Replicated(system, "till", till, data=folder) as group:
        group.call(pieces, timeout_s=20)
        shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*-shm"))
    return copy


@pytest.mark.slow
def test_after_a_stop_in_good_order_new_code_does_not_apply_old_commands_again(tmp_path: Path) -> None:
    assert sell(tmp_path, Till, 100) == 1_000
    assert sell(tmp_path, type("Dearer", (Till,), {"price": 12}), 0) == 1_000  # even if its version is forgotten
    assert sell(tmp_path, DearerTill, 0) == 1_000
    assert sell(tmp_path, DearerTill, 1) == 1_012
    assert sell(tmp_path, LatestTill, 1) == 1_032


@pytest.mark.slow
def test_after_a_crash_earlier_commands_are_applied_by_the_code_of_their_time(tmp_path: Path) -> None:
    left = killed(tmp_path / "data", Till, 100)
    assert sell(left, TillWithHistory, 1) == 1_012
    left = killed(left, TillWithHistory, 1)
    assert sell(left, LatestTill, 1) == 1_044


@pytest.mark.slow
def test_without_the_code_of_their_time_the_members_stop_and_say_what_to_do(tmp_path: Path) -> None:
    left = killed(tmp_path / "data", Till, 100)
    with Live() as system, Replicated(system, "till", DearerTill, data=left) as group:
        with pytest.raises(NoLeader) as refused:
            call_failed_group(group)
        assert "was applied by version 1 of the state machine, and this program has only" in refused.value.hint
    assert sell(left, Till, 0) == 1_000  # nothing is lost by the attempt


@pytest.mark.slow
def test_a_program_older_than_the_agreed_version_says_so(tmp_path: Path) -> None:
    assert sell(tmp_path, DearerTill, 1) == 12
    with Live() as system, Replicated(system, "till", Till, data=tmp_path) as group:
        with pytest.raises(NoLeader) as refused:
            call_failed_group(group)
        assert "agreed on version 2 of its state machine, and this program has version 1" in refused.value.hint
    assert sell(tmp_path, DearerTill, 1) == 24


@pytest.mark.parametrize("seed", range(5))
def test_all_members_change_to_new_code_at_the_same_command(seed: int) -> None:
    """Also those that were away and get a snapshot, and those that crash and begin with their own."""
    config = RaftConfig(snapshot_entries=8, keep_entries=2)
    with (
        Virtual(seed=seed) as system,
        Replicated(system, "till", LatestTill, raft=config, link=LinkPolicy(delay_s=0.01, loss=0.1)) as group,
    ):
        total = 0
        for number in range(30):
            if number == 5:
                group.isolate("member_0")
            if number == 20:
                group.heal()
            if number == 25:
                group.crash("member_1")
            total = group.call(1, timeout_s=30)
        assert total == 30 * LatestTill.price
        assert [group.read(member=name, timeout_s=30) for name in group.members] == [total] * 3


def test_a_snapshot_on_demand_holds_everything_that_was_acknowledged() -> None:
    with Virtual(seed=1) as system, Replicated(system, "till", Till) as group:
        for _ in range(10):
            group.call(1)
        group.snapshot()
        for name in group.members:
            member = actor_of(system, node_actor("till", name))
            assert member.raft.snapshot_index == member.applied >= 10


class Forgetful(Till):
    def restore(self, data: bytes) -> None:
        raise KeyError("a field that older snapshots do not have")


@pytest.mark.slow
def test_an_exception_in_restore_stops_the_members_and_names_file_and_line(tmp_path: Path) -> None:
    assert sell(tmp_path, Till, 1) == 10
    with Live() as system, Replicated(system, "till", Forgetful, data=tmp_path) as group:
        with pytest.raises(NoLeader) as refused:
            call_failed_group(group)
        line = Forgetful.restore.__code__.co_firstlineno + 1
        assert "restore of the state machine raised KeyError: 'a field" in refused.value.hint
        assert f"{__file__}:{line}; correct it and start" in refused.value.hint
    assert sell(tmp_path, Till, 1) == 20


class Textual(Till):
    def snapshot(self) -> Any:
        return "no bytes"


@pytest.mark.slow
def test_a_snapshot_that_is_no_bytes_is_not_stored(tmp_path: Path) -> None:
    with Live() as system, Replicated(system, "till", Textual, data=tmp_path) as group:
        assert group.call(1, timeout_s=20) == 10
        with pytest.raises(TimedOut, match="has stopped"):
            group.snapshot()
        assert "snapshot of the state machine returned str instead of bytes" in "".join(group.failed().values())
    assert sell(tmp_path, Till, 1) == 20


def machine_of(till: type[Till]) -> VersionedMachine:
    return VersionedMachine(till, lambda error: None)


def test_each_command_is_applied_by_the_version_that_is_in_force() -> None:
    machine = machine_of(TillWithHistory)
    assert opened(machine.apply(1, packed(1, "command"))) == 10
    before = machine.snapshot()
    machine.apply(2, machine.proposal)
    machine.apply(3, machine.proposal)  # of another leader
    assert opened(machine.apply(4, packed(1, "command"))) == 22
    again = machine_of(TillWithHistory)
    again.restore(machine.snapshot())
    assert opened(again.apply(5, packed(1, "command"))) == 34
    again.restore(before)
    assert opened(again.apply(2, packed(1, "command"))) == 20


def test_an_older_program_refuses_the_state_of_a_newer_one() -> None:
    newer = machine_of(TillWithHistory)
    newer.apply(1, newer.proposal)
    with pytest.raises(CannotRun, match="agreed on version 2 .* this program has version 1"):
        machine_of(Till).restore(newer.snapshot())
    with pytest.raises(CannotRun, match="agreed on version 2 .* this program has version 1"):
        machine_of(Till).apply(1, newer.proposal)


def test_a_program_without_the_code_of_a_command_refuses_it() -> None:
    with pytest.raises(CannotRun, match="entry 7 was applied by version 1"):
        machine_of(DearerTill).apply(7, packed(1, "command"))


def test_a_function_without_a_known_signature_may_create_the_state_machine() -> None:
    check_maker(partial(int))  # as those of compiled modules
