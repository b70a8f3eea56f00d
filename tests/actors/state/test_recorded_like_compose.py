"""A stack like Compose's that was stored with rules 16 keeps its stop and its host name in every later version."""

import pytest
from control_loop import choose_command
from recorded_states import apply, restore, restore_upgraded

from raftyard.actors.state.values import commands as c


def likeness(state):
    [template] = state.assignments("node_0").templates
    return template.like_compose


def test_a_stopped_database_keeps_its_container_until_it_is_started():
    state = restore_upgraded("recorded_like_compose.base64")
    assert state.assignments("node_0").kept_slots == (("shop_db", 1, 1),)
    assert (likeness(state).stopped_slots, likeness(state).starts_at_boot) == ((1,), False)
    assert (likeness(state).expose, likeness(state).labels) == (("5432",), {"config-hash": "abc"})
    apply(state, c.StartService(name="shop_db"))
    assert likeness(state).stopped_slots == ()
    state.check()


@pytest.mark.parametrize("open_state", [restore, restore_upgraded], ids=["rules 16", "upgraded"])
def test_its_host_name_survives_the_removal_of_the_stack(open_state):
    state = open_state("recorded_like_compose.base64")
    assert likeness(state).hostnames == {1: "0123456789ab"}
    for command in (c.RemoveStack(name="shop"), c.RollBackStack(name="shop")):
        assert not apply(state, choose_command(state, command)).code
    service = state.service_table().known("shop_db")
    assert (service.like_compose, service.hostnames) == (True, {1: "0123456789ab"})
