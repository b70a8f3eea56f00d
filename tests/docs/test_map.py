"""The map of the code, actors/README.md, only names what exists, and the guides for contributors can be read raw."""

import ast
import re
from pathlib import Path

import pytest

ROOT = Path(__file__).parents[2]
MAP = (ROOT / "actors/README.md").read_text(encoding="utf-8")
DEPLOYMENT = MAP.partition("## One deployment")[2].partition("\n## ")[0]
PLACES = re.findall(r"`([\w.]+)`\s+\(`([\w/]+\.py)`\)", MAP)
"""The names that are followed by their file."""


def locate(path: str) -> Path:
    is_from_root = path.startswith(("actors/", "api/", "cli/", "raftyard/", "docs/", "tests/"))
    return ROOT / path if is_from_root else ROOT / "actors" / path


def list_definitions(node: ast.Module | ast.ClassDef) -> set[str]:
    """The functions, classes and constants, with methods as `Class.method`."""
    names = set()
    for child in node.body:
        match child:
            case ast.ClassDef(name=name):
                names |= {name, *(f"{name}.{member}" for member in list_definitions(child))}
            case ast.FunctionDef(name=name) | ast.Assign([ast.Name(name)]) | ast.AnnAssign(ast.Name(name)):
                names.add(name)
    return names


@pytest.mark.slow
def test_the_map_names_functions_that_exist() -> None:
    defined = {path: list_definitions(ast.parse(locate(path).read_text(encoding="utf-8"))) for _, path in PLACES}
    assert [f"{name} is not in {path}" for name, path in PLACES if name not in defined[path]] == []


def test_every_name_in_the_steps_has_its_file() -> None:
    names = {word for word in re.findall(r"`([\w.]+)`", DEPLOYMENT) if not word.endswith((".py", ".yaml"))}
    assert names and names <= {name for name, _ in PLACES}


def test_every_path_in_the_map_exists() -> None:
    paths = re.findall(r"`(\w[\w/]*(?:/|\.py|\.md))`", MAP)
    assert paths and [path for path in paths if not locate(path).exists()] == []


@pytest.mark.parametrize("guide", ["actors/README.md", "actors/EXTENDING.md", ".ci/README.md", "CONTRIBUTING.md"])
def test_lines_outside_of_tables_have_at_most_120_characters(guide: str) -> None:
    lines = (ROOT / guide).read_text(encoding="utf-8").splitlines()
    assert [line for line in lines if len(line) > 120 and not line.startswith("|")] == []
