"""The program with real replicas, as processes: who may use it, and what survives it."""

import subprocess
import sys
import urllib.request
from collections.abc import Iterator
from pathlib import Path

import pytest
from program import Program, program
from yard_process import free_base

pytestmark = pytest.mark.slow

SERVER = "import os; from http.server import *; "
SERVER += "HTTPServer(('127.0.0.1', int(os.environ['PORT'])), SimpleHTTPRequestHandler).serve_forever()"


@pytest.fixture
def running(tmp_path: Path) -> Iterator[Program]:
    """Started; nothing is left of it at the end."""
    with program(tmp_path) as made:
        made.settings = {"RUNTIME": "process", "XDG_STATE_HOME": str(tmp_path / "state"), "TOKEN": ""}
        made.launch()
        made.wait_for((made.data / ".token").exists)
        made.headers = {"Authorization": f"Bearer {(made.data / '.token').read_text().strip()}"}
        made.wait_for_leader()
        yield made
        made.call("DELETE", "/clusters/0/services/web")
        made.wait_for(lambda: not [*(made.data / ".runtimes/replicas").glob("0-*")])
        made.wait_for(lambda: not (made.data / ".proxy/control").exists())
        made.stop()


def answers(port: int) -> bool:
    """Raises OSError where nobody does."""
    with urllib.request.urlopen(f"http://localhost:{port}/", timeout=20) as response:
        return bool(response.status == 200)


def listed(running: Program, state: str) -> str:
    """What `raftyard service list` has to complain about, from a folder that knows nothing of the server."""
    code = "from raftyard.cli import main; main()"
    command = [sys.executable, "-c", code, "service", "list", "--api", f"localhost:{running.port}"]
    environment = {"XDG_STATE_HOME": state}
    return subprocess.run(command, env=environment, cwd="/", capture_output=True, text=True, check=False).stderr


def test_a_published_port_answers_while_the_program_is_killed_and_starts_again(running: Program) -> None:
    port = free_base()
    ports = [{"published": port, "target": 80, "mode": "ingress"}]
    body = {"replicas": 2, "command": [sys.executable, "-c", SERVER], "ports": ports}
    assert running.call("PUT", "/clusters/0/services/web", body)[0] in (200, 201)
    running.wait_for(lambda: "ports" in running.call("GET", "/clusters/0/services/web")[1])
    assert answers(port)
    replicas = sorted((running.data / ".runtimes/replicas").glob("0-*/pid"))
    running.kill()
    assert answers(port)
    running.start()
    assert answers(port)
    assert sorted((running.data / ".runtimes/replicas").glob("0-*/pid")) == replicas


def test_only_its_own_user_may_deploy_without_being_given_the_token(running: Program) -> None:
    running.headers, token = {}, running.headers
    assert running.call("GET", "/clusters/0/services")[0] == 401
    running.headers = token
    assert listed(running, running.settings["XDG_STATE_HOME"]) == ""
    assert "set TOKEN" in listed(running, "/nowhere")


def test_a_second_server_that_finds_the_port_in_use_takes_nothing_from_the_clients_of_the_first(
    running: Program, tmp_path: Path
) -> None:
    second = Program(tmp_path / "second", running.port)
    second.settings = running.settings
    second.launch()
    assert second.wait() == 2
    assert listed(running, running.settings["XDG_STATE_HOME"]) == ""


@pytest.mark.release("long-tests")
def test_the_replica_of_a_removed_cluster_ends_although_the_program_is_killed_meanwhile(
    running: Program, tmp_path: Path
) -> None:
    ready, asked, replicas = tmp_path / "ready", tmp_path / "asked", running.data / ".runtimes/replicas"
    # It survives the first signal. Without a second one, it ends after two minutes.
    script = f"trap '[ -e {asked} ] && exit; touch {asked}' TERM; touch {ready}; "
    script += "for i in $(seq 600); do sleep 0.2; done"
    worker = {"command": ["sh", "-c", script], "stop_grace_period_s": 100}
    assert running.call("PUT", "/clusters/staging", {"nodes": 1})[1]["removed_services"] == []
    running.wait_for(lambda: running.call("PUT", "/clusters/staging/services/worker", worker)[0] == 201)
    running.wait_for(ready.exists)

    running.call("DELETE", "/clusters/staging", timeout_s=0.5)
    running.wait_for(asked.exists)
    running.kill()
    assert (running.data / "staging").exists() and [*replicas.glob("staging*")]
    running.start()
    running.wait_for(lambda: not (running.data / "staging").exists())
    assert not [*replicas.glob("staging*")]

    assert running.call("POST", "/clusters", {"id": "staging", "nodes": 1})[0] == 201
    ready.unlink()
    running.wait_for(lambda: running.call("PUT", "/clusters/staging/services/worker", worker)[0] == 201)
    running.wait_for(ready.exists)
    assert running.call("PUT", "/clusters/staging", {"nodes": 1})[1]["removed_services"] == ["worker"]
    assert not [*replicas.glob("staging*")]
    assert running.call("DELETE", "/leftovers") == (200, {"removed": []})
