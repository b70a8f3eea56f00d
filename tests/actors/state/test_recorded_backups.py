"""Backups and `pre_start` steps that were stored with rules 18 and 20 open in every later version."""

from recorded_states import restore

from raftyard.actors.state.values.volume_backups import AnonymousPath


def test_the_gaps_of_backups_and_the_steps_of_a_service_are_remembered():
    state = restore("recorded_backup_gaps.base64")
    record = state.volumes.backups()["shop_data"]
    below = AnonymousPath(service="shop_db", path="/data/db", is_below=True)
    assert [backup.lacks for backup in record.snapshots] == [("/data/db",), ()]
    assert record.empty == state.volumes.anonymous_paths("shop_data") == (below,)
    assert state.service("blog_web-pre_start-0").spec.pre_start_of == "blog_web"
    state.check()


def test_a_step_still_fills_volumes_from_the_image_of_its_service():
    state = restore("recorded_filled_volumes.base64")
    step, web = state.service("blog_web-pre_start-0").spec, state.service("blog_web").spec
    assert step.engine_options.volume_image == web.image == "blog:1"
    assert [mount.nocopy for mount in (*step.volumes, *web.volumes)] == [True, True]
    state.check()


def test_a_restore_that_went_back_and_a_volume_that_an_image_has_dropped_are_remembered():
    state = restore("recorded_restore_and_dropped_volume.base64")
    record = state.volumes.backups()["shop_data"]
    assert (record.has_gone_back, record.restored.id, record.newest.id) == (True, "00000001", "00000002")
    assert state.service_table().known("blog_app").dropped_paths == ("/declared",)
    state.check()
