"""Log entries with fields that no recorded log has. They must always mean the same, so never change these samples."""

import base64

import pytest

from raftyard.actors.state.specs.backups import VolumeBackup
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.values import commands as c
from raftyard.actors.state.values.departures import Departure, Leaver, Obstacle

BACKUP = VolumeBackup(volume="data", to="/backups", before_release=False, project_path="./data", never_pause=True)
LEAVER = Leaver(name="shop_redis", obstacles=(Obstacle(successor="shop_valkey", resource="port", name="6379"),))
ENTRIES = [
    (
        "3AAQr3Jlc3RvcmUtcmVsZWFzZaRzaG9wqHNob3Bfd2ViBwKQwpCQoIAAw5CQpXBsYWlu",
        c.RestoreRelease(stack="shop", service="shop_web", chosen_at=7, release=2, has_steps=True),
    ),
    (
        "3AAQr3Jlc3RvcmUtcmVsZWFzZaRzaG9woAACkMKQkKCAAMKRkqpzaG9wX3JlZGlzkZSrc2hvcF92YWxrZXmkcG9ydKQ2Mzc5wpGrc2hvcF93"
        "b3JrZXKqb24tZmFpbHVyZQ==",
        c.RestoreRelease(stack="shop", release=2, leavers=(LEAVER,), stays_stopped=("shop_worker",), kind="on-failure"),
    ),
    (
        "3AAVqXB1dC1zdGFja6RzaG9wkZKnc2hvcF9kYt4AAqVpbWFnZatwb3N0Z3JlczoxN6diYWNrdXBzkYWmdm9sdW1lpGRhdGGidG+oL2JhY2t1"
        "cHOuYmVmb3JlX3JlbGVhc2XCrHByb2plY3RfcGF0aKYuL2RhdGGrbmV2ZXJfcGF1c2XDwMPDkMKQAKCAkMCAoMCRp3Nob3BfZGKQgahzaG9w"
        "LXdlYqtzaGEyNTY6YWIxMpGnc2hvcF9kYg==",
        c.PutStack(
            name="shop",
            services=(("shop_db", ServiceSpec(image="postgres:17", backups=(BACKUP,))),),
            inferred_restarts=("shop_db",),
            builds={"shop-web": "sha256:ab12"},
            must_run=("shop_db",),
        ),
    ),
    (
        "lq5qdWRnZS1oYW5kb3ZlcqhzaG9wX3dlYqhzaG9wX2FwcAOmZXJyb3JzzSMo",
        c.JudgeHandover(name="shop_web", heir="shop_app", template=3, failure="errors", held_until_ms=9_000),
    ),
    (
        "nadvYnNlcnZlpm5vZGVfMMCQkMDAwADAwJCRkgSSUM0Buw==",
        c.Observe(node="node_0", listeners=(c.Listener(task=4, ports=(80, 443)),)),
    ),
    (
        "nadvYnNlcnZlpm5vZGVfMMCQkMDAwADAwJCRkwSQww==",
        c.Observe(node="node_0", listeners=(c.Listener(task=4, has_any_port=True),)),
    ),
    (
        "lLFhZHZhbmNlLWRlcGFydHVyZahzaG9wX3dlYgmaAgcJAKtoYW5kZWQtb3ZlcpCggADNH0A=",
        c.AdvanceDeparture(
            name="shop_web",
            chosen_at=9,
            departure=Departure(release=2, first_index=7, last_index=9, phase="handed-over", handed_over_ms=8_000),
        ),
    ),
    (
        "lq9yZXN0YXJ0LXNlcnZpY2Woc2hvcF93ZWLAAMIC",
        c.RestartService(name="shop_web", slot=2),
    ),
]


@pytest.mark.parametrize(("stored", "command"), ENTRIES, ids=[type(command).__name__ for _, command in ENTRIES])
def test_a_stored_entry_keeps_its_meaning(stored, command):
    assert c.decode(base64.b64decode(stored)) == command
