"""The parts of an Engine get what they need, never the Engine itself."""

import ast
from pathlib import Path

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
