"""A restart in place that was stored with rules 18 continues in every later version."""

from recorded_states import restore

from raftyard.actors.state.tables.restarts_in_place import is_restarting_in_place


def test_the_versions_that_share_a_container_are_remembered():
    state = restore("recorded_restart.base64")
    service = state.service_table().known("shop_app")
    assert service.restarted_templates == (1, 2)
    assert is_restarting_in_place(service)
    state.check()
