"""Plants a mutant: one line of one function of the product becomes wrong for a while. Nothing installed can do this."""

import ast
import importlib
import inspect
import textwrap
from collections.abc import Iterator
from contextlib import contextmanager
from functools import cache
from pathlib import Path
from types import CodeType, FunctionType
from typing import Any

import pytest

ROOT = Path(__file__).parents[2]


class NoLongerApplies(Exception):
    """The product has changed: its functions no longer have the line that this mutant rewrites."""


@contextmanager
def planted(name: str, right: str, wrong: str) -> Iterator[None]:
    """The function `name`, with `wrong` instead of `right`. It may be in any module and class."""
    with pytest.MonkeyPatch.context() as patch:
        plant(patch, name, right, wrong)
        yield


def plant(patch: pytest.MonkeyPatch, name: str, right: str, wrong: str) -> None:
    """Plant it until the patch is undone."""
    function, source = find(name, right)
    module = compile(source.replace(right, wrong, 1), f"<{name} with {wrong!r}>", "exec")
    # The annotations of a function have code of their own.
    code = next(part for part in module.co_consts if isinstance(part, CodeType) and part.co_name == name)
    # Only its code, so that it is wrong wherever it is known.
    patch.setattr(function, "__code__", code)


def find(name: str, right: str) -> tuple[FunctionType, str]:
    """The only function of this name that contains this text, and its source."""
    found = [(place, source) for place, source in functions(name) if right in source]
    if len(found) != 1:
        raise NoLongerApplies(f"{len(found) or 'no'} functions called {name} contain {right!r}")
    [((module, *path), source)] = found
    value: Any = importlib.import_module(module)
    for part in path:
        value = vars(value)[part]
    return inspect.unwrap(getattr(value, "__func__", value)), source


@cache
def functions(name: str) -> list[tuple[tuple[str, ...], str]]:
    """All functions and methods of this name: their modules, classes and names, and their sources."""
    return [
        (("raftyard." + ".".join(file.relative_to(ROOT).with_suffix("").parts), *path), source)
        for file, text in texts().items()
        if f"def {name}(" in text
        for path, source in definitions(ast.parse(text), name, text.splitlines(keepends=True))
    ]


def definitions(node: ast.AST, name: str, lines: list[str]) -> Iterator[tuple[tuple[str, ...], str]]:
    for child in ast.iter_child_nodes(node):
        if isinstance(child, ast.FunctionDef) and child.name == name:
            yield (name,), textwrap.dedent("".join(lines[child.lineno - 1 : child.end_lineno]))
        elif isinstance(child, ast.ClassDef):
            yield from (((child.name, *path), source) for path, source in definitions(child, name, lines))


@cache
def texts() -> dict[Path, str]:
    folders = ("actors", "api", "cli", "raftyard")
    return {file: file.read_text(encoding="utf-8") for top in folders for file in sorted((ROOT / top).rglob("*.py"))}
