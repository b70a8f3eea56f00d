"""Finds values that stand for a truth value in a condition, but are the same whatever the cluster does."""

import ast
from collections.abc import Iterator
from inspect import iscoroutine, isgenerator, isroutine

_TUPLE = "a tuple is always true; join its parts with `and`"


def find_fixed_part(text: str) -> str | None:
    """Describe the first part of an expression that is used as a truth value, but is always true or always false."""
    condition = ast.parse(text, mode="eval").body
    tests = [test for node in ast.walk(condition) for test in _list_tests(node)]
    reasons = [_describe_fixed(part) for test in (condition, *tests) for part in _list_deciding_parts(test)]
    return next(filter(None, reasons), None)


def describe_fixed_result(result: object, function: object) -> str | None:
    """Describe the result of a condition that is a Python function, if that result cannot have been meant as a truth
    value."""
    if type(result) is tuple and any(isinstance(item, bool) for item in result):
        return _TUPLE
    if isinstance(result, list | set) and any(item is False for item in result):
        return f"it returns a {type(result).__name__} of truth values; write any(...) or all(...)"
    if isgenerator(result) or iscoroutine(result) or isroutine(result):
        return f"it returns a {type(result).__name__}, which is always true"
    constants = getattr(getattr(function, "__code__", None), "co_consts", ())
    if isinstance(result, str) and any(result is constant for constant in constants) and result:
        return f"{result!r} is a constant"
    return None


def _list_tests(node: ast.AST) -> list[ast.expr]:
    """List the children of a node of which only the truth counts."""
    match node:
        case ast.UnaryOp(ast.Not(), test) | ast.IfExp(test):
            return [test]
        case ast.comprehension():
            return node.ifs
        case ast.Call(ast.Name("any" | "all" | "count"), [ast.GeneratorExp(item) | ast.ListComp(item)]):
            return _without_constants(item)
    return []


def _list_deciding_parts(test: ast.expr) -> Iterator[ast.expr]:
    """List the parts that decide whether a test is true."""
    match test:
        case ast.BoolOp():
            parts = test.values
        case ast.IfExp():
            parts = _without_constants(test.body, test.orelse)
        case _:
            yield test
            return
    for part in parts:
        yield from _list_deciding_parts(part)


def _without_constants(*results: ast.expr) -> list[ast.expr]:
    """Leave out constants that are intended, as in `a if b else True` and `count(1 for n in nodes if …)`."""
    return [result for result in results if not isinstance(result, ast.Constant)]


def _describe_fixed(part: ast.expr) -> str | None:
    if not any(isinstance(node, ast.Name) for node in ast.walk(part)):
        return f"{ast.unparse(part)} is a constant"
    match part:
        case ast.Tuple():
            return _TUPLE
        case ast.List() | ast.Set():
            return f"{ast.unparse(part)} is never empty; write any(...) or all(...)"
        case ast.ListComp() | ast.SetComp() if not any(loop.ifs for loop in part.generators):
            return f"{ast.unparse(part)} is true whatever its items are; write any(...) or all(...)"
        case ast.Name("status") | ast.Call(ast.Name("node" | "service")):
            return f"{ast.unparse(part)} is always true; compare one of its attributes"
    return None
