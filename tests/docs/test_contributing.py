"""The first change in CONTRIBUTING.md works as described: its lines are added to a copy of the sources."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
DIFF = re.search(r"```diff\n(.*?)```", (ROOT / "CONTRIBUTING.md").read_text(), re.DOTALL)[1]
EDITS = re.findall(r"^--- (\S+)\n (.*\n)((?:\+.*\n)+)", DIFF, re.MULTILINE)
"""For each file, a line and those that are added after it."""

USE = """
import json
from raftyard.actors import Link, LinkPolicy, Live, OrchestratorSettings, Probe, Virtual, start_orchestrator
from raftyard.actors.messages import node_actor
from raftyard.api import Client, create_server
from raftyard.cli import main
from raftyard.server.rest_to_actors import ActorClusters

with Live() as system:
    server = create_server(ActorClusters(system))
    start_orchestrator(system, OrchestratorSettings(nodes=2))
    server.start()
    client = Client(f"http://localhost:{server.open(0)}")
    main(["link", "update", "node_0", "node_1", "--late", "0.1", "--url", client.url], standalone_mode=False)
    found = {
        "link": client.ask("GET", "links/node_0/node_1"),
        "event": client.ask("GET", "events", kinds="link-changed")["results"][0]["data"],
        "schemas": client.ask_server("GET", "openapi.json")["components"]["schemas"],
    }
    server.stop()

with Virtual() as system:
    target = Probe(system, node_actor("0", "b"))
    system.spawn(Link, "link", "0", "a", "b", LinkPolicy(late=1.0))
    system.send("link", "hello")
    target.expect(str, within_s=2.0)
    found["delay_ns"] = system.now_ns

print(json.dumps(found))
"""


def changed_copy(folder: Path) -> None:
    """The package `raftyard` in this folder. Compiled files are copied, too, because that saves seconds."""
    package = shutil.copytree(ROOT / "raftyard", folder / "raftyard")
    for name in ("actors", "api", "cli"):
        shutil.copytree(ROOT / name, package / name)
    for path, line, added in EDITS:
        source = (package / path).read_text()
        assert source.count(line) == 1, f"CONTRIBUTING.md shows a line that is not in {path} exactly once"
        (package / path).write_text(source.replace(line, line + re.sub(r"(?m)^\+", "", added)))


def test_a_new_fault_of_links_takes_two_files(tmp_path: Path) -> None:
    changed_copy(tmp_path)

    environment = os.environ | {"PYTHONPATH": str(tmp_path)}
    ran = subprocess.run([sys.executable, "-c", USE], cwd=tmp_path, env=environment, capture_output=True, text=True)

    assert ran.returncode == 0, ran.stderr
    found = json.loads(ran.stdout.splitlines()[-1])
    assert len(EDITS) == DIFF.count("--- ") == 2
    assert found["link"]["late"] == found["event"]["late"] == 0.1
    assert found["schemas"]["LinkFaults"]["properties"]["late"] == {"type": "number", "minimum": 0, "maximum": 1}
    assert found["delay_ns"] == 1_000_000_000
