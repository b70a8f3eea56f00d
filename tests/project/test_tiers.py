"""Markers select tests, and the quick ones stay quick. pytest runs small suites with the `conftest.py` of this one."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from project_paths import ROOT

pytestmark = pytest.mark.slow

HEAD = """
import subprocess, pytest
from raftyard.actors import Virtual
from raftyard.actors.system import Actor

class Countdown(Actor):
    def on_receive(self, left):
        if left:
            self.context.after(1, left - 1)

def simulate(messages):
    with Virtual() as system:
        system.spawn(Countdown, "countdown")
        system.send("countdown", messages - 1)
        system.run(messages)
"""


@pytest.fixture(autouse=True)
def _usual_seeds(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.delenv("RAFTYARD_SEED", raising=False)


def run(folder: Path, tests: str, *options: str) -> tuple[int, str]:
    for name in ("linux_only", "campaign_slices", "quick_limits", "resumed_runs", "shared_runs", "tiers"):
        shutil.copy(ROOT / f"tests/support/{name}.py", folder)
    shutil.copy(ROOT / "tests/conftest.py", folder)
    (folder / "pytest.ini").write_text("[pytest]\nmarkers =\n slow\n browser\n campaign\n release\n extended")
    (folder / "test_some.py").write_text(HEAD + tests)
    command = [sys.executable, "-m", "pytest", "-p", "no:schemathesis", *options]
    ran = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)
    return ran.returncode, ran.stdout


@pytest.mark.release("long-tests")
def test_a_test_with_too_much_work_fails_unless_it_is_marked(tmp_path: Path) -> None:
    tests = """
def test_quick(): simulate(25_000)
def test_messages(): simulate(25_001)
def test_programs(): [subprocess.run("true") for _ in range(16)]
@pytest.mark.slow
def test_slow(): simulate(30_000)
@pytest.mark.browser
def test_browser(): simulate(30_000)
"""
    _, quick = run(tmp_path, tests)
    assert "25,001 messages (limit: 25,000). Add @pytest.mark.slow" in quick
    assert "16 programs (limit: 15)" in quick
    assert "2 failed, 1 passed, 2 deselected" in quick
    assert "2 failed, 3 passed" in run(tmp_path, tests, "--all")[1]


def test_a_run_fails_if_its_quick_tests_have_too_much_work_together(tmp_path: Path) -> None:
    tests = """
@pytest.mark.parametrize("number", range(2))
def test_server(number): subprocess.run(["true", "run.py"])
"""
    code, printed = run(tmp_path, tests, "-n2")
    assert (code, "2 passed" in printed) == (1, True)
    assert "2 servers (limit: 1)" in printed


STAGED = """
pytestmark = [
    pytest.mark.release("copies"),
]
def test_of_the_file(): pass
@pytest.mark.slow
def test_not_earlier(): pass
@pytest.mark.release("twin")
@pytest.mark.parametrize(
    "case",
    [0, pytest.param(1, marks=pytest.mark.campaign), pytest.param(2, marks=pytest.mark.extended)],
)
def test_cases(case): pass
"""


@pytest.mark.parametrize(
    ("option", "tests"),
    [
        ("--all", []),
        ("--stage=copies", ["test_of_the_file", "test_not_earlier"]),
        ("--stage=campaign-slice", ["test_cases[1]"]),
        ("test_some.py", ["test_of_the_file", "test_not_earlier", "test_cases[0]"]),
    ],
)
def test_the_latest_and_closest_marker_decides_the_stage(tmp_path: Path, option: str, tests: list[str]) -> None:
    _, printed = run(tmp_path, STAGED, "--collect-only", "-q", option)
    assert [line.partition("::")[2] for line in printed.splitlines() if "::" in line] == tests


def test_runs_that_share_their_tests_take_each_file_once(tmp_path: Path) -> None:
    (tmp_path / "taken").mkdir()
    (tmp_path / "taken/test_some").touch()
    (tmp_path / "test_other.py").write_text("def test_first(): pass\ndef test_second(): assert False")

    code, printed = run(tmp_path, "def test_taken(): pass", "--share=taken")
    assert (code, "1 failed, 1 passed" in printed) == (1, True)
    code, printed = run(tmp_path, "def test_taken(): pass", "--share=taken")
    assert (code, "no tests ran" in printed) == (0, True)


SEEDS = """
from pathlib import Path
@pytest.fixture(scope="module")
def server(): print("\\nserver started")
@pytest.mark.parametrize("seed", range(5))
def test_seeds(server, seed):
    print(f"\\nplayed {seed}")
    if seed == 0:  # Another run takes a seed meanwhile.
        Path("taken/test_some%3A%3Atest_seeds%5B3%5D").touch(exist_ok=False)
"""


def test_runs_share_the_seeds_of_a_file_and_start_its_fixtures_once(tmp_path: Path) -> None:
    (tmp_path / "taken").mkdir()

    code, printed = run(tmp_path, SEEDS, "--share=taken", "-s")
    lines = [line for line in printed.splitlines() if line.startswith(("server", "played"))]
    assert (code, lines) == (0, ["server started", "played 0", "played 1", "played 2", "played 4"])
    assert "no tests ran" in run(tmp_path, SEEDS, "--share=taken")[1]
