"""How the exit code of a command in a container is read."""

import pytest
from fake_engine import FakeEngine

from raftyard.actors.runtimes.containers.client.api import EngineApi
from raftyard.actors.runtimes.containers.commands import exit_codes
from raftyard.actors.runtimes.containers.commands.exit_codes import GONE, read_exit_code
from raftyard.actors.runtimes.containers.commands.hooks import POST_START, ContainerHooks, hook_labels
from raftyard.actors.state.specs.containers import EngineOptions, StartCommand

pytestmark = pytest.mark.slow
RUNNING = 200, {"Running": True, "ExitCode": None}


def ended(code):
    return 200, {"Running": False, "ExitCode": code}


@pytest.fixture
def engine(tmp_path, monkeypatch):
    monkeypatch.setattr(exit_codes.time, "sleep", lambda _: None)
    with FakeEngine(tmp_path) as engine:
        yield engine


@pytest.mark.parametrize(
    ("answers", "code"),
    [
        ([ended(0)], 0),
        ([RUNNING, ended(None), ended(3)], 3),
        ([(200, {"Running": True, "ExitCode": 0})] * 3, None),
        ([ended(None)] * 3, None),
        ([ended(-1)], GONE),
        ([RUNNING, (404, {"message": "no such exec"})], GONE),
    ],
)
def test_only_a_command_that_has_ended_has_an_exit_code(engine, tmp_path, answers, code):
    remaining = iter(answers)
    engine.answers["GET /exec/e1/json"] = lambda _: next(remaining)
    assert read_exit_code(EngineApi(f"unix://{tmp_path}/engine.sock"), "e1", wait_s=0.02) == code


def test_a_hook_without_an_exit_code_has_not_succeeded(engine, tmp_path, monkeypatch):
    monkeypatch.setattr("docker.APIClient.exec_start", lambda *_: b"")
    engine.answers["POST /containers/c1/exec"] = 201, {"Id": "e1"}
    engine.answers["GET /exec/e1/json"] = ended(None)
    hooks = ContainerHooks(EngineApi(f"unix://{tmp_path}/engine.sock"))
    hooks.begin("c1", hook_labels(EngineOptions(post_start=(StartCommand(command=("migrate",)),)))[POST_START]).join()
    assert hooks.problem("c1") == "migrate: the engine reports no exit code"
