"""The count of function calls notices a slowdown, and names its cause."""

import cProfile
import json

import pytest

from benchmarks import UsageError, work
from benchmarks.work import check_growth, count_calls, summarize_calls


def usual_step():
    pass


def planted_step():
    pass


def count(usual, planted=0):
    with cProfile.Profile() as profile:
        for step in [usual_step] * usual + [planted_step] * planted:
            step()
    return count_calls(profile)


def check(calls):
    check_growth({"release": calls}, {"release": summarize_calls(count(1000))})


@pytest.mark.parametrize(
    ("usual", "planted", "named"),
    [(1100, 0, "usual_step: 1,100 instead of 1,000"), (1000, 100, "planted_step: 100 instead of at most 2")],
)
def test_a_slowdown_of_a_tenth_fails_and_names_the_function(capsys, usual, planted, named):
    with pytest.raises(SystemExit, match="work --record"):
        check(count(usual, planted))
    summary, function = capsys.readouterr().err.splitlines()
    assert summary.startswith("release: ")
    assert summary.endswith("(+10.0%)")
    assert function == f"  benchmarks/test_work.py:{named}"


@pytest.mark.parametrize("usual", [500, 1049])
def test_fewer_calls_and_a_few_more_pass(capsys, usual):
    check(count(usual))
    assert capsys.readouterr().err == ""


def test_counts_of_another_python_are_not_compared_but_can_be_replaced(tmp_path, monkeypatch):
    recorded = tmp_path / "work.json"
    recorded.write_text(json.dumps({"python": "3.11", "stories": {}}))
    monkeypatch.setattr(work, "RECORDED", recorded)
    monkeypatch.setattr(work, "count_stories", lambda: {"release": count(10)})
    with pytest.raises(UsageError, match=r"recorded for Python 3\.11"):
        work.run({"check": True})
    assert work.run({"record": True}) == work.run({"check": True})
