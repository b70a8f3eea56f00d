"""Reads the variables of a `.env` file by the rules of Docker Compose.

They differ from the rules of python-dotenv, which reads the server's settings: `\\$` in double quotes is a dollar sign,
and a backslash in single quotes stays.
"""

import os
import re
from collections import ChainMap
from collections.abc import Mapping
from pathlib import Path
from typing import NamedTuple

from ..parsing.compose.variables import ExpandsTooFar, Replacer, WrongVariable
from ..storage.text_files import decoded, with_newlines
from .file import TooLarge, WrongFile

_VARIABLE = re.compile(
    r"""
    ^[^\S\n]* (?:export[^\S\n]+)? (?P<name>[\w.\[\]-]+) [^\S\n]* [=:] [^\S\n]*
    (?: "(?P<double>(?:\\.|[^"\\])*)" [^\n]* | '(?P<single>(?:\\.|[^'\\])*)' [^\n]* | (?P<plain>[^\n]*) ) \n?
    """,
    re.MULTILINE | re.DOTALL | re.VERBOSE,
)
_ESCAPE = re.compile(r"\\(?:0([0-7]{1,3})|([abcfnrtv$\"\\]))")
_CHARACTERS = dict(zip('abfnrtv"\\', '\a\b\f\n\r\t\v"\\', strict=True)) | {"$": "$$", "c": "\\c"}


class Variable(NamedTuple):
    """A variable, and the part of the text that defines it. Unless it `is_literal`, its value may refer to other
    variables."""

    name: str
    value: str
    is_literal: bool
    start: int
    end: int

    @property
    def literal(self) -> str:
        """The value, if it contains no other variables."""
        return self.value if self.is_literal else self.value.replace("$$", "$")


def variables_of(
    folder: Path,
    env_files: tuple[Path, ...],
    environ: Mapping[str, str] | None = None,
    unset: dict[str, None] | None = None,
) -> dict[str, str]:
    """Return `environ` (default: os.environ), complemented by the `.env` of the directory or by `env_files`. Variables
    that their values use, but that are not set, are added to `unset`. Raises WrongFile."""
    given = dict(os.environ if environ is None else environ)
    from_files: dict[str, str] = {}
    # A value may refer to earlier variables.
    replacer = Replacer(ChainMap(given, from_files), {} if unset is None else unset)
    for file in env_files or (folder / ".env",):
        if not env_files and not file.is_file():
            continue
        try:
            for variable in parse_variables(decode_variables(file, file.read_bytes()), str(file)):
                name, value = variable.name, variable.value
                from_files[name] = value if variable.is_literal else replacer.replace_variables(value, name)
        except ExpandsTooFar as error:
            raise TooLarge(f"{file}: {error}") from None
        except (OSError, WrongVariable) as error:
            raise WrongFile(f"{file}: {error}") from None
    return from_files | given


def decode_variables(file: Path, content: bytes) -> str:
    """Decode the content of a `.env` file. Raises WrongFile."""
    try:
        return with_newlines(decoded(content))
    except UnicodeDecodeError as error:
        line = content.count(b"\n", 0, error.start) + 1
        raise WrongFile(f"{file}:{line}: this is not UTF-8; save the file as UTF-8") from None


def parse_variables(text: str, label: str) -> tuple[Variable, ...]:
    """Parse the variables of a `.env` file, in order. Messages start with `label`. Raises WrongFile."""
    variables = []
    for match in _VARIABLE.finditer(text):
        double, single, plain = match["double"], match["single"], match["plain"]
        if double is not None:
            value = _ESCAPE.sub(_unescaped, double)
        elif single is not None:
            value = single.replace("\\'", "'")
        elif plain.startswith(("'", '"')):
            line = text.count("\n", 0, match.start()) + 1
            raise WrongFile(f"{label}:{line}: the quote after {match['name']} is not closed; add {plain[0]} at its end")
        else:
            value = plain.partition(" #")[0].rstrip()
        variables.append(Variable(match["name"], value, single is not None, match.start(), match.end()))
    return tuple(variables)


def _unescaped(escape: re.Match[str]) -> str:
    return chr(int(escape[1], 8)) if escape[1] else _CHARACTERS[escape[2]]
