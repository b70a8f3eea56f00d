"""Stacks that were stored with rules 16 and 17 can be rolled back in every later version."""

from base64 import b64decode
from pathlib import Path

import pytest
from control_loop import choose_command
from msgspec.structs import replace

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


def restore_upgraded(name):
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name(f"{name}.base64").read_text()))
    state.hosts = replace(state.hosts, all=tuple(replace(host, rules=c.RULES) for host in state.hosts.all))
    apply(state, c.PassTime(term=1, clock_ms=state.clock_ms(), rules=c.RULES))
    assert state.rules == c.RULES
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
