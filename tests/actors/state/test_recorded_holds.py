"""Releases that 0.7.0 has held stay held after an upgrade."""

from pathlib import Path

import pytest
from ordered_stack import OrderedStack
from recorded_holds import shop
from recorded_logs import unpack

pytestmark = pytest.mark.slow


def replay(name):
    stacks = OrderedStack()
    recording = unpack(Path(__file__).with_name(name).read_text())
    stacks.index = max(recording.snapshots)
    stacks.state.restore(recording.snapshots[stacks.index])
    stacks.ignore_present_tasks()
    return stacks


def upgrade(stacks):
    stacks.upgrade()
    stacks.finish()


def test_an_upgrade_replaces_no_replica_and_starts_no_held_version():
    stacks = replay("recorded_log_19_held.base64")
    before = [task.id for task in stacks.state.tasks_of("n0")]

    upgrade(stacks)

    assert [task.id for task in stacks.state.tasks_of("n0")] == before
    assert stacks.started == ["failed_report:1"]  # The run that 0.7.0 has kept waiting.


@pytest.mark.parametrize("stack", ["failed", "running", "paused", "restarted", "repaired"])
def test_a_lost_replica_returns_with_the_version_that_ran(stack):
    stacks = replay("recorded_log_19_held.base64")
    upgrade(stacks)
    stacks.stack, stacks.started = stack, []

    stacks.kill("web")

    assert stacks.started == ["web:1"]


@pytest.mark.parametrize("stack", ["failed", "stopped", "undone", "first"])
def test_the_next_deployment_ends_a_hold_from_before_the_upgrade(stack):
    stacks = replay("recorded_log_19_held.base64")
    upgrade(stacks)
    stacks.stack = stack

    stacks.up(**shop(3))

    assert stacks.started == ["migrate:3", "web:3"]
