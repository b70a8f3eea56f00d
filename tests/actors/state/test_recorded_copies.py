"""Handovers, ranks and repeated jobs that were stored with rules 16 open in every later version."""

import msgspec
from recorded_states import apply, restore, restore_upgraded

from raftyard.actors.replicas.copies.keeper import PoolNote
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.copies import Handover, HandoverStep

NOTE = b"""{"order":{"stack":"shop","id":30,"epoch":117,"revision":153,"role":"target","source":"00000001",
"targets":["00000002"],"heirs":["00000002"],"volumes":["shop_data","shop_uploads"],"services":["shop_db","shop_web"],
"entering":[],"leaving":[],"may_convert":false,"may_be_new":[],"is_suspended":false,
"handover":{"stopped_since":153,"is_stuck":false},"handed_over":0},"fenced":[],"awaits_source":true}"""


def test_a_restored_volume_keeps_its_rank_and_the_job_that_runs_again():
    state = restore("recorded_restore.base64")
    assert state.assignments("node_1").ranks == (("shop_db", "-000000001"),)
    assert state._tables.backups["shop_data"].repeated_jobs == ("shop_migrate",)
    assert state.service_table().known("shop_migrate").rerun == "begun"
    state.check()


def test_a_pool_remembers_both_of_its_takeovers():
    state = restore("recorded_handover.base64")
    takeovers = state.volume_table().pools["shop"].takeovers
    assert [(one.former_node, one.has_returned) for one in takeovers] == [("node_0", True), ("node_1", False)]
    assert state.volume_table().ranks == {"shop_db": 2, "shop_web": 2}


def test_a_handover_in_progress_can_be_finished():
    state = restore_upgraded("recorded_handover.base64")
    step = HandoverStep("hand-over", "00000002")

    assert apply(state, c.DecideHandover(stack="shop", revision=153, term=1, step=step)).ok

    pool = state.volume_table().pools["shop"]
    assert (pool.source, pool.handover, pool.targets[0].handed_over) == ("00000002", None, 153)
    state.check()


def test_a_target_still_knows_that_its_source_was_shut_down():
    note = msgspec.json.decode(NOTE, type=PoolNote)
    assert note.awaits_source and note.order.handover == Handover(stopped_since=153)
