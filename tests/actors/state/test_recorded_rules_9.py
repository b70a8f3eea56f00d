"""A snapshot that was written with rules 9 opens in every later version. Never record it again."""

from base64 import b64decode
from pathlib import Path

from raftyard.actors.state.machine import ClusterState


def test_a_missing_volume_a_directory_and_their_backups_are_restored():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_rules_9.base64").read_text()))

    volume, directory = state.volumes.backups()["shop_data"], state.volumes.backups()["/srv/db"]
    assert (state.rules, state.volume_table().without_data) == (9, ("shop_data",))
    assert (volume.is_missing, volume.newest.history, directory.identity) == (True, "1", "1")
    assert state.volume_table().engines_with("/srv/db") == (directory.seen_on,)
    assert state.volumes.backup_key().public == "ssh-ed25519 AAAA"
    assert state.service("shop_db").spec.backups[0].before_timeout_s == 7_200
    assert state.service("blog_db").spec.replace_after_s == 30
    state.check()
