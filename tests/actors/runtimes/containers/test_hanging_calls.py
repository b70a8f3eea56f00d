"""A call that hangs for one container delays neither the list nor a restart for long."""

import struct
from pathlib import Path
from threading import Event

import pytest
from fake_engine import FakeEngine, wanted

from raftyard.actors.runtimes.containers.client import engine_client
from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.client.detached_call import DetachedCall
from raftyard.actors.runtimes.containers.logs import frames
from raftyard.actors.runtimes.containers.networks import connector_container
from raftyard.actors.runtimes.interface import EngineRefused

pytestmark = pytest.mark.slow


@pytest.fixture
def hang():
    """An answer that only comes after the test."""
    over = Event()
    yield lambda _: over.wait() and (500, {})
    over.set()


def frame(text: bytes) -> bytes:
    return struct.pack(">BxxxL", 1, len(text)) + text


def test_a_truncated_log_is_read_from_its_start_and_its_end_is_not_requested_again(tmp_path, monkeypatch, hang):
    monkeypatch.setattr(frames, "TAIL_S", 0.2)
    log = b"".join(frame(b"2026-01-01T00:00:00.%09dZ line %d\n" % (number, number)) for number in range(1, 40))
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers["GET .*/logs"] = lambda asked: (200, log) if asked.query["tail"] == "all" else hang(asked)
        for _ in range(2):
            assert [line.text for line in runtime.logs(id, 0, 2)] == ["line 38", "line 39"]
        assert len([asked for asked in engine.asked("GET .*/logs") if asked.query["tail"] != "all"]) == 1


def test_a_log_that_never_answers_fails_alone(tmp_path, monkeypatch, hang):
    monkeypatch.setattr(frames, "TAIL_S", 0.05)
    monkeypatch.setattr(frames, "_SILENT_S", 0.05)
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.answers["GET .*/logs"] = hang
        engine.answers["GET .*/containers/.+/json"] = 200, {"State": {"Running": False, "ExitCode": 3, "OOMKilled": 0}}
        with pytest.raises(EngineRefused, match="not sent it in time"):
            runtime.logs(id, 0, 1)
        assert runtime.why_ended(id) == "exit code 3"


@pytest.mark.parametrize(("listed", "state"), [("exited", "ended"), ("created", "created")])
def test_a_container_that_cannot_be_inspected_is_listed_as_it_is(tmp_path, monkeypatch, hang, listed, state):
    monkeypatch.setattr(engine_client, "_INSPECT_S", 0.05)
    with FakeEngine(tmp_path) as engine:
        runtime = engine.runtime()
        id = runtime.create(wanted())
        engine.set_state(id, listed)
        engine.answers[f"GET /containers/{id}/json"] = hang
        assert [replica.state for replica in runtime.list_replicas()] == [state]


def test_the_report_of_the_connector_outlasts_a_log_that_is_emptied_or_hangs(tmp_path, monkeypatch, hang):
    with FakeEngine(tmp_path) as engine:
        api = EngineApi(f"unix://{tmp_path}/engine.sock")
        monkeypatch.setattr(connector_container, "_REPORT_WAIT_S", 60)
        connector = connector_container.ConnectorContainer(api, "home", Path())
        for log, serving, is_lost in [(b"", (), True), (frame(b'{"serving":["2"]}\n'), ("2",), False)]:
            engine.answers["GET .*/logs"] = 200, log
            assert (connector.report().serving, connector.is_report_lost) == (serving, is_lost)
        engine.answers["GET .*/logs"] = 200, b""
        assert connector.report().serving == ("2",)
        engine.answers["GET .*/logs"] = hang
        monkeypatch.setattr(connector._reading, "_patience_s", 0)
        assert connector.report().serving == ("2",)
        assert connector.is_report_late


def test_a_detached_call_is_left_out_while_its_predecessor_hangs(hang):
    detached, made = DetachedCall("test", 0), []
    detached.run(lambda: hang(None))
    detached.run(lambda: made.append(1))
    assert detached.is_behind
    assert not made


def test_a_detached_call_that_fails_in_time_raises_its_error():
    detached = DetachedCall("test", 60)
    with pytest.raises(ZeroDivisionError):
        detached.run(lambda: 1 / 0)
    assert not detached.is_behind
