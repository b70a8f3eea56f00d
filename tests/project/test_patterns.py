"""The cost of every regular expression is linear in the length of the text. A match holds the interpreter, so one that
takes long stops the whole server."""

import ast
import os
import re
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from random import Random
from typing import NamedTuple

import pytest
from pattern_costs import costly_text

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[2]
SEED = int(os.environ.get("RAFTYARD_SEED", "0"))
METHODS = ("match", "fullmatch", "search", "sub", "subn", "split", "findall", "finditer")
BOUNDED = {
    "actors/parsing/json_nodes.py _TOKEN": "it only gets valid JSON, in which every string ends",
    "actors/state/specs/credentials.py _URL": "it only gets words that end with @, so it matches at once",
}
"""Patterns that would be slower than linear, with the reason why they never get such a text."""


class Use(NamedTuple):
    """`name` is the file with the name of the pattern, or with its text."""

    name: str
    pattern: re.Pattern
    how: str


class Word(str):
    """Stands for a local variable and its attributes."""

    name = "word"


class Names(dict):
    """Those of a module. Local variables stand for a word."""

    def __missing__(self, name: str) -> object:
        return Word("word")


def uses_in(path: Path) -> Iterator[Use]:
    source, file = path.read_text(), path.relative_to(ROOT)
    if not re.search(r"^import re$|pattern=", source, re.MULTILINE):
        return
    module = ".".join(file.with_suffix("").parts).removeprefix("raftyard.")
    names = Names(vars(import_module(f"raftyard.{module}")), str=str, map=map)
    calls = [node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call)]

    def value(node: ast.expr) -> object:
        return eval(compile(ast.Expression(node), str(file), "eval"), {}, names)

    methods = [(call, call.func) for call in calls if isinstance(call.func, ast.Attribute)]
    for call, method in methods:
        if ast.unparse(method.value) == "re" and method.attr in METHODS:
            flags = [one for one in (*call.args, *[k.value for k in call.keywords]) if ast.unparse(one)[:3] == "re."]
            pattern = re.compile(value(call.args[0]), *[value(one) for one in flags if not isinstance(one, ast.Call)])
            yield Use(f"{file} {pattern.pattern}", pattern, method.attr)
    for keyword in [one for call in calls for one in call.keywords if one.arg == "pattern"]:
        yield Use(f"{file} {value(keyword.value)}", re.compile(value(keyword.value)), "search")
    for name, constant in names.items():
        for pattern in patterns_in(constant):
            used = [one.attr for _, one in methods if re.search(rf"\b{name}\b", ast.unparse(one.value))]
            ways = dict.fromkeys([how for how in used if how in METHODS] or ["search"])
            yield from (Use(f"{file} {name}", pattern, how) for how in ways)


def patterns_in(value: object) -> Iterator[re.Pattern]:
    if isinstance(value, re.Pattern):
        yield value
    elif isinstance(value, tuple):
        for one in value:
            yield from patterns_in(one)


@pytest.mark.parametrize(
    ("pattern", "how", "is_costly"),
    [
        (r"(a+)+b", "match", True),
        (r"key: (.*)key: (.*)key: (.*);", "fullmatch", True),
        (r"\w+:", "search", True),
        (r"\w+:", "match", False),
        (r"\b\w+:", "search", False),
        (r"\w{1,63}:", "search", False),
    ],
)
def test_costly_patterns_are_recognized(pattern: str, how: str, is_costly: bool) -> None:
    assert bool(costly_text(re.compile(pattern), how, Random(0), 20)) == is_costly


@pytest.mark.parametrize("tries", [30, pytest.param(300, marks=pytest.mark.extended)])
def test_no_text_makes_a_pattern_slower_than_linear(tries: int) -> None:
    print(f"replay: RAFTYARD_SEED={SEED}")
    files = sorted([path for folder in ("actors", "api", "cli", "raftyard") for path in (ROOT / folder).rglob("*.py")])
    uses = [use for path in files for use in uses_in(path) if use.name not in BOUNDED]
    assert len(uses) > 100
    found = {use.name: costly_text(use.pattern, use.how, Random(f"{SEED} {use.name}"), tries) for use in uses}
    assert {name: text for name, text in found.items() if text} == {}
