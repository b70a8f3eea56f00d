"""Logs of released versions give the state that they gave then. If this fails, a change needs new rules."""

from pathlib import Path

import pytest
from recorded_logs import unpack

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


@pytest.mark.slow
@pytest.mark.parametrize("rules", ["18", "19", "19_held"])
def test_a_recorded_log_gives_the_recorded_states(rules):
    recording = unpack(Path(__file__).with_name(f"recorded_log_{rules}.base64").read_text())
    state = ClusterState()
    assert recording.snapshots
    for index, entry in enumerate(recording.entries, 1):
        state.apply(index, 1, c.decode(entry))
        if index in recording.snapshots:
            recorded = ClusterState()
            recorded.restore(recording.snapshots[index])
            assert state.snapshot() == recorded.snapshot(), f"the states differ after entry {index}"
