"""Samples of small formats, as released versions store and send them. They never change."""

from base64 import b64decode
from pathlib import Path
from types import SimpleNamespace

import msgspec
from released_stack import ReleasedStack

from raftyard.actors.node_parts.machine import ClusterMachine
from raftyard.actors.problems.engines import EngineHealth, engine_problems
from raftyard.actors.state.machine import ClusterState
from raftyard.actors.state.tables.exit_history import MemoryKill
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.records import Template


def test_a_snapshot_of_version_0_7_has_its_cron_durations_and_memory_kills():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_runs_and_kills.base64").read_text()))

    cron = state.service_table().known("report").cron
    kills = state.service_table().known("web").memory_kills
    assert (cron.runs, cron.blocked, cron.durations_ms) == (3, 1, (5_508, 5_189))
    assert kills == (MemoryKill(version=1, at_ms=275_572), MemoryKill(version=1, at_ms=295_566))


def test_a_snapshot_of_version_0_7_knows_that_a_database_has_listened_before_its_update():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_database_port.base64").read_text()))

    assert state.template_to_start("shop_db").database_port == "required"


def test_a_leader_with_version_0_7_can_require_the_port_of_a_database():
    sent = b64decode(
        "3AAbp3Nob3BfZGIAAt4ABKVpbWFnZatwb3N0Z3JlczoxNadjb21tYW5kk6hwb3N0Z3Jlc6ItaKkxMjcuMC4wLjGoc2ltdWxhdGWBp3N0"
        "YXJ0X3PLQMGUAAAAAACndm9sdW1lc5GBpnRhcmdldLgvdmFyL2xpYi9wb3N0Z3Jlc3FsL2RhdGGgpHNob3CQkMKQwJCDp2lzX2tlcHTD"
        "qWlzX3NpbmdsZcOoc2libGluZ3ORp3Nob3BfZGKgAMLCkMK3cG9zdGdyZXM6MTVAc2hhMjU2OjAwMGLDwsLCwsKocmVxdWlyZWQ="
    )

    assert msgspec.msgpack.decode(sent, type=Template).database_port == "required"


def test_a_restart_that_version_0_7_has_stored_still_skips_its_jobs():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_skipped_job.base64").read_text()))

    assert state.service_table().known("shop_web").skips_jobs


def test_the_leftovers_that_a_host_with_version_0_7_reports_are_a_problem():
    sent = """{"kind": "container", "away": "", "ports": [], "unhealthy": {},
        "leftovers": [{"cluster": "staging:7", "service": "db", "replicas": 2}]}"""

    [found] = engine_problems([msgspec.json.decode(sent, type=EngineHealth)])

    assert found["kind"] == "leftover-replicas"
    assert all(word in found["sentence"] + found["reason"] for word in ("staging", "2 replicas", "db"))


def test_a_call_that_scales_data_has_the_outcome_that_the_sessions_of_version_0_6_store():
    stored = b"\x85\xa2ok\xc3\xa4code\xabscales-data\xa6reason\xa0\xa7version\x00\xabis_finished\xc2"
    shop = ReleasedStack()
    shop.begin(db={"image": "db", "volumes": [{"source": "data", "target": "/data"}]})
    machine = ClusterMachine(shop.state, SimpleNamespace(entry_term=1))
    call = c.ServiceCall(id="a", services=(c.ServiceRequest(name="db", replicas=2),))

    answer = machine.apply(shop.index + 1, c.encode(c.SubmitCall(call=call)))

    assert msgspec.msgpack.encode(answer) == stored


def test_a_snapshot_of_version_0_9_knows_that_a_version_serves_nobody_until_an_entry_ends_that():
    state = ClusterState()
    state.restore(b64decode(Path(__file__).with_name("recorded_serves_nobody.base64").read_text()))
    web = state.service_table().known("web")
    assert web.serves_nobody.failure == "the new version answered 5 of 5 requests with errors"

    state.apply(8, 1, c.decode(b"\x97\xaerecord-serving\xa3web\x01\x07\xc2\xa0\xc2"))

    assert web.serves_nobody is None
