"""A release only works together with itself and the previous one, so only `apply` may know of older rules."""

import ast
import re
from pathlib import Path

import pytest
from layers import FREE_CHOICES, ONLY_ANSWER

from raftyard.actors.other_hosts.versions import PREVIOUS_RELEASE
from raftyard.actors.state.rules import Rules
from raftyard.actors.state.values.commands import NEWER, OLDEST_RULES, RULES
from raftyard.actors.transport.hello import FORMAT

ROOT = Path(__file__).parents[2]
RELEASES = {(0, 9): {"rules": 21, "message_format": 2}}
"""What each release has written. Add a release when the version after it begins."""


def applies_entries(path: str) -> bool:
    inner = path.removeprefix("actors/state/")
    free = tuple(name.replace(".", "/") for name in FREE_CHOICES.split())
    return inner != path and not inner.startswith((*free, *ONLY_ANSWER))


def is_rules(node: ast.AST) -> bool:
    """Check whether an expression reads the log rules of a state, a view or a host."""
    return isinstance(node, ast.Attribute) and node.attr in ("rules", "own_rules", "known_rules")


def is_older_test(node: ast.AST) -> bool:
    """Check whether code names rules that all hosts know, compares the rules with a number, or tests them for 0."""
    match node:
        case ast.Attribute(value=ast.Name(id="Rules"), attr=name):
            return Rules[name] <= OLDEST_RULES
        case ast.Attribute(attr="follows_older_order"):
            return True
        case ast.Compare(left=left, comparators=others):
            sides = [left, *others]
            return any(map(is_rules, sides)) and any(isinstance(side, ast.Constant) for side in sides)
        case ast.If(test=test) | ast.IfExp(test=test) | ast.UnaryOp(op=ast.Not(), operand=test):
            return is_rules(test)
        case ast.BoolOp(values=values):
            return any(map(is_rules, values))
    return False


def find_older_tests(source: str) -> list[int]:
    if not re.search("[Rr]ules|older_order", source):
        return []
    return [node.lineno for node in ast.walk(ast.parse(source)) if is_older_test(node)]


@pytest.mark.slow
def test_only_apply_knows_rules_from_before_the_previous_release():
    files = [file for top in ("actors", "api", "cli", "raftyard") for file in sorted((ROOT / top).rglob("*.py"))]
    sources = {file.relative_to(ROOT).as_posix(): file.read_text(encoding="utf-8") for file in files}
    found = {path: lines for path, source in sources.items() if (lines := find_older_tests(source))}

    assert "actors/state/machine.py" in found
    assert {path: lines for path, lines in found.items() if not applies_entries(path)} == {}, "delete these branches"


@pytest.mark.parametrize(
    ("source", "is_found"),
    [
        ("view.rules >= Rules.DNS_IS_MANAGED", True),
        ("state.rules < 19", True),
        ("if state.rules: pass", True),
        ("state.rules and is_global", True),
        ("not state.rules", True),
        ("state.rules < OLDEST_RULES", False),
        ("host.rules < entry.rules", False),
    ],
)
def test_a_branch_for_older_rules_is_found(source, is_found):
    assert bool(find_older_tests(source)) == is_found


def test_choices_and_answers_do_not_count_as_apply():
    paths = ("state/machine.py", "state/releases/choice.py", "state/queries/nodes.py", "leader/loop.py")
    assert [applies_entries(f"actors/{path}") for path in paths] == [True, False, False, False]


def test_the_oldest_version_is_the_previous_release():
    changelog = (ROOT / "CHANGELOG.md").read_text(encoding="utf-8")
    versions = {(int(major), int(minor)) for major, minor in re.findall(r"^## (\d+)\.(\d+)", changelog, re.MULTILINE)}
    previous = sorted(versions)[-2]

    assert previous == PREVIOUS_RELEASE
    assert {"rules": OLDEST_RULES, "message_format": FORMAT - 1} == RELEASES[previous]


def test_a_release_has_at_most_one_new_number_for_its_rules():
    assert RULES in (OLDEST_RULES, OLDEST_RULES + 1)
    assert [name for name, rules in NEWER.items() if rules <= OLDEST_RULES] == []
