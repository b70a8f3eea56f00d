"""What a replica prints about its secrets stays in its log."""

from __future__ import annotations

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import DescribeHealth, DescribeService
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine

SECRETS = {"env": {"DB_PASSWORD": "correct-horse"}, "secrets": [{"target": "/run/secrets/a", "content": "staple\n"}]}
PRINTED, SHOWN = "neither correct-horse nor staple works", "neither <hidden> nor <hidden> works"


def told(yard: EngineYard, events: list[object]) -> str:
    return str((yard.ask(DescribeService(service="web")), yard.ask(DescribeHealth()), events))


@pytest.mark.slow
def test_the_last_output_of_a_crashed_replica_is_shown_without_its_secrets() -> None:
    with EngineYard() as yard:
        events: list[object] = []
        yard.system.events.subscribe(events.append)
        yard.serve(**SECRETS)
        yard.until_running(1)
        yard.engine.kill(yard.system.now_ns, why=f"exit code 1\n{PRINTED}", exit_code=1)
        yard.run(5.0)
        assert SHOWN in told(yard, events)
        assert "correct-horse" not in told(yard, events)


@pytest.mark.slow
def test_the_output_of_a_failed_check_is_shown_without_them(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SimulatedEngine, "_test", lambda *_: f"the check ended with 1: {PRINTED}")
    with EngineYard() as yard:
        events: list[object] = []
        yard.system.events.subscribe(events.append)
        yard.serve(healthcheck={"test": ["CMD", "check"], "interval_s": 1, "retries": 1}, **SECRETS)
        yard.until(lambda: SHOWN in told(yard, events), 60)
        assert "correct-horse" not in told(yard, events)
