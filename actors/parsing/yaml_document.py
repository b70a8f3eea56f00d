"""YAML with positions: plain values as Compose reads them, with the line and column of each.

Fewer words have a special meaning than in YAML 1.1: yes, no, on and off are texts, and so are dates, times and numbers
with colons (22:22). Duplicate keys are errors.
"""

import math
import re
from collections.abc import Iterable, Sequence
from itertools import takewhile
from typing import Any, NoReturn

import msgspec
import yaml

from .expansion import MAX_DEPTH, TOO_DEEP
from .json_nodes import json_node
from .yaml_advice import INVISIBLE, advice, odd_space
from .yaml_limits import BeyondLimit, YamlLimits

Path = tuple[str | int, ...]
"""The path to a value: keys and positions in lists."""

_SAFE_DEPTH = 1_000
_CORE = "tag:yaml.org,2002:"
_RESET, _OVERRIDE = "!reset", "!override"
_INDEX = re.compile(r"\[(\d+)\]")


class Mistake(msgspec.Struct, frozen=True, kw_only=True, order=True):
    """An error in a file. Lines and columns are counted from 1."""

    line: int
    column: int
    message: str
    file: str

    def __str__(self) -> str:
        return f"{self.file}:{self.line}:{self.column}: {self.message}"


class InvalidYaml(ValueError):
    """An invalid file, with all errors in the order of the file."""

    def __init__(self, mistakes: Iterable[Mistake]) -> None:
        self.mistakes = tuple(sorted(mistakes))
        super().__init__("\n".join(str(mistake) for mistake in self.mistakes))


class _Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):  # type: ignore[misc]
    """The core schema of YAML 1.2, as far as Compose uses it."""

    yaml_implicit_resolvers: dict[str, Any] = {}


class _Dumper(yaml.SafeDumper):
    """Quotes all texts that would have another meaning in YAML 1.1 or 1.2."""

    def represent_scalar(self, tag: str, value: str, style: str | None = None) -> yaml.ScalarNode:
        # Without double quotes, U+0085 would become a space, and odd spaces could be taken for mistakes.
        needs_quotes = any(character in value for character in ("\x85", *INVISIBLE))
        return super().represent_scalar(tag, value, '"' if needs_quotes else style)


for _tag, _pattern, _first in (
    ("bool", r"true|True|TRUE|false|False|FALSE", "tTfF"),
    ("int", r"[-+]?[0-9][0-9_]*|0o[0-7]+|0x[0-9a-fA-F]+|0b[01]+", "-+0123456789"),
    ("float", r"[-+]?(?:\.[0-9]+|[0-9]+(?:\.[0-9]*)?)(?:[eE][-+]?[0-9]+)?", "-+.0123456789"),
    ("null", r"~|null|Null|NULL|", "~nN\0"),
    ("merge", r"<<", "<"),
):
    _firsts = [*_first.replace("\0", ""), *([""] if "\0" in _first else [])]
    for _class in (_Loader, _Dumper):
        _class.add_implicit_resolver(f"{_CORE}{_tag}", re.compile(f"(?:{_pattern})\\Z"), _firsts)


class Scalar(msgspec.Struct, frozen=True, kw_only=True):
    """A text or number in a YAML text, from `start` to `end`, and the key before it, if there is one. is_block: it
    consists of the lines after `|` or `>`."""

    key: str
    value: str
    start: int
    end: int
    is_block: bool


def _compose(text: str, limits: YamlLimits | None = None) -> yaml.Node | None:
    """Parse a text into its nodes. Raises YAMLError, BeyondLimit or RecursionError."""
    if (node := json_node(text)) is not None:
        return node
    # With deep nesting, PyYAML recurses in C until the process crashes, unless its build of libyaml has a limit.
    if "&" in text or sum(map(text.count, "[{-?:")) > _SAFE_DEPTH:
        (limits or YamlLimits()).check_text(text)
    found: yaml.Node | None = yaml.compose(text, Loader=_Loader)
    return found


