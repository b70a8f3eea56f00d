"""What works on Windows and macOS needs no name that they lack."""

import subprocess
import sys
from pathlib import Path
from urllib.request import urlopen

import pytest
from waiting import until
from yard_process import PATIENCE_S, RUN, YardProcess

from raftyard.api.client import Client

IMITATE = Path(__file__).with_name("imitate.py")
EVERYTHING = """
import raftyard.actors, raftyard.cli.server.serve
from raftyard.cli import main

for name in raftyard.actors.__all__:
    getattr(raftyard.actors, name)
list(main.commands.values())
main(["scenario", "run", "isolated-leader", "--seed", "7"])
"""


@pytest.mark.slow
def test_commands_load_and_a_cluster_runs_with_the_names_of_windows(tmp_path, monkeypatch):
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    ran = subprocess.run([sys.executable, IMITATE, "windows", "-c", EVERYTHING], capture_output=True, text=True)
    assert (ran.returncode, ran.stderr) == (0, "")
    assert "events sha256:" in ran.stdout


@pytest.mark.release("long-tests")
def test_a_process_answers_on_its_published_port_with_the_names_of_macos(tmp_path):
    (tmp_path / "index.html").write_text("hello")
    settings = {"RUNTIME": "process", "NODES": "1", "TOKEN": "secret", "TMPDIR": str(tmp_path)}
    yard = YardProcess(tmp_path, "macos", str(RUN), "--ephemeral", program=IMITATE, **settings)
    try:
        yard.wait_for_line("leads cluster 0")
        client, port = Client(f"http://localhost:{yard.base}", token="secret"), yard.base + 99
        command = ["sh", "-c", f"exec {sys.executable} -m http.server -b 127.0.0.1 -d {tmp_path} $PORT"]
        client.ask("PUT", "services/site", {"command": command, "ports": [{"published": port, "target": 80}]})

        def read_page():
            try:
                return urlopen(f"http://127.0.0.1:{port}", timeout=PATIENCE_S).read()
            except OSError:
                return None

        assert until(read_page) == b"hello"
        # The shell that starts replicas still sees /proc. On macOS, it only records the ID.
        [record] = tmp_path.glob("*/replicas/*/pid")
        pid = record.read_text().split()[0]
        record.write_text(f"{pid}\n\n\n")
    finally:
        _, errors = yard.stop()
    assert "Traceback" not in errors, errors
    assert not Path("/proc", pid).exists()
