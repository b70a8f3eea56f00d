"""The first change in CONTRIBUTING.md works as described: its lines are added to a copy of the sources."""

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from raftyard.actors.parsing.compose import values
from raftyard.actors.state.specs.containers import EngineOptions

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
RELEASED_RULES = ROOT / "tests/actors/transport/released_rules.json"
GUIDE = (ROOT / "CONTRIBUTING.md").read_text()
TEST_FILE = "tests/actors/runtimes/containers/test_request_body.py"
DIFF = re.search(r"```diff\n(.*?)```", GUIDE, re.DOTALL)[1]
EDITS = re.findall(r"^--- (\S+)\n (.*\n)((?:\+.*\n)+)", DIFF, re.MULTILINE)
"""For each file, a line and those that are added after it."""

USE = """
import json
from raftyard.actors import OrchestratorSettings, Virtual, start_orchestrator
from raftyard.actors.messages import cluster_actor
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.requests import ChangeStack
from raftyard.actors.state.access.admin_parts import admin_parts
from raftyard.actors.state.values.commands import rules_for

document = {"services": {"web": {"image": "nginx", "cpu_count": 2}}}
with Virtual() as system:
    start_orchestrator(system, OrchestratorSettings(nodes=1))
    stack = system.ask(cluster_actor("0"), ChangeStack(stack="shop", body=document), timeout_s=10)

[(_, spec)] = read_stack("shop", document).services
result = {
    "stored": stack["services"][0]["spec"]["engine_options"],
    "warnings": stack["warnings"],
    "rules": rules_for(spec),
    "needs_admin": [part.text for part in admin_parts(spec, {})],
}
print(json.dumps(result))
"""


def changed_copy(folder: Path) -> None:
    """The package `raftyard` in this folder. Compiled files are copied, too, because that saves seconds."""
    package = shutil.copytree(ROOT / "raftyard", folder / "raftyard")
    for name in ("actors", "api", "cli"):
        shutil.copytree(ROOT / name, package / name)
    (package / TEST_FILE).parent.mkdir(parents=True)
    shutil.copy(ROOT / TEST_FILE, package / TEST_FILE)
    for path, line, added in EDITS:
        source = (package / path).read_text()
        assert source.count(line) == 1, f"CONTRIBUTING.md shows a line that is not in {path} exactly once"
        (package / path).write_text(source.replace(line, line + re.sub(r"(?m)^\+", "", added)))


def test_the_key_of_the_exercise_is_still_unsupported() -> None:
    assert "cpu_count" not in EngineOptions.__struct_fields__


def test_the_readers_in_the_table_exist() -> None:
    readers = re.findall(r"^\| `(\w+)` \|", GUIDE, re.MULTILINE)
    assert readers and [name for name in readers if not hasattr(values, name)] == []


def test_a_new_compose_key_reaches_docker(tmp_path: Path) -> None:
    changed_copy(tmp_path)

    folders = (tmp_path, ROOT / "tests/support/parts")
    environment = os.environ | {"PYTHONPATH": os.pathsep.join(map(str, folders))}
    ran = subprocess.run([sys.executable, "-c", USE], cwd=tmp_path, env=environment, capture_output=True, text=True)

    assert ran.returncode == 0, ran.stderr
    assert len(EDITS) == DIFF.count("--- ") == 6
    assert json.loads(ran.stdout.splitlines()[-1]) == {
        "stored": {"cpu_count": 2},
        "warnings": [],
        "rules": max(json.loads(RELEASED_RULES.read_text())["numbers"].values()) + 1,
        "needs_admin": ["has cpu_count"],
    }

    command = [sys.executable, "-m", "pytest", "-q", f"raftyard/{TEST_FILE}", "-k", "CpuCount"]
    tested = subprocess.run(command, cwd=tmp_path, env=environment, capture_output=True, text=True)

    assert tested.returncode == 0 and "1 passed" in tested.stdout, tested.stdout
