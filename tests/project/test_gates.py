"""Every test belongs to a gate, and the release gate can be resumed."""

import json
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import pytest
from project_paths import ROOT
from tiers import CI_STAGES

pytestmark = pytest.mark.slow

LONG = (ROOT / ".ci/long").read_text()
GROUPS = {name: stages.split() for name, stages in re.findall(r'^    \[(\w+)\]="([^"]*)"', LONG, re.MULTILINE)}
RELEASE = [stage for group in re.search(r"^gate=\((.*)\)", LONG, re.MULTILINE)[1].split() for stage in GROUPS[group]]
LISTS_TESTS = """
import json, sys, pytest

class Lister:
    def pytest_collection_finish(self, session):
        from tiers import stage_of
        rows = [
            (item.nodeid, stage_of(item), *(bool(item.get_closest_marker(name)) for name in ("engines", "lab")))
            for item in session.items
        ]
        with open(sys.argv[1], "w") as file:
            json.dump(rows, file)

sys.exit(pytest.main(["-n0", "--collect-only", "--stage=any"], [Lister()]))
"""


class Collected(NamedTuple):
    id: str
    stage: str
    needs_engines: bool
    needs_lab: bool


def commands_of(stage: str) -> str:
    own = re.search(rf"^{stage}\(\) \{{\n(.*?)^\}}", LONG, re.MULTILINE | re.DOTALL)
    usual = "without_engines" if stage in GROUPS["simulated"] else "with_engines"
    return own[1] if own else usual


@pytest.mark.timeout(600)
def test_a_gate_runs_every_test_except_longer_variants(tmp_path: Path) -> None:
    listed = subprocess.run([sys.executable, "-c", LISTS_TESTS, tmp_path / "tests"], cwd=ROOT, capture_output=True)
    assert listed.returncode == 0, listed.stdout.decode()[-3000:]
    tests = [Collected(*row) for row in json.loads((tmp_path / "tests").read_text())]

    assert [test for test in tests if test.stage not in (*CI_STAGES, *RELEASE, "extended")] == []
    gated = {test.id.partition("[")[0] for test in tests if test.stage != "extended"}
    assert [test.id for test in tests if test.id.partition("[")[0] not in gated] == []

    for test in [test for test in tests if test.stage in RELEASE]:
        runner = "with_engines|with_containerd_store" if test.needs_engines else "without_engines"
        assert re.search(runner, commands_of(test.stage)), f"{test.stage} would not run {test.id}"
        assert test.id.startswith("tests/engines/") or not test.needs_engines
        assert test.stage in GROUPS["hosts"] + GROUPS["trials"] or not test.needs_lab, "two labs would run at once"


def test_only_markers_decide_when_a_test_runs() -> None:
    for script in ("run", "long", "engine-tests"):
        selections = re.findall(r" -k |--ignore|--deselect|test_\w+\.py|test_\{", (ROOT / ".ci" / script).read_text())
        assert selections == [], script
    for file in (ROOT / "tests").rglob("*.py"):
        assert not re.search(r"mark\.skipif\(.*(IS_FULL|RAFTYARD_CAMPAIGN)", file.read_text()), file


STORY = """
import pytest
pytestmark = pytest.mark.story
def test_beginning(): pass
def test_middle(): assert open("code").read() == "fixed"
def test_end(): pass
"""
SINGLE_TESTS = """
import pytest
@pytest.fixture
def checked_afterwards():
    yield
    assert open("code").read() == "fixed"
def test_wrong(): assert open("code").read() == "fixed"
def test_untidy(checked_afterwards): pass
def test_right(): pass
def test_unequipped(): pytest.skip("restic is missing")
"""
SMALL_GATE = f"""
set -euo pipefail
cd "$(dirname "$0")/.."
source .ci/stages
source .ci/gate
export PYTHONPATH={ROOT}/tests/support PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 PYTEST_ADDOPTS=
run_stage() {{ {sys.executable} -m pytest -v -ra -p resumed_runs "test_$1.py" "${{resuming[@]}}"; true; }}
if [ "$1" != frozen ]; then freeze "$1"; exit; fi
attempt_stages story single other
judge_stages story single other
"""


class Clone:
    """A repository with a gate of three stages, of which two fail until its code is fixed."""

    def __init__(self, folder: Path) -> None:
        self.folder, self.results = folder, folder / "build/gate/build/results"
        (folder / ".ci").mkdir()
        for script in ("stages", "gate"):
            shutil.copy(ROOT / ".ci" / script, folder / ".ci")
        files = {"test_story.py": STORY, "test_single.py": SINGLE_TESTS, "test_other.py": "def test_other(): pass"}
        for name, text in (files | {".ci/long": SMALL_GATE, ".gitignore": "build", "code": "wrong"}).items():
            (folder / name).write_text(text)
        self.commit()

    def commit(self) -> None:
        commands = "git init -q && git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change"
        subprocess.run(commands, shell=True, cwd=self.folder, check=True)

    def run_gate(self, mode: str) -> tuple[int, set[str]]:
        """Return the exit code, and the tests that ran."""
        for log in self.results.glob("*.log"):
            log.unlink()
        code = subprocess.run(["bash", ".ci/long", mode], cwd=self.folder).returncode
        logs = "".join(log.read_text() for log in self.results.glob("*.log"))
        return code, set(re.findall(r"::test_(\w+) (?:PASSED|FAILED)", logs))


def test_the_gate_tests_a_commit_through_its_failures_and_resumes_after_a_fix(tmp_path: Path) -> None:
    clone = Clone(tmp_path)
    (tmp_path / "code").write_text("fixed")  # The gate does not see this yet.
    assert clone.run_gate("release") == (1, {"beginning", "middle", "wrong", "untidy", "right", "other"})
    assert "assert 'wrong' == 'fixed'" in (clone.results / "single.failures").read_text()

    clone.commit()
    assert clone.run_gate("resume") == (0, {"beginning", "middle", "end", "wrong", "untidy"})
    assert clone.run_gate("resume") == (0, set())
    attempts = [line.split()[1] for line in (clone.results / "summary").read_text().splitlines()]
    assert attempts == ["FAILED", "FAILED", "passed", "passed", "passed"]

    assert clone.run_gate("release") == (0, {"beginning", "middle", "end", "wrong", "untidy", "right", "other"})
    assert "FAILED" in (clone.results.with_suffix(".old") / "summary").read_text()


def test_the_gate_lists_the_tests_that_the_machine_could_not_run(tmp_path: Path, capfd) -> None:
    Clone(tmp_path).run_gate("release")
    assert re.findall(r"SKIPPED .*: (.*)", capfd.readouterr().out) == ["restic is missing"]


def test_the_gate_refuses_stages_that_it_would_not_run(tmp_path: Path) -> None:
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    refused = subprocess.run(["bash", ".ci/long", "resume", "campaigns"], cwd=tmp_path, capture_output=True, text=True)
    assert refused.returncode == 2 and "there is no stage 'campaigns'" in refused.stderr


def test_ci_refuses_another_python_in_one_sentence(tmp_path: Path) -> None:
    shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
    (tmp_path / "python3").write_text("#!/bin/sh\necho Python 3.11.2\n")
    (tmp_path / "python3").chmod(0o755)
    environment = {"PATH": f"{tmp_path}:/usr/bin:/bin"}
    refused = subprocess.run(["bash", ".ci/run"], cwd=tmp_path, env=environment, capture_output=True, text=True)
    assert refused.returncode == 1
    assert refused.stderr == "CI needs Python 3.15, so put a python3 of that version first in your PATH.\n"
