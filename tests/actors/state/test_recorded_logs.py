"""Logs of released versions give the state that they gave then. If this fails, a change needs new rules."""

from pathlib import Path

import pytest
from recorded_logs import unpack

from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.values import commands as c


@pytest.mark.slow
@pytest.mark.parametrize("rules", ["18", "19", "19_held", "20", "20_jobs", "21"])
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


def test_reruns_one_offs_and_the_settings_of_domains_open_as_they_were_stored():
    recording = unpack(Path(__file__).with_name("recorded_log_20_jobs.base64").read_text())
    state = ClusterState()
    state.restore(*recording.snapshots.values())
    migrate, seed, web, run = map(
        state.service_table().known, ["shop_migrate", "shop_seed", "shop_web", "shop_web-run"]
    )

    assert (migrate.spec.reruns, migrate.inputs) == (1, "1 222222222222")
    assert seed.is_one_off and state._tables.removed["shop_import"].is_one_off
    [route] = web.spec.domains
    assert (route.compress, route.headers, route.unavailable_page) == (True, ("X-Frame-Options: DENY",), "<p>Back soon")
    assert (run.spec.image, run.spec.env) == ("app:3", {"LEVEL": "debug"})