def scalars_of(text: str) -> list[Scalar]:
    """List the values of a valid text in their order, without keys and aliases."""
    found: dict[int, Scalar] = {}
    seen: set[yaml.Node] = set()

    def add(node: yaml.Node, key: str) -> None:
        if node in seen:
            return
        seen.add(node)
        if isinstance(node, yaml.ScalarNode):
            start, end = node.start_mark.index, node.end_mark.index
            is_block = node.style in ("|", ">")
            found[start] = Scalar(key=key, value=str(node.value), start=start, end=end, is_block=is_block)
        elif isinstance(node, yaml.MappingNode):
            for name, value in node.value:
                add(value, str(name.value) if isinstance(name, yaml.ScalarNode) else "")
        else:
            for item in node.value:
                add(item, "")

    node = _compose(text)
    if node is not None:
        add(node, "")
    return [found[start] for start in sorted(found)]


def dump(value: Any) -> str:
    """Write a value as YAML, keeping the order of its keys."""
    return str(yaml.dump(value, Dumper=_Dumper, sort_keys=False, allow_unicode=True, width=100))


class Document:
    """A YAML text as a plain `value`. `wrong(path, message)` records an error at a position in `mistakes`.

    Aliases, merge keys (`<<`) and the tags of Compose are only accepted if `with_aliases` is set. Raises InvalidYaml if
    nothing more can be said about the text.
    """

    def __init__(self, text: str, file: str, *, with_aliases: bool = False, limits: YamlLimits | None = None) -> None:
        self.file = file
        self.mistakes: list[Mistake] = []
        self.replaced: list[Path] = []
        """The paths at which `!reset` or `!override` discards the value of earlier files. Keys with `!reset` are left
        out of `value`."""
        self._with_aliases = with_aliases
        self._keys: dict[Path, tuple[int, int]] = {}
        self._values: dict[Path, tuple[int, int]] = {}
        self._seen: set[yaml.Node] = set()
        try:
            node = _compose(text, limits)
            self.value = None if node is None else self._build(node, ())
        except yaml.MarkedYAMLError as error:
            mark = error.problem_mark or error.context_mark
            line, column = (1, 1) if mark is None else (mark.line + 1, mark.column + 1)
            problem = error.problem or error.context or "it cannot be read"
            if error.context_mark is not None and "end of stream" in problem and "quoted" in (error.context or ""):
                line, column = error.context_mark.line + 1, error.context_mark.column + 1
                raise InvalidYaml([self._mistake((line, column), "this quote is never closed")]) from None
            actual, what = advice(text, line, column, problem)
            place = (line, column) if actual == line else (actual, 1)
            raise InvalidYaml([self._mistake(place, what or f"not YAML: {problem}")]) from None
        except yaml.YAMLError as error:
            raise InvalidYaml([self._mistake((1, 1), f"not YAML: {error}")]) from None
        except BeyondLimit as error:
            raise InvalidYaml([self._mistake(error.place, str(error))]) from None
        except RecursionError:
            raise InvalidYaml([self._mistake((1, 1), TOO_DEEP)]) from None

    def wrong(self, path: Path, message: str, *, key: bool = False) -> None:
        """Record an error at a value, or at its key."""
        self.mistakes.append(self._mistake(self.place(path, key=key), message))

    def place(self, path: Path, *, key: bool = False) -> tuple[int, int]:
        """Return the line and column of a value (or its key), or of the closest value around it."""
        if key and path in self._keys:
            return self._keys[path]
        while path and path not in self._values:
            path = path[:-1]
        return self._values.get(path, (1, 1))

    def find(self, path: str) -> Path:
        """Return the part of a path such as `$.services.web.ports[0]` that exists in the value. Names may contain
        dots."""
        return _existing(self.value, path.removeprefix("$"))

    def _mistake(self, place: tuple[int, int], message: str) -> Mistake:
        return Mistake(file=self.file, line=place[0], column=place[1], message=message)

    def _build(self, node: yaml.Node, path: Path) -> Any:
        place = (node.start_mark.line + 1, node.start_mark.column + 1)
        self._values[path] = place
        if len(path) > MAX_DEPTH:
            self._give_up(place, TOO_DEEP)
        if node in self._seen and not self._with_aliases:
            # The alias could stand for anything, so the file cannot be checked any further.
            self._give_up(place, "aliases (*name) are not supported; write the value itself")
        self._seen.add(node)
        if isinstance(node, yaml.ScalarNode):
            return self._scalar(node, place)
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node, path)
        items = [item for item in node.value if not (self._with_aliases and item.tag == _RESET)]
        return [self._build(item, (*path, at)) for at, item in enumerate(items)]

    def _give_up(self, place: tuple[int, int], message: str) -> NoReturn:
        raise InvalidYaml([*self.mistakes, self._mistake(place, message)])

    def _mapping(self, node: yaml.MappingNode, path: Path) -> dict[str, Any]:
        found: dict[str, Any] = {}
        merged: dict[str, Any] = {}
        for key_node, value_node in node.value:
            place = (key_node.start_mark.line + 1, key_node.start_mark.column + 1)
            if not isinstance(key_node, yaml.ScalarNode):
                self.mistakes.append(self._mistake(place, "a key is a word, not a list or a mapping"))
                continue
            key = key_node.value
            self._seen.add(key_node)
            if not key_node.style and key[:1] in INVISIBLE:
                self.mistakes.append(
                    self._mistake(place, f"there is {INVISIBLE[key[0]]} before this key; indent it with ordinary ones")
                )
                continue
            first = self._keys.get((*path, key))
            if first is not None:
                self.mistakes.append(
                    self._mistake(place, f"duplicate key {key!r}, first in line {first[0]}; keep only one")
                )
                continue
            self._keys[(*path, key)] = place
            if self._with_aliases and value_node.tag in (_RESET, _OVERRIDE):
                self.replaced.append(_without_merge_keys((*path, key)))
                if value_node.tag == _RESET:
                    continue
            value = self._build(value_node, (*path, key))
            if self._with_aliases and key_node.tag == f"{_CORE}merge":
                merged = self._merged(value, place)
                continue
            found[key] = value
        return merged | found

    def _merged(self, value: Any, place: tuple[int, int]) -> dict[str, Any]:
        """Return the content of `<<`, a mapping or a list of them. The first one with a key takes precedence."""
        merged: dict[str, Any] = {}
        for source in value if isinstance(value, list) else [value]:
            if not isinstance(source, dict):
                self.mistakes.append(self._mistake(place, "<< expects a mapping, or a list of mappings"))
                break
            merged = source | merged
        return merged

    def _scalar(self, node: yaml.ScalarNode, place: tuple[int, int]) -> Any:
        text = str(node.value)
        match node.tag.removeprefix(_CORE):
            case "null":
                return None
            case "str" | "merge":
                wrong = "" if node.style else odd_space(text)
                if wrong:
                    self.mistakes.append(self._mistake(place, wrong))
                return text
            case "bool":
                return text.lower() == "true"
            case "int" | "float":
                number = _number(text)
                if number is None:
                    self.mistakes.append(self._mistake(place, f"{text} is not a finite number"))
                return number
            case "!override" if self._with_aliases:
                return text
        return self._give_up(place, f"the tag {node.tag} is not supported; write plain text")


