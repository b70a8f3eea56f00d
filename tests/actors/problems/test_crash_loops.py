"""When a replica counts as one that keeps ending, for all times between its ends."""

import pytest

from raftyard.actors.problems.crashes import worst_loop
from raftyard.actors.state.tables.exit_history import Past
from raftyard.actors.state.values.task_states import TaskState

HOUR_MS = 3_600_000


def ends(*at_ms, slot=1, version=1, state=TaskState.FAILED):
    return [Past(task=task, slot=slot, node=0, version=version, state=state, at_ms=at) for task, at in enumerate(at_ms)]


@pytest.mark.parametrize("between_ms", [10_000, 60_000, HOUR_MS, 24 * HOUR_MS])
def test_a_replica_recovers_by_running_three_times_as_long_as_between_its_crashes(between_ms):
    rows = ends(0, between_ms, 2 * between_ms)
    end = 2 * between_ms
    assert worst_loop(rows, 1, {1: end}, end + 3 * between_ms - 1).count == 3
    assert worst_loop(rows, 1, {1: end}, end + 3 * between_ms) is None


def test_two_crashes_are_no_loop_and_neither_are_those_of_an_earlier_version():
    assert worst_loop(ends(0, 1_000), 1, {}, 2_000) is None
    assert worst_loop(ends(0, 1_000, 2_000), 2, {}, 3_000) is None


def test_a_replica_that_does_not_run_has_not_recovered():
    assert worst_loop(ends(0, 1_000, 2_000), 1, {}, HOUR_MS).count == 3


def test_crashes_come_before_ends_without_an_error():
    rows = ends(0, 1, 2, 3, slot=1, state=TaskState.COMPLETE) + ends(0, 1, 2, slot=2)
    assert worst_loop(rows, 1, {}, 10).slot == 2
    assert not worst_loop(rows[:4], 1, {}, 10).is_crash


def test_a_reboot_does_not_bring_back_a_loop_that_had_ended():
    assert worst_loop(ends(0, 1_000, 2_000), 1, {1: HOUR_MS}, HOUR_MS) is None
