"""A benchmark runs beside another commit."""

import json
import subprocess
import sys

import pytest
from project_paths import ROOT

from benchmarks._beside import compare_in_turns, divide_figures, merge_figures
from benchmarks._earlier_packages import EARLIER_PACKAGES


def test_figures_are_divided_by_their_namesakes():
    ours = {"cpu_s": {"median": 3, "max": 9}, "part": {"calls": 10, "lost": 0}, "peer_s": None, "new_s": 1}
    theirs = {"cpu_s": {"median": 4, "max": 5}, "part": {"calls": 5, "lost": 0}, "peer_s": None}
    assert divide_figures(ours, theirs) == {"cpu_s": 0.75, "part": {"calls": 2}}


def test_a_machine_that_slows_down_favours_neither_side():
    durations = iter([10, 11, 12, 13])

    def measure():
        return {"start_s": next(durations)}

    assert compare_in_turns(measure, measure) == {
        "start_s": 11.5,
        "beside": {"start_s": 11.5},
        "ratios": {"start_s": 1},
    }


def test_two_turns_hide_no_failure_and_no_outlier():
    first = {"name": "up", "up_s": {"median": 2, "min": 1, "max": 3}, "part": {"failed": 0}, "peer_s": None}
    second = {"name": "up", "up_s": {"median": 3, "min": 2, "max": 9}, "part": {"failed": 1}, "peer_s": None}
    merged = {"name": "up", "up_s": {"median": 2.5, "min": 1, "max": 9}, "part": {"failed": 0.5}, "peer_s": None}
    assert merge_figures(first, second) == merged


@pytest.mark.release("long-tests")
@pytest.mark.timeout(600)
@pytest.mark.skipif(not (ROOT / ".git").exists(), reason="needs the history of a clone")
@pytest.mark.skipif(not EARLIER_PACKAGES.exists(), reason="`.ci/earlier-packages` prepares it")
def test_the_other_side_runs_the_program_of_that_commit():
    command = [sys.executable, "-m", "benchmarks", "work", "--beside", "c2c041f7"]
    report = json.loads(subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, check=True).stdout)
    assert report["beside"]["commit"].startswith("c2c041f7")
    assert report["ratios"]["idle_minute_calls"] < 0.8