def find_place(values: Sequence[Any], path: str) -> tuple[int, Path]:
    """Among several values that were merged, find the last one that contains the longest prefix of a path. Returns its
    index and that prefix."""
    found = [_existing(value, path.removeprefix("$")) for value in values]
    # Positions in a list change if several files add to it.
    keys = [tuple(takewhile(lambda part: isinstance(part, str), parts)) for parts in found]
    longest = max(map(len, keys))
    numbers = [number for number, parts in enumerate(keys) if len(parts) == longest]
    return numbers[-1], (found if len(numbers) == 1 else keys)[numbers[-1]]


def _without_merge_keys(path: Path) -> Path:
    """Return where a value is once `<<` has been resolved."""
    pairs = zip(("", *path), path, strict=False)
    return tuple([part for before, part in pairs if part != "<<" and not (before == "<<" and isinstance(part, int))])


def _existing(value: Any, rest: str) -> Path:
    if isinstance(value, dict):
        names = [key for key in value if re.match(rf"\.{re.escape(str(key))}(?=[.\[]|$)", rest)]
        if names:
            name = max(names, key=len)
            return name, *_existing(value[name], rest[len(name) + 1 :])
    if isinstance(value, list) and (index := _INDEX.match(rest)) and int(index[1]) < len(value):
        return int(index[1]), *_existing(value[int(index[1])], rest[index.end() :])
    return ()


def _number(text: str) -> int | float | None:
    """Parse a number. A leading 0 means octal, unless the number contains 8 or 9. None if it is not a finite number."""
    text = text.replace("_", "")
    try:
        return int(re.sub(r"^([-+]?)0(?=[0-7])", r"\g<1>0o", text), 0)
    except ValueError:
        pass
    try:
        number = float(text)
    except ValueError:
        return None
    return number if math.isfinite(number) else None
