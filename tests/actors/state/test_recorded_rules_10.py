"""A snapshot that was written with rules 10 opens in every later version. Never record it again after a release."""

from base64 import b64decode
from pathlib import Path

from raftyard.actors.state.machine import ClusterState


def test_a_database_with_standbys_is_restored_after_a_failover():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_rules_10.base64").read_text()))

    volumes = state.volume_table()
    database, group = state.database_table()["shop_db"], state.database_table()["shop_db"].group
    assert (state.rules, state.service("shop_db").spec.standbys) == (10, 2)
    assert (group.epoch, group.founder, [epoch for epoch, _ in group.line]) == (2, None, [0, 1, 2])
    assert group.primary != 0 and volumes.engines_with("shop_data") == (database.engines[group.primary],)
    state.check()
