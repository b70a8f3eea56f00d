"""Removals that were stored with rules 11 can be undone in every later version, and older services keep sharing."""

import pytest
from control_loop import choose_command
from recorded_states import apply, restore, restore_upgraded

from raftyard.actors.state.services.volume_sharing import VolumeSharing
from raftyard.actors.state.values import commands as c

DAY_MS = 86_400_000


@pytest.mark.parametrize("open_state", [restore, restore_upgraded], ids=["rules 11", "upgraded"])
def test_a_removed_database_returns_to_its_volumes(open_state):
    state = open_state("recorded_removals.base64")
    apply(state, choose_command(state, c.RollBackStack(name="shop")))
    assert [service.name for service in state.services()] == ["shop_db"]
    assert (state.volumes.data_number("shop_db"), state.volumes.slots_with_data("shop_db")) == (0, [1])
    assert state.volume_table().places["shop_data"].has_data
    state.check()


def test_its_anonymous_volume_is_kept_for_seven_days():
    state = restore_upgraded("recorded_removals.base64")
    apply(state, c.PassTime(term=1, clock_ms=7 * DAY_MS))
    assert sorted(state.volume_table().places) == ["shop_data", "shop_db.1:anonymous"]
    apply(state, c.PassTime(term=1, clock_ms=7 * DAY_MS + 60_000))
    assert (sorted(state.volume_table().places), state.volumes.data_number("shop_db")) == (["shop_data"], None)


def test_a_service_from_before_the_upgrade_may_share_its_volume_even_after_its_return():
    state = restore_upgraded("recorded_rules_10.base64")
    for command in (c.RemoveStack(name="shop"), c.RollBackStack(name="shop")):
        assert not apply(state, choose_command(state, command)).code
    service = state._tables.services.known("shop_db")
    [allowed] = VolumeSharing(state._tables.services).allowed_writers(service, service.spec)
    assert allowed.includes_outsiders
