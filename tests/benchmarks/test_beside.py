"""A benchmark runs beside another commit."""

import json
import subprocess
import sys

import pytest
from project_paths import ROOT

from benchmarks._beside import divide_figures


def test_figures_are_divided_by_their_namesakes():
    ours = {"cpu_s": {"median": 3, "max": 9}, "part": {"calls": 10, "lost": 0}, "peer_s": None, "new_s": 1}
    theirs = {"cpu_s": {"median": 4, "max": 5}, "part": {"calls": 5, "lost": 0}, "peer_s": None}
    assert divide_figures(ours, theirs) == {"cpu_s": 0.75, "part": {"calls": 2}}


@pytest.mark.release("long-tests")
@pytest.mark.timeout(600)
@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs the history of a clone")
def test_the_other_side_runs_the_program_of_that_commit():
    command = [sys.executable, "-m", "benchmarks", "work", "--beside", "c2c041f7"]
    report = json.loads(subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout)
    assert report["beside"]["commit"].startswith("c2c041f7")
    assert report["ratios"]["idle_minute_calls"] < 0.8
