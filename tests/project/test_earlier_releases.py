"""Earlier releases still run from the Git history, so that the tests of upgrades can start from them."""

import re
import subprocess
from pathlib import Path

import pytest
from project_paths import ROOT
from released_versions import PREVIOUS_RELEASE, released_command
from waiting import PATIENCE_S, attempts
from yard_process import YardProcess

from benchmarks import UsageError, _earlier_packages
from benchmarks._earlier_packages import find_earlier_packages

RELEASE_LINES = re.findall(r"^Released .*", (ROOT / "CHANGELOG.md").read_text("utf-8"), re.MULTILINE)
FIRST_BUILD = "43aa7ded"
"""It has another layout, and no test of upgrades starts from it."""
COMMITS = [commit for commit in re.findall(r"`([0-9a-f]{8})`", "\n".join(RELEASE_LINES)) if commit != FIRST_BUILD]


def test_rolling_upgrades_begin_with_the_newest_release_of_the_changelog():
    assert COMMITS[0] == PREVIOUS_RELEASE


@pytest.mark.release("long-tests")
def test_a_release_has_its_own_code_and_version_even_in_this_clone(tmp_path):
    command = released_command("bc26800f", tmp_path)
    assert " 0.6.0" in subprocess.check_output([command, "--version"], cwd=ROOT, text=True)
    assert "--rollback-on-failure" not in subprocess.check_output([command, "up", "--help"], cwd=ROOT, text=True)


@pytest.mark.release("long-tests")
@pytest.mark.parametrize("commit", COMMITS)
def test_a_release_answers_a_request_that_waits(tmp_path, commit):
    yard = YardProcess(tmp_path, "serve", python="sh", program=Path(released_command(commit, tmp_path)))
    node = {"host": "localhost", "port": str(yard.base + 1)}
    try:
        yard.wait_for_line("leads cluster 0")
        for _ in attempts(PATIENCE_S):
            removed = yard.call("DELETE", "/clusters/0/nodes", node)
            if removed.status != 503:  # The earliest releases print that line before their API knows the leader.
                break
        assert removed.status == 200, removed
    finally:
        print(yard.stop()[1])


def test_only_earlier_versions_need_the_older_packages(tmp_path, monkeypatch):
    packages = tmp_path / "packages"
    monkeypatch.setattr(_earlier_packages, "EARLIER_PACKAGES", packages)
    assert find_earlier_packages(ROOT) == []

    (tmp_path / "setup.cfg").write_text("[options]\ninstall_requires = waitress>=3.0.2,<3.2\n")
    with pytest.raises(UsageError, match=r"run \.ci/earlier-packages"):
        find_earlier_packages(tmp_path)
    packages.mkdir()
    assert find_earlier_packages(tmp_path) == [packages]
