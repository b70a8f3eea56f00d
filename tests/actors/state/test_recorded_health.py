"""The health of nodes that was stored with rules 12 means the same in every later version."""

import pytest
from recorded_states import restore, restore_upgraded

from raftyard.actors.state.values import commands as c

REPAIRED = b"\x95\xafset-node-status\xa6node_1\xa5ready\x01\xa7healthy"


@pytest.mark.parametrize("open_state", [restore, restore_upgraded], ids=["rules 12", "upgraded"])
def test_a_broken_node_gets_no_replicas_until_it_is_healthy(open_state):
    state = open_state("recorded_rules_12.base64")
    assert [node.health for node in state.nodes()] == ["healthy", "broken", "degraded"]
    assert state.node_table().open.tolist() == [True, False, True]
    state.apply(state.applied_index + 1, 1, c.decode(REPAIRED))
    assert state.node_table().open.all()
    state.check()
