"""A snapshot after a major upgrade of a database opens in every later version. Never record it again."""

from base64 import b64decode
from pathlib import Path

from raftyard.actors.state.machine import ClusterState


def test_the_way_back_from_an_upgrade_is_restored():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_upgrade.base64").read_text()))

    switch = state.upgrade_table()["shop_db"].switch
    assert (switch.former.image, switch.former.volume, switch.retired) == ("postgres:17", "shop_data", ("shop_data",))
    assert state.database_table()["shop_db"].volume == switch.current.volume == "shop_data-pg18"
    state.check()
