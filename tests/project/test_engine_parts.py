"""The parts of an Engine get what they need, never the Engine itself, and only exchange values with its workers."""

import ast
from pathlib import Path

import pytest

REPLICAS = Path(__file__).parents[2] / "actors" / "replicas"
ENGINE = REPLICAS / "engine" / "engine.py"


def nodes_of(file: Path) -> list[ast.AST]:
    return list(ast.walk(ast.parse(file.read_text(encoding="utf-8"))))


def test_the_engine_hands_itself_to_nobody() -> None:
    nodes = nodes_of(ENGINE)
    with_attribute = [node.value for node in nodes if isinstance(node, ast.Attribute)]
    uses = [node for node in nodes if isinstance(node, ast.Name) and node.id == "self"]
    lines = [use.lineno for use in uses if use not in with_attribute]
    assert not lines, f"engine.py passes `self` on in lines {lines}: pass the values and methods that the part uses"


@pytest.mark.slow
def test_no_actor_sets_an_attribute_of_the_runtime_that_its_workers_use() -> None:
    assignments = [
        f"{file.name}:{node.lineno}"
        for file in sorted(REPLICAS.rglob("*.py"))
        if "runtime" in file.read_text(encoding="utf-8")
        for node in nodes_of(file)
        if isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Store) and "runtime" in ast.unparse(node.value)
    ]
    assert not assignments, "pass the value to a method of the runtime instead"
