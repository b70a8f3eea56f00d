"""Preserves the settings of a server during an upgrade from a version in which systemd read the settings file, with a
different syntax."""

import os
import re

from ..settings_text import is_wrong, variables_in, with_lines, with_setting

_QUOTED = r"""'([^']*)'|(?<!\\)"((?:\\.|[^"\\])*)["]"""
_VALUE = rf"[ \t]*(?P<quoted>(?:(?:{_QUOTED})[ \t]*)*)(?P<plain>(?:\\.|[^\\\n])*)"
_LINE = re.compile(rf"[#;][^\n]*|(?P<name>[^=\s][^=\n]*)(?:={_VALUE})?", re.DOTALL)
_COMMENT = re.compile(r"\s*#.*")


def with_values_kept(text: str) -> tuple[str, list[str]]:
    """Rewrite the text of a settings file so that its variables keep the values that systemd read from it. Returns the
    new text, and notes for the user."""
    before = _read_by_systemd(text)
    # Such as comments that begin with a semicolon, and continued lines.
    text = with_lines(text, lambda binding: _as_comment(binding.original.string) if is_wrong(binding) else None)
    now = variables_in(text)
    notes = [f"{name} was ignored so far, and takes effect now" for name in now if name not in before]
    for name, value in before.items():
        if now.get(name) == value:
            continue
        has_comment = name in now and value.startswith(now[name]) and _COMMENT.fullmatch(value[len(now[name]) :])
        # The server may have created its KEY_FILE under that name.
        if has_comment and not os.path.exists(value):
            notes.append(f"the comment after {name} is no longer a part of its value")
        else:
            text = with_setting(text, name, value)
            notes.append(f"{name} was rewritten to keep its value")
    return text, notes


def _as_comment(lines: str) -> str:
    return "".join(f"# {line}\n" for line in lines.strip().splitlines())


def _read_by_systemd(text: str) -> dict[str, str]:
    """Parse the text as systemd does: see `EnvironmentFile=` in systemd.exec(5)."""
    found = {}
    for line in _LINE.finditer(text):
        name = (line["name"] or "").strip()
        if line["plain"] is not None and name.isascii() and name.isidentifier():
            parts = re.findall(_QUOTED, line["quoted"], re.DOTALL)
            quoted = "".join(single + _unescaped(double, r'["\\`$\n]') for single, double in parts)
            found[name] = quoted + _unescaped(line["plain"].rstrip(" \t"), ".")
    return found


def _unescaped(text: str, characters: str) -> str:
    """Remove the backslash before each of `characters`. A backslash at the end of a line joins it with the next
    line."""
    return re.sub(rf"\\({characters})", lambda found: found[1].replace("\n", ""), text, flags=re.DOTALL)
