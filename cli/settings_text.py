"""Reads and edits the text of a settings file. It has the syntax of python-dotenv, like every `.env` of a server."""

import io
import re
from collections.abc import Callable

from dotenv.parser import Binding, parse_stream

from raftyard.actors.installed_paths import SETTINGS

from .errors import Invalid

_NAME = re.compile(r"[A-Za-z_]\w*", re.ASCII)
_PLAIN = re.compile(r"[^\s\\'\"#]*")


def variables_in(text: str, file: object = SETTINGS) -> dict[str, str]:
    """Parse the text of a settings file into its variables. Raises Invalid for a line that would have no effect."""
    found = {}
    for binding in parse_stream(io.StringIO(text)):
        if is_wrong(binding):
            before = binding.original.string.removesuffix(binding.original.string.lstrip())
            line = binding.original.line + before.count("\n")
            # Without its text, which may contain a token.
            raise Invalid(f"{file}:{line}: expected NAME=VALUE; close its quotes, or begin a comment with #")
        if binding.key is not None:
            found[binding.key] = binding.value or ""
    return found


def is_wrong(line: Binding) -> bool:
    return line.error or (line.key is not None and (line.value is None or not _NAME.fullmatch(line.key)))


def line_of(name: str, value: str) -> str:
    """A line that means the same to python-dotenv and systemd."""
    if _PLAIN.fullmatch(value):
        return f"{name}={value}\n"
    escaped = re.sub(r'[\\"]', r"\\\g<0>", value)
    return f'{name}="{escaped}"\n'


def with_setting(text: str, name: str, value: str) -> str:
    """Return the text with this setting changed in place, or appended if it is missing."""
    line = line_of(name, value)
    if all(binding.key != name for binding in parse_stream(io.StringIO(text))):
        return f"{text.rstrip()}\n\n{line}"
    return with_lines(text, lambda binding: line if binding.key == name else None)


def with_lines(text: str, replacement: Callable[[Binding], str | None]) -> str:
    """Return the text with each line replaced by `replacement(line)`, unless that is None. Blank lines before a
    replaced line are kept."""
    parts = []
    for binding in parse_stream(io.StringIO(text)):
        old, new = binding.original.string, replacement(binding)
        parts.append(old if new is None else old.removesuffix(old.lstrip()) + new)
    return "".join(parts)
