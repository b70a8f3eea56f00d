"""Released log rules never change. A host that knows a number would stop at an entry that was added to it later.

python tests/actors/transport/test_released_rules.py 0.7.0       records the rules of a release
"""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import pytest

from raftyard.actors.state.rules import Rules
from raftyard.actors.state.values.commands import NEWER

RECORDED = Path(__file__).with_name("released_rules.json")
CHANGELOG = Path(__file__).parents[3] / "CHANGELOG.md"


def list_numbers() -> dict[str, int]:
    """Map each named rule, and each class or field in NEWER, to its number."""
    named = {f"Rules.{name}": rules for name, rules in Rules.__members__.items()}
    return {name: int(rules) for name, rules in sorted((named | NEWER).items())}


def describe_changes(released: dict[str, int], now: dict[str, int]) -> str:
    last = max(released.values())
    changed = [name for name, number in released.items() if now.get(name) != number]
    added = [name for name, number in now.items() if number <= last and name not in released]
    lines = [f"{name} was released with rules {released[name]}, and has to keep them." for name in changed]
    lines += [f"Rules {now[name]} are released. Give {name} a rule with the number {last + 1}." for name in added]
    return "\n".join(lines)


def describe_changes_since_release() -> str:
    return describe_changes(json.loads(RECORDED.read_text())["numbers"], list_numbers())


def test_released_rules_are_unchanged():
    assert not describe_changes_since_release(), describe_changes_since_release()


def test_classes_and_fields_name_their_rules():
    assert [name for name, rules in NEWER.items() if not isinstance(rules, Rules)] == []


def test_the_rules_of_the_last_release_are_recorded():
    newest_two = re.findall(r"^## (\d[\d.]*)", CHANGELOG.read_text(encoding="utf-8"), re.MULTILINE)[:2]
    assert json.loads(RECORDED.read_text())["version"] in newest_two, __doc__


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


if __name__ == "__main__":
    RECORDED.write_text(json.dumps({"version": sys.argv[1], "numbers": list_numbers()}, indent=1) + "\n")
