"""Examples and guides only import what a program may rely on."""

import ast
import re
from importlib import import_module
from pathlib import Path

ROOT = Path(__file__).parents[2]
PUBLIC = ("raftyard", "raftyard.actors", "raftyard.actors.scenarios", "raftyard.actors.scheduling", "raftyard.api")


def internal_imports(source: str) -> list[str]:
    internal = []
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Import):
            internal += [alias.name for alias in node.names if alias.name not in PUBLIC]
        elif isinstance(node, ast.ImportFrom):
            offered = import_module(node.module).__all__ if node.module in PUBLIC else ()
            internal += [f"{node.module}.{alias.name}" for alias in node.names if alias.name not in offered]
    return [name for name in internal if name.startswith("raftyard.")]


def test_examples_and_guides_import_only_public_names() -> None:
    sources = [file.read_text(encoding="utf-8") for file in ROOT.glob("examples/*.py")]
    for page in (ROOT / "README.md", *ROOT.glob("docs/*.md")):
        sources += re.findall(r"```python\n(.*?)```", page.read_text(encoding="utf-8"), re.DOTALL)
    assert [name for source in sources for name in internal_imports(source)] == []


def test_internal_imports_are_noticed() -> None:
    source = "import raftyard.cli\nfrom raftyard import Yard, server\nfrom raftyard.api.app import create_app"
    assert internal_imports(source) == ["raftyard.cli", "raftyard.server", "raftyard.api.app.create_app"]
