"""Finds comparisons, searches, splits and regular expressions that look into prose.

They do if they are written with words and a space, or if they look into something that is named like a message.
"""

import ast
import re
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from functools import partial
from pathlib import PurePosixPath
from typing import NamedTuple

PROSE = re.compile(r"[a-z][.,:;]? [A-Za-z(]|[a-z] (?:$|\d)| [a-z]|^[;:.] $")
WHOLE_PROSE = re.compile(f"(?:{PROSE.pattern})")
"""The same, in a text that is compared as a whole."""
PHRASE = re.compile(r"[a-z]{2}(?:[.,:]? [A-Za-z]| \(|\\s\+?[a-z])|; ")
"""Prose in a regular expression."""
WORD = re.compile(r"[A-Za-z]{3}|[;:.]")
MESSAGE = re.compile(r"(?:^|_)(?:reason|why|sentence|message|problem|hint|advice|notice|fault|headline|refusal)$")
SEARCHES = {*"startswith endswith find rfind index rindex count removeprefix removesuffix replace".split()}
SEARCHES |= {"split", "rsplit", "partition", "rpartition"}
PATTERNS = {*"compile match fullmatch search sub subn split findall finditer".split()}
KEEPS_TEXT = {*"lower upper casefold strip lstrip rstrip format encode decode".split()}
MAX_DEPTH = 4
"""How many names are followed from one to the next."""


class Match(NamedTuple):
    """`function` is empty at the top of a module. `texts` is what it looks for."""

    line: int
    function: str
    texts: tuple[str, ...]


class Module:
    """A source file. `others` has the files that it may import constants from, by path."""

    def __init__(self, path: str, source: str, others: Mapping[str, Module]) -> None:
        self._path, self._others = PurePosixPath(path), others
        self._values: dict[tuple[str, str], list[ast.expr]] = defaultdict(list)
        self._imports: dict[str, tuple[str, str]] = {}
        self._nodes: dict[type, list[tuple[ast.AST, str]]] = defaultdict(list)
        self._collect(ast.parse(source), "")
        for node, function in self._list(ast.Assign, ast.AnnAssign, ast.NamedExpr, ast.For, ast.comprehension):
            target = node.targets[0] if isinstance(node, ast.Assign) else node.target
            value = getattr(node, "iter", None) or node.value
            is_parallel = isinstance(target, ast.Tuple) and isinstance(getattr(node, "value", None), ast.Tuple)
            for name, part in zip(target.elts, value.elts, strict=False) if is_parallel else [(target, value)]:
                if isinstance(name, ast.Name):
                    self._values[function, name.id].append(part)
        for node, _ in self._list(ast.ImportFrom):
            start = self._path.parents[node.level - 1] if node.level else PurePosixPath()
            module = start / (node.module or "").removeprefix("raftyard.").replace(".", "/")
            self._imports |= {alias.asname or alias.name: (str(module), alias.name) for alias in node.names}

    def matches(self, kinds: set[str]) -> Iterator[Match]:
        """`kinds` are the values of Literal types. They may have spaces if they are compared as a whole."""
        for node, function in self._list(ast.Compare, ast.MatchValue, ast.Call):
            for operands, pattern in _suspects(node, partial(self._is_message, function)):
                codes = kinds if pattern is WHOLE_PROSE else ()
                texts = [text for one in operands for text in self._texts(one, function) if text not in codes]
                if pattern is None or any(map(pattern.search, texts)):
                    yield Match(node.lineno, function, tuple(texts))
                    break

    def literal_values(self) -> Iterator[str]:
        for node, _ in self._list(ast.Subscript):
            if getattr(node.value, "id", "") == "Literal":
                yield from self._texts(node.slice, "")

    def written_texts(self) -> Iterator[str]:
        """What it formats, returns and raises."""
        for node, function in self._list(ast.JoinedStr, ast.Return, ast.Raise):
            written = getattr(node.exc, "args", ()) if isinstance(node, ast.Raise) else [getattr(node, "value", node)]
            yield from (text for one in written for text in self._texts(one, function))

    def _is_message(self, function: str, node: ast.AST) -> bool:
        """Whether an expression is a message, or a local name for one."""
        values = self._values.get((function, node.id), ()) if isinstance(node, ast.Name) else ()
        return any(map(_is_named_message, (node, *values)))

    def _collect(self, node: ast.AST, function: str) -> None:
        self._nodes[type(node)].append((node, function))
        function = function or (node.name if type(node) is ast.FunctionDef else "")
        for field in node._fields:
            value = getattr(node, field)
            for child in value if type(value) is list else (value,):
                if isinstance(child, ast.AST) and type(child) not in (ast.Name, ast.Constant, ast.Load):
                    self._collect(child, function)

    def _list(self, *types: type) -> list[tuple[ast.AST, str]]:
        return [one for kind in types for one in self._nodes[kind]]

    def _texts(self, node: ast.AST | None, function: str, depth: int = MAX_DEPTH) -> list[str]:
        """The texts that an expression is written with. Unknown fields of f-strings become an X."""

        def of(*parts: ast.AST | None) -> list[str]:
            return [text for part in parts for text in self._texts(part, function, depth)]

        match node:
            case ast.Constant(value=str(text)):
                return [text]
            case ast.Name(id=name):
                return [
                    text
                    for module, value, scope in self._look_up(name, function, depth)
                    for text in module._texts(value, scope, depth - 1)
                ]
            case ast.Attribute(value=ast.Name(id=owner), attr=name) if name.isupper():
                module = self._others.get("/".join(self._imports.get(owner, ())) + ".py", self)
                return module._texts(ast.Name(id=name), "", depth)
            case ast.JoinedStr(values=parts):
                return ["".join([(of(part) or ["X"])[0] for part in parts])]
            case ast.FormattedValue(value=inner) | ast.Starred(value=inner):
                return of(inner)
            case ast.Tuple(elts=parts) | ast.List(elts=parts) | ast.Set(elts=parts) | ast.Dict(keys=parts):
                return of(*parts)
            case ast.BinOp(left=left, right=right) | ast.IfExp(body=left, orelse=right):
                return of(left, right)
            case ast.Call(func=ast.Attribute(value=inner, attr=method)) if method in KEEPS_TEXT:
                return of(inner)
            case ast.Call(func=ast.Name(id="frozenset" | "set" | "tuple") | ast.Attribute(attr="escape"), args=parts):
                return of(*parts)
            case ast.Subscript(value=ast.Name(id=name)) if name.isupper():
                return [
                    text
                    for module, table, scope in self._look_up(name, function, depth)
                    for value in getattr(table, "values", [table])
                    for text in module._texts(value, scope, depth - 1)
                ]
        return []

    def _look_up(self, name: str, function: str, depth: int) -> list[tuple[Module, ast.expr, str]]:
        """Everything that is assigned to a name, with the module and the function where that happens."""
        if not depth:
            return []
        for scope in (function, ""):
            if (scope, name) in self._values:
                return [(self, value, scope) for value in self._values[scope, name]]
        path, original = self._imports.get(name, ("", ""))
        module = self._others.get(f"{path}.py")
        return [] if module is None else module._look_up(original, "", depth - 1)


