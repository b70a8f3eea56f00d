"""Stacks that were stored with rules 16 to 18 can be rolled back in every later version."""

import pytest
from control_loop import choose_command
from msgspec.structs import replace
from recorded_states import restore
from state_rules import upgrade_state

from raftyard.actors.state.values import commands as c


def restore_upgraded(name):
    state = restore(f"{name}.base64")
    services = state.services()
    assert upgrade_state(state).services() == services, "an upgrade replaces nothing"
    return state


def apply(state, command):
    assert state.apply(state.applied_index + 1, 1, choose_command(state, command)).ok
    state.check()
    return {service.spec.image for service in state.services()}


@pytest.mark.parametrize(
    ("name", "image"),
    [
        ("recorded_release_16", "shop:1"),
        ("recorded_failed_release_16", "shop:2"),
        ("recorded_pending_rollback", "shop:1"),
        ("recorded_partly_failed_17", "shop:2"),
        ("recorded_releases_18", "shop:2"),
    ],
)
def test_a_stack_returns_to_the_release_before_the_last(name, image):
    assert apply(restore_upgraded(name), c.RollBackStack(name="shop")) == {image}


@pytest.mark.parametrize("name", ["recorded_release_16", "recorded_failed_release_16"])
def test_the_next_release_is_undone_with_the_last_one_that_has_served(name):
    state = restore_upgraded(name)
    services = tuple((service.name, replace(service.spec, image="shop:4")) for service in state.services())
    apply(state, c.PutStack(name="shop", services=services))
    assert apply(state, c.RollBackStack(name="shop")) == {"shop:2"}


def test_a_pending_rollback_remembers_its_failed_job():
    state = restore_upgraded("recorded_pending_rollback")
    assert state.service("shop_migrate").has_failed_in_rollback
    assert apply(state, c.RollBackService(name="shop_web")) == {"shop:1"}


@pytest.mark.parametrize(
    ("name", "outcomes"),
    [
        ("recorded_release_16", ["worked", "worked"]),
        ("recorded_pending_rollback", ["worked", "worked", "in-progress"]),
        ("recorded_partly_failed_17", ["worked", "failed"]),
        ("recorded_releases_18", ["worked", "worked", "failed"]),
    ],
)
def test_stored_targets_become_the_first_releases(name, outcomes):
    timeline = restore_upgraded(name).read_releases("shop")
    assert [timeline.judge_release(release) for release in timeline.releases] == outcomes


def test_entries_of_older_rules_roll_back_as_they_did_but_not_after_the_upgrade():
    state = restore("recorded_partly_failed_17.base64")
    apply(state, c.RemoveStack(name="shop"))
    assert (apply(state, c.RollBackStack(name="shop")), state.newest_release("shop")) == ({"shop:2"}, None)
    upgraded = restore_upgraded("recorded_partly_failed_17")
    assert not upgraded.apply(upgraded.applied_index + 1, 1, c.RollBackStack(name="shop")).ok
