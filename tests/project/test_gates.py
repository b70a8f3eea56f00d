"""Every test belongs to a gate, and the release gate knows which of its stages are stale."""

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
RELEASE = " ".join(re.findall(r"^(?:real|simulated)=\(([^)]*)\)", LONG, re.MULTILINE)).split()
LISTS_TESTS = """
import json, sys, pytest

class Lister:
    def pytest_collection_finish(self, session):
        from tiers import stage_of
        rows = [(item.nodeid, stage_of(item), bool(item.get_closest_marker("engines"))) for item in session.items]
        with open(sys.argv[1], "w") as file:
            json.dump(rows, file)

sys.exit(pytest.main(["-n0", "--collect-only", "--stage=any"], [Lister()]))
"""


class Collected(NamedTuple):
    id: str
    stage: str
    needs_engines: bool


def commands_of(stage: str) -> str:
    [body] = re.findall(rf"^{stage}\(\) \{{\n(.*?)^\}}", LONG, re.MULTILINE | re.DOTALL)
    return body


@pytest.mark.timeout(600)
def test_a_gate_runs_every_test_except_longer_variants(tmp_path: Path) -> None:
    listed = subprocess.run([sys.executable, "-c", LISTS_TESTS, tmp_path / "tests"], cwd=ROOT, capture_output=True)
    assert listed.returncode == 0, listed.stdout.decode()[-3000:]
    tests = [Collected(*row) for row in json.loads((tmp_path / "tests").read_text())]

    assert [test for test in tests if test.stage not in (*CI_STAGES, *RELEASE, "extended")] == []
    gated = {test.id.partition("[")[0] for test in tests if test.stage != "extended"}
    assert [test.id for test in tests if test.id.partition("[")[0] not in gated] == []

    later = [test for test in tests if test.stage not in CI_STAGES]
    for stage in sorted({test.stage for test in later}):
        assert re.search(rf'with_engines|--stage ("\$stage"|{stage})', commands_of(stage)), f"{stage} runs no tests"
    for stage in sorted({test.stage for test in later if test.needs_engines}):
        assert "engine" in commands_of(stage), f"{stage} starts no engines, so its tests would be skipped"


def test_only_markers_decide_when_a_test_runs() -> None:
    for script in ("run", "long", "engine-tests"):
        selections = re.findall(r" -k |--ignore|--deselect|test_\w+\.py|test_\{", (ROOT / ".ci" / script).read_text())
        assert selections == [], script
    for file in (ROOT / "tests").rglob("*.py"):
        assert not re.search(r"mark\.skipif\(.*(IS_FULL|RAFTYARD_CAMPAIGN)", file.read_text()), file


class Clone:
    """A repository with the records of a gate, whose stage `good` passes and whose stage `fickle` can fail."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        (folder / ".ci").mkdir()
        shutil.copy(ROOT / ".ci/records", folder / ".ci")
        self.shell("git init -q && touch code")
        self.commit()

    def shell(self, commands: str) -> subprocess.CompletedProcess[str]:
        stages = 'good() { true; }; fickle() { [ -z "${BROKEN:-}" ]; true; }'
        script = f"set -euo pipefail; source .ci/records; {stages}; {commands}"
        return subprocess.run(["bash", "-c", script], cwd=self.folder, capture_output=True, text=True)

    def commit(self) -> None:
        self.shell("git add -A && git -c user.name=a -c user.email=a@example.com commit -qm change").check_returncode()

    def stale(self) -> list[str]:
        return self.shell("stale_stages good fickle").stdout.split()


def test_a_stage_is_stale_until_it_passes_and_after_any_change(tmp_path: Path) -> None:
    clone = Clone(tmp_path)
    assert clone.stale() == ["good", "fickle"]

    clone.shell("record_stage good; record_stage fickle")
    assert clone.stale() == []
    clone.commit()  # of the records alone
    assert clone.shell("list_stale good fickle").returncode == 0

    assert clone.shell("BROKEN=1 record_stage fickle").returncode == 1
    assert clone.stale() == ["fickle"]

    (tmp_path / "code").write_text("changed")
    assert "not recorded" in clone.shell("record_stage fickle").stdout
    clone.commit()
    listed = clone.shell("list_stale good fickle")
    assert listed.returncode == 1
    assert re.fullmatch(r"good +passed on \w{8}; files changed since: 1\nfickle +has not passed\n", listed.stdout)