def _suspects(node: ast.AST, is_message: Callable) -> Iterator[tuple[list[ast.AST], re.Pattern | None]]:
    """Operands that make the node a match if one of their texts has the pattern. Without a pattern, it is one."""
    match node:
        case ast.Call(func=ast.Attribute(value=owner, attr=method), args=[first, *_] as arguments):
            is_re = getattr(owner, "id", "") == "re"
            if method in PATTERNS and is_message(arguments[-1]):
                yield [], None
            if is_re and method in PATTERNS:
                yield [first], PHRASE
            elif method in SEARCHES:
                yield [first], PROSE
                if is_message(owner):
                    yield [first], WORD
        case ast.Compare(left=left, ops=[ast.In() | ast.NotIn()], comparators=[whole]):
            yield [left], PROSE
            yield [whole], WHOLE_PROSE
            # A problem or a message can also be a dict, with keys in lower case.
            may_be_dict = getattr(whole, "id", "") in ("problem", "message")
            if is_message(whole):
                yield [left], re.compile(r"[^a-z_]") if may_be_dict else WORD
        case ast.Compare(left=left, ops=[ast.Eq() | ast.NotEq()], comparators=[right]):
            yield [left, right], WHOLE_PROSE
        case ast.MatchValue(value=value):
            yield [value], WHOLE_PROSE


def _is_named_message(node: ast.AST) -> bool:
    """Whether an expression is named like a message, or makes one from an error or a cause."""
    match node:
        case ast.Name(id=name) | ast.Attribute(attr=name) | ast.Subscript(slice=ast.Constant(value=str(name))):
            return MESSAGE.search(name) is not None
        case ast.Subscript(value=inner, slice=ast.Slice()) | ast.BoolOp(values=[inner, *_]):
            return _is_named_message(inner)
        case ast.Call(func=ast.Attribute(attr="get"), args=[ast.Constant(value=str(name)), *_]):
            return MESSAGE.search(name) is not None
        case ast.Call(func=ast.Attribute(value=inner, attr=method)) if method in KEEPS_TEXT:
            return _is_named_message(inner)
        case ast.Call(func=ast.Name(id="str"), args=[inner]):
            return _is_named_message(inner) or ast.unparse(inner).endswith(("error", "failure", "cause", "delay"))
        case ast.Call(func=ast.Name(id=name) | ast.Attribute(attr=name)):
            return name.lstrip("_").startswith(("why_", "describe", "explain", "getMessage"))
    return False


_METHOD = r"\.(?:startsWith|endsWith|includes|indexOf|lastIndexOf|split|replace|replaceAll|match|matchAll|search)\("
_TEXT = r"""(?:'(?P<a>[^']*)'|"(?P<b>[^"]*)"|`(?P<c>[^`]*)`)"""
_SEARCH = re.compile(rf"(?:{_METHOD}|[=!]==? |\bcase ){_TEXT}")
_REGEX = re.compile(r"(?:(?<=[(!])|(?<=[=,&|?:] )|(?<==> ))/(?P<pattern>(?:[^/\\\n]|\\.)+)/[gimsuy]*[.,;)]")
_NAMED = r"\b(?:reason|why|sentence|message|headline|hint|label)\b(?: (?:\?\?|\|\|) '[^']*'\))?"
_IN_MESSAGE = re.compile(rf"{_NAMED}\??{_METHOD}(?!'\\n'|'=')|\.(?:test|exec)\([\w.?]*{_NAMED}")


def script_matches(source: str) -> Iterator[Match]:
    """The same for JavaScript, line by line."""
    for number, line in enumerate(source.splitlines(), 1):
        code = "" if line.lstrip().startswith(("//", "/*", "*")) else line.partition(" // ")[0]
        searched = ["".join(filter(None, found.groups())) for found in _SEARCH.finditer(code)]
        texts = [text for text in searched if PROSE.search(re.sub(r"\$\{[^}]*\}", "X", text))]
        texts += [found["pattern"] for found in _REGEX.finditer(code) if PHRASE.search(found["pattern"])]
        if texts or _IN_MESSAGE.search(code):
            yield Match(number, "", tuple(texts))
