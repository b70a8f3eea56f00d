"""What a replica prints about its secrets stays in its log."""

import pytest
from engine_yard import EngineYard

from raftyard.actors.requests import DescribeHealth, DescribeService
from raftyard.actors.runtimes.simulated.runtime import SimulatedEngine
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.specs.values_in_text import without_values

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


SPEC = ServiceSpec(
    image="registry.test/shop2",
    command=("redis-cli", "--no-verbose", "-p", "tulip-4821", "localhost", "/api/v1/health", "127.0.0.1"),
    entrypoint=("MOTTO=harbour-9 start",),
    env={"DATABASE": "app:maple7395@tcp(db:3306)/shop", "IMAGE": "registry.test/shop2", "MODE": "production"},
)


@pytest.mark.parametrize(
    ("message", "shown"),
    [
        ('exec: "redis-cli -p tulip-4821": not found', 'exec: "redis-cli -p <hidden>": not found'),
        ("no such command: MOTTO=harbour-9 start", "no such command: <hidden> start"),
        ("cannot open app:maple7395@tcp(db:3306)/shop", "cannot open <hidden>"),
        ("the password maple7395 is wrong", "the password <hidden> is wrong"),
        ("GET /api/v1/health on localhost (127.0.0.1) in production: unknown option --no-verbose", None),
        ("registry.test/shop2 has no such user", None),
    ],
)
def test_a_reason_loses_values_but_keeps_ordinary_words_and_public_fields(message: str, shown: str | None) -> None:
    assert without_values(message, SPEC) == (shown or message)
