"""Replaces the variables in the values of a Compose file, as Compose does."""

import re
from collections.abc import Mapping
from typing import Any

from ..expansion import MAX_DEPTH, MOST_INSERTED, TOO_DEEP

_START = re.compile(r"\$(?:(?P<dollar>\$)|(?P<plain>[A-Za-z_]\w*)|(?P<open>\{))", re.ASCII)
_BRACED = re.compile(r"(?P<name>[A-Za-z_]\w*)(?P<how>:?[-?+])?", re.ASCII)
_BRACE = re.compile(r"\$\{|\}")
_DEEPEST = 20
"""How deeply defaults may be nested."""
_DEFAULT = re.compile(r"\$\{([A-Za-z_]\w{0,200})(:?)-([^${}]{1,500})\}", re.ASCII)
MAX_DEFAULTS = 1_000


class WrongVariable(ValueError):
    """A required variable is not set, or a variable reference is malformed. `path` is its position."""

    def __init__(self, path: str, message: str) -> None:
        super().__init__(f"{path}: {message}")
        self.path = path
        self.message = message


class ExpandsTooFar(WrongVariable):
    """The variables of a file exceed a limit."""


def with_variables(value: Any, environ: Mapping[str, str], unset: dict[str, None]) -> Any:
    """Return the value with all variables replaced: `$NAME`, `${NAME}`, `${NAME:-default}`, `${NAME:?message}` and
    `${NAME:+other}`. `$$` is a dollar sign, and so is any other dollar. Defaults may contain variables. Names that
    are not set are empty, and added to `unset`. Raises WrongVariable."""
    return Replacer(environ, unset).replace_variables(value)


def find_defaults(text: str, environ: Mapping[str, str]) -> tuple[tuple[str, str], ...]:
    """List the variables in a text that get their default, as in `${NAME:-default}`, each with that default."""
    defaults: dict[tuple[str, str], None] = {}
    for name, colon, default in _DEFAULT.findall(text):
        if name not in environ or (colon and not environ[name]):
            defaults[name, default] = None
    return tuple(defaults)[:MAX_DEFAULTS]


class Replacer:
    """Replaces the variables in one or more files. One limit on the expanded size applies to all of them together."""

    def __init__(self, environ: Mapping[str, str], unset: dict[str, None]) -> None:
        self._environ = environ
        self._unset = unset
        self._inserted = 0
        """The total number of characters that have been substituted for variables so far."""
        self._whole = self._path = ""
        """The current text, and its position."""

    def replace_variables(self, value: Any, path: str = "$", depth: int = 0) -> Any:
        """Return a copy of the value, as `with_variables` does."""
        if depth > MAX_DEPTH:
            raise ExpandsTooFar("$", TOO_DEEP)
        if isinstance(value, Mapping):
            return {key: self.replace_variables(item, f"{path}.{key}", depth + 1) for key, item in value.items()}
        if isinstance(value, list | tuple):
            return [self.replace_variables(item, f"{path}[{i}]", depth + 1) for i, item in enumerate(value)]
        if not isinstance(value, str) or "$" not in value:
            return value
        self._whole = value
        self._path = path
        return self._put_in(value)

    def _put_in(self, text: str) -> str:
        """Replace the variables in the text, or in a part of it."""
        parts = []
        at = 0
        while found := _START.search(text, at):
            parts.append(text[at : found.start()])
            at = found.end()
            if found["dollar"]:
                parts.append("$")
            elif found["plain"]:
                parts.append(self._value(found["plain"]))
            else:
                end = self._end(text, at)
                parts.append(self._braced(text[at:end]))
                at = end + 1
        return "".join((*parts, text[at:]))

    def _end(self, text: str, start: int) -> int:
        """Find the closing brace that matches the opening one before `start`."""
        depth = 1
        for found in _BRACE.finditer(text, start):
            depth += 1 if found[0] == "${" else -1
            if depth > _DEEPEST:
                raise ExpandsTooFar(self._path, f"variables are nested more than {_DEEPEST} deep; write fewer")
            if not depth:
                return found.start()
        raise self._wrong()

    def _braced(self, inside: str) -> str:
        found = _BRACED.match(inside)
        if found is None or (found["how"] is None and found.end() < len(inside)):
            raise self._wrong()
        name = found["name"]
        how = found["how"] or ""
        word = inside[found.end() :]
        is_there = bool(self._environ.get(name)) if how.startswith(":") else name in self._environ
        match how[-1:]:
            case "-":
                return self._value(name) if is_there else self._put_in(word)
            case "+":
                return self._put_in(word) if is_there else ""
            case "?" if not is_there:
                why = self._put_in(word) or "set it in the environment or in .env"
                raise WrongVariable(self._path, f"{name} is not set: {why}")
        return self._value(name)

    def _value(self, name: str) -> str:
        if name not in self._environ:
            self._unset[name] = None
        value = self._environ.get(name, "")
        self._inserted += len(value)
        if self._inserted > MOST_INSERTED:
            message = f"variables expand to a size of more than {MOST_INSERTED >> 20} MiB; use a config for long texts"
            raise ExpandsTooFar(self._path, message)
        return value

    def _wrong(self) -> WrongVariable:
        return WrongVariable(
            self._path, f"{self._whole[:200]!r} has a ${{ that does not start a variable; write $$ for a dollar"
        )
