"""Finds what each literal text in a condition is compared with. A word that does not exist would make a `never` pass.

Each part of a condition has a sort, such as `role`, which is followed through loops, lists and functions.
"""

import ast
from collections.abc import Mapping
from itertools import pairwise
from typing import NamedTuple, get_args, get_type_hints

from ..messages.event_kinds import EVENT_KINDS
from ..problems.kinds import KINDS
from ..responses import HealthView
from ..state.specs.service import Mode
from ..state.values.records import UpdateState
from .document import nearest
from .format import Role

NO_ANSWER_KIND = "no-answer"
"""The kind of problem that a condition sees if no server answers."""


class WrongExpression(ValueError):
    """The error, and its `column`, counted from 0."""

    def __init__(self, message: str, column: int = 0) -> None:
        super().__init__(message)
        self.column = column


class _Sort(NamedTuple):
    """What a part of a condition stands for. `name` is empty if the sort is unknown. For literal values, `name` is
    `literal`, and `literals` lists the possible values."""

    name: str = ""
    is_collection: bool = False
    literals: tuple[ast.Constant, ...] = ()

    @property
    def item(self) -> _Sort:
        return self._replace(is_collection=False) if self.is_collection else _Sort()


_NUMBER, _NODE_NAME, _PROBLEMS = _Sort("number"), _Sort("node name"), _Sort("kind of problem", True)
_WORDS: dict[str, tuple[str, ...]] = {
    "role": get_args(Role),
    "level": get_args(get_type_hints(HealthView)["level"]),
    "kind of problem": (*KINDS, NO_ANSWER_KIND),
    "kind of event": tuple(EVENT_KINDS),
    "mode": (*get_args(Mode), ""),
    "state of an update": (*get_args(UpdateState), ""),
}
_NAMES = ("node name", "service name", "host name")
"""The kinds of values whose valid choices depend on the scenario."""
_ATTRIBUTES: dict[str, dict[str, _Sort]] = {
    "node": {"name": _NODE_NAME, "role": _Sort("role"), "leader": _NODE_NAME}
    | dict.fromkeys(("term", "commit", "applied", "last", "load", "capacity"), _NUMBER),
    "service": {"name": _Sort("service name"), "mode": _Sort("mode"), "update": _Sort("state of an update")}
    | {"on": _Sort("node name", True), "usage": _Sort()}
    | dict.fromkeys(("replicas", "placed", "running", "pending", "completed", "given_up", "version"), _NUMBER),
    "link": {"source": _NODE_NAME, "target": _NODE_NAME, "cut": _NUMBER},
    "status": {"level": _Sort("level"), "headline": _Sort("text"), "problems": _PROBLEMS},
}
_VALUES = {name: _Sort(name[:-1], True) for name in ("nodes", "services", "links")}
_VALUES |= {"leader": _NODE_NAME, "now": _NUMBER, "status": _Sort("status")}
_PARAMETERS = {
    "node": ("node name",),
    "service": ("service name",),
    "is_cut": ("node name", "node name"),
    "happened": ("kind of event",),
    "served": ("", "host name"),
}

Scope = Mapping[str, _Sort]


def check_words(condition: ast.expr) -> dict[str, list[str]]:
    """Check the words of a condition that come from a fixed set, and return the names that it uses, by their sort.
    Raises WrongExpression."""
    checker = _Checker()
    checker.find_sort(condition, _VALUES)
    return checker.names


