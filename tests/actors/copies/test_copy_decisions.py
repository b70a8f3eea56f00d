"""The rules of copies for moments that simulations seldom hit, and what hosts store."""

import msgspec
import pytest
from msgspec.structs import replace

from raftyard.actors.copies.decisions import REPLACE_MS, PoolFacts, decide_step
from raftyard.actors.copies.leases import STOP_MS, SourceLeases
from raftyard.actors.copies.orders import PoolStatus, SnapshotId
from raftyard.actors.replicas.copies.keeper import PoolNote
from raftyard.actors.state.copies.survey import PoolHost, Survey
from raftyard.actors.state.values.commands import Command
from raftyard.actors.state.values.copies import HandoverStep, Pool, PoolStep, Takeover, Target

HEIR = Target(engine="b", has_copy=True, heir_since=8)
POOL = Pool(
    stack="shop", id=1, epoch=2, revision=9, count=2, volumes=("data",), services=("db",), source="a", targets=(HEIR,)
)
SURVEY = Survey({"a": PoolHost("node_0", is_reachable=False), "b": PoolHost("node_1")})
STATUS = PoolStatus(
    stack="shop", revision=9, is_done=True, newest=SnapshotId(1, 2, 8, 0), age_ms=30_000, silent_ms=25_000, is_free=True
)
SEALED = {"successor": "b"}


@pytest.mark.parametrize(
    ("pool", "survey", "status", "verb"),
    [
        ({}, {}, {}, "seal"),
        ({}, {}, {"silent_ms": 24_000}, None),
        ({}, {}, {"newest": SnapshotId(1, 2, 7, 0)}, None),  # The source may not know that it has an heir.
        ({"targets": (replace(HEIR, heir_since=0),)}, {}, {}, None),
        ({"is_restoring": True}, {}, {}, None),
        ({}, {"uncovered": ("db.1:anonymous",)}, {}, None),
        ({}, {"is_restart_announced": True}, {}, None),
        ({}, {"is_restart_announced": True}, {"silent_ms": 90_000}, "seal"),
        (SEALED, {}, {}, "take-over"),
        (SEALED, {}, {"is_free": False}, None),
        (SEALED, {}, {"revision": 8}, None),  # It may still renew the lease.
        (SEALED, {}, {"newest": None}, "unseal"),
        (SEALED, {"hosts": SURVEY.hosts | {"a": PoolHost("node_0")}}, {}, "unseal"),
    ],
)
def test_a_takeover_needs_all_of_its_conditions(pool, survey, status, verb):
    facts = PoolFacts(replace(POOL, **pool), SURVEY._replace(**survey), {"b": replace(STATUS, **status)}, {}, True, 0)

    decision = decide_step(facts)

    assert (decision and decision.step.verb) == verb


@pytest.mark.parametrize(
    ("status", "useless_ms", "retired"),
    [
        ({"newest": None}, REPLACE_MS, None),
        ({"newest": None, "problem": "the pool is not mounted"}, 30_000, None),
        ({"newest": None, "problem": "the disk is full"}, REPLACE_MS, "c"),
        ({}, 0, "b"),
    ],
)
def test_a_replaced_source_gets_time_to_catch_up_before_a_copy_is_deleted(status, useless_ms, retired):
    takeover = Takeover(node="node_0", former_node="node_2", former_engine="c", former_epoch=1, data_ms=0, at_ms=0)
    pool = replace(POOL, targets=(replace(HEIR, engine="c", heir_since=0 if status else 8), HEIR), takeover=takeover)
    survey = Survey({engine: PoolHost(f"node_{number}") for number, engine in enumerate("abc")})
    current = replace(STATUS, volumes=POOL.volumes, age_ms=0)
    statuses = {"a": current, "b": current, "c": replace(current, **status)}

    decision = decide_step(PoolFacts(pool, survey, statuses, {"b": 0, "c": useless_ms}, True, 0))

    assert (decision and decision.step) == (retired and PoolStep("retire", retired))


def test_a_refused_connection_extends_a_lease_but_neither_begins_nor_revives_one():
    leases = SourceLeases()
    leases.follow_order(("b",), ("b",), 0)

    leases.record_refusal("b", 4_000)
    assert (leases.silence_ms(4_000), leases.allows_starts(4_000)) == (0, False)
    leases.record_answer("b", 5_000)
    assert leases.allows_starts(5_000)
    leases.record_refusal("b", 5_000 + STOP_MS)
    assert not leases.allows_starts(5_000 + STOP_MS)


def test_the_first_format_of_notes_and_snapshot_names_is_read():
    stored = b'{"order":{"stack":"shop","id":1,"epoch":2,"revision":9,"role":"source","heirs":["b"]},"fenced":[7]}'

    note = msgspec.json.decode(stored, type=PoolNote)

    assert (note.order.heirs, note.fenced) == (("b",), (7,))
    assert SnapshotId.parse("1-2-9-1798500000000") == SnapshotId(pool=1, epoch=2, revision=9, time_ms=1_798_500_000_000)


def test_the_first_format_of_a_handover_is_read():
    entry = b'["decide-handover","shop",9,3,{"verb":"hand-over","engine":"b"}]'
    note = b'{"order":{"stack":"shop","id":1,"epoch":2,"revision":9,"role":"target","handover":{"stopped_since":8}},'

    command = msgspec.json.decode(entry, type=Command)
    stored = msgspec.json.decode(note + b'"awaits_source":true}', type=PoolNote)

    assert command.step == HandoverStep("hand-over", "b")
    assert (stored.order.handover.stopped_since, stored.awaits_source) == (8, True)
