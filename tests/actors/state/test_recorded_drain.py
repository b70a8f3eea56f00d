"""A drain that was stored with rules 16 waits for the same services in every later version."""

from recorded_states import restore, restore_upgraded

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


def set_availability(state: ClusterState, availability: c.Availability) -> tuple[tuple[str, int], ...]:
    assert state.apply(state.applied_index + 1, 1, c.UpdateNode(name="node_1", availability=availability)).ok
    state.check()
    return state.node("node_1").displaced


def test_a_drain_remembers_its_replicated_services_until_it_ends():
    state = restore_upgraded("recorded_drain.base64")
    assert [node.displaced for node in state.nodes()] == [(), (("web", 2),)]
    assert set_availability(state, "drain") == (("web", 2),)
    assert set_availability(state, "active") == ()


def test_older_rules_record_nothing(monkeypatch):
    state = restore("recorded_drain.base64")
    set_availability(state, "active")
    monkeypatch.setattr(state._tables, "rules", 15)
    assert set_availability(state, "drain") == ()
