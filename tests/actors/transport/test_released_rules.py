"""Only a number of the log rules that has not been released takes additions."""

import json
import re
from pathlib import Path

import pytest
from released_rules import RECORDED, describe_changes, describe_changes_since_release

from raftyard.actors.state.rules import Rules
from raftyard.actors.state.values.commands import NEWER

CHANGELOG = Path(__file__).parents[3] / "CHANGELOG.md"


def test_released_rules_are_unchanged():
    assert not describe_changes_since_release(), describe_changes_since_release()


def test_classes_and_fields_name_their_rules():
    assert [name for name, rules in NEWER.items() if not isinstance(rules, Rules)] == []


def test_the_rules_of_the_last_release_are_recorded():
    newest_two = re.findall(r"^## (\d[\d.]*)", CHANGELOG.read_text(encoding="utf-8"), re.MULTILINE)[:2]
    assert json.loads(RECORDED.read_text())["version"] in newest_two, "record them with released_rules.py"


@pytest.mark.parametrize(
    ("now", "expected"),
    [
        ({"A": 18, "B": 19, "C": 20}, ""),
        ({"A": 18, "B": 19, "C": 18}, "Rules 18 are released. Give C a rule with the number 20."),
        ({"A": 18, "B": 19, "C": 19}, "Rules 19 are released. Give C a rule with the number 20."),
        ({"A": 20, "B": 19}, "A was released with rules 18, and has to keep them."),
        ({"B": 19}, "A was released with rules 18, and has to keep them."),
    ],
)
def test_only_an_unreleased_number_takes_additions(now, expected):
    assert describe_changes({"A": 18, "B": 19}, now) == expected
