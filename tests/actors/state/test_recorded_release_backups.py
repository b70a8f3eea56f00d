"""The backups before releases, as they were stored with rules 19, continue in every later version."""

from recorded_states import apply, restore, restore_upgraded

from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.volume_backups import Snapshot


def test_one_release_keeps_its_backup_and_the_next_still_waits_for_its_own():
    state = restore_upgraded("recorded_release_backups.base64")
    assert state.list_kept_snapshots("shop_data") == ("00000001",)
    assert state.waits_for("shop_web") == ("the backup before the release",)

    job, wait = state.volumes.backups()["shop_data"].job, state.backup_waits["shop", ""]
    made = Snapshot(id="00000002", time_ms=1, release=3)
    apply(state, c.EndBackupJob(volume="shop_data", id=job.id, now_ms=1, snapshots=(made,)))
    apply(state, c.DecideReleaseBackups(stack="shop", service="", index=wait.index, until_ms=1, is_over=True))

    assert state.list_kept_snapshots("shop_data") == ("00000001", "00000002")
    assert state.waits_for("shop_web") == ()
    state.check()


def test_a_release_whose_required_backup_has_failed_keeps_waiting():
    """This was stored with rules 20, after a restore that went back."""
    state = restore("recorded_required_backup.base64")
    record = state.volumes.backups()["shop_data"]
    assert (record.failed_for_release, record.newest.follows_restore) == (True, True)
    halt = state.begin_halt_search().find_cause(state.service_table().known("shop_web"))
    assert (state.backup_waits, halt.kind) == ({}, "no-backup")
    state.check()