class _Checker:
    def __init__(self) -> None:
        self.names: dict[str, list[str]] = {sort: [] for sort in _NAMES}

    def find_sort(self, node: ast.AST, scope: Scope) -> _Sort:
        """Return the sort of a part, after checking all comparisons in it."""
        match node:
            case ast.Constant():
                return _Sort("literal", literals=(node,))
            case ast.Name(id=name):
                return scope.get(name, _Sort())
            case ast.Attribute(value=value, attr=name):
                return _ATTRIBUTES.get(self.find_sort(value, scope).name, {}).get(name, _Sort())
            case ast.Subscript(value=ast.Attribute(attr="on") as counts, slice=key):
                self._match_items(self.find_sort(counts, scope).item, self.find_sort(key, scope))
                return _NUMBER
            case ast.Subscript(value=value, slice=key):
                self.find_sort(key, scope)
                return self.find_sort(value, scope).item
            case ast.List(elts=items) | ast.Tuple(elts=items) | ast.Set(elts=items):
                return _collect(_unite([self.find_sort(item, scope) for item in items]))
            case ast.GeneratorExp() | ast.ListComp() | ast.SetComp():
                for loop in node.generators:
                    item = self.find_sort(loop.iter, scope).item
                    scope = {**scope, loop.target.id: item} if isinstance(loop.target, ast.Name) else scope
                    for test in loop.ifs:
                        self.find_sort(test, scope)
                return _collect(self.find_sort(node.elt, scope))
            case ast.Call(func=ast.Name(id=function), args=arguments):
                return self._check_call(function, [self.find_sort(argument, scope) for argument in arguments])
            case ast.IfExp(test=test, body=one, orelse=other):
                self.find_sort(test, scope)
                return _unite([self.find_sort(one, scope), self.find_sort(other, scope)])
            case ast.Compare():
                sides = [self.find_sort(side, scope) for side in (node.left, *node.comparators)]
                for sign, (left, right), part in zip(node.ops, pairwise(sides), node.comparators, strict=True):
                    self._check_comparison(left, sign, right, part)
                return _NUMBER
        for inner in ast.iter_child_nodes(node):
            self.find_sort(inner, scope)
        return _Sort()

    def _check_call(self, function: str, arguments: list[_Sort]) -> _Sort:
        for parameter, argument in zip(_PARAMETERS.get(function, ()), arguments, strict=False):
            self._match_items(_Sort(parameter), argument)
        match function, arguments:
            case "node" | "service", _:
                return _Sort(function)
            case "set" | "sorted", [items]:
                return _collect(items.item)
            case "min" | "max", [items]:
                return items.item
            case "set" | "sorted" | "min" | "max" | "sum", _:
                return _Sort()
        return _NUMBER

    def _check_comparison(self, left: _Sort, sign: ast.cmpop, right: _Sort, part: ast.expr) -> None:
        if not isinstance(sign, ast.In | ast.NotIn):
            if isinstance(sign, ast.Eq | ast.NotEq | ast.Is | ast.IsNot):
                _check_shapes(left, right, part)
                self._match_items(left, right)
            elif left.is_collection and right.is_collection:
                self._match_items(left, right)
        elif right.is_collection:
            self._match_items(left, right)
        elif right.name in _WORDS:
            for literal in left.literals:
                if not any(str(literal.value) in word for word in _WORDS[right.name]):
                    self._check_literal(right.name, literal)
        elif left.name in _WORDS:  # `role in ('leader')` searches a text.
            for literal in right.literals:
                if not any(word and word in str(literal.value) for word in _WORDS[left.name]):
                    self._check_literal(left.name, literal)

    def _match_items(self, one: _Sort, other: _Sort) -> None:
        for sort, literals in ((one.name, other.literals), (other.name, one.literals)):
            if sort in ("", "literal"):
                continue
            for literal in literals:
                self._check_literal(sort, literal)

    def _check_literal(self, sort: str, literal: ast.Constant) -> None:
        value, column = literal.value, literal.col_offset
        if sort in _ATTRIBUTES:
            hint = f"compare one of its attributes: {', '.join(_ATTRIBUTES[sort])}"
            raise WrongExpression(f"a {sort} is never {value!r}; {hint}", column)
        if sort in _WORDS and value not in _WORDS[sort]:
            hint = nearest(str(value).lower(), [word for word in _WORDS[sort] if word])
            what = "no event is of the kind" if sort == "kind of event" else f"there is no {sort}"
            raise WrongExpression(f"{what} {value!r}{hint}", column)
        is_valid = isinstance(value, int | float if sort == "number" else str)
        if not is_valid and (value, sort) != (None, "node name"):
            raise WrongExpression(f"a {sort} is never {value!r}", column)
        if sort in _NAMES and isinstance(value, str):
            self.names[sort].append(value)


def _check_shapes(left: _Sort, right: _Sort, part: ast.expr) -> None:
    """Refuse to test two values for equality if their types differ."""
    if left == _PROBLEMS and isinstance(part, ast.List | ast.Set):
        raise WrongExpression("the problems are a tuple; write `KIND in status.problems`", part.col_offset)
    if left.name and right.name and left.is_collection != right.is_collection:
        raise WrongExpression("a single value never equals a collection; use `in` or len()", part.col_offset)


def _collect(item: _Sort) -> _Sort:
    return _Sort(is_collection=True) if item.is_collection else item._replace(is_collection=True)


def _unite(sorts: list[_Sort]) -> _Sort:
    """Return the sort of a value that may be any of these."""
    if len({sort[:2] for sort in sorts}) == 1:
        return sorts[0]._replace(literals=tuple([literal for sort in sorts for literal in sort.literals]))
    literals = tuple([literal for sort in sorts if not sort.is_collection for literal in sort.literals])
    return _Sort(literals=literals)
