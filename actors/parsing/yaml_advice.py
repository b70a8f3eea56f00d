"""Says what a person did wrong in a YAML file, because the parser only reports what it did not expect there."""

import re

INVISIBLE = {
    "\u00a0": "a no-break space",
    "\u2007": "a no-break space",
    "\u202f": "a no-break space",
    "\u3000": "a wide space",
    "\u200b": "an invisible character (U+200B)",
    "\ufeff": "an invisible character (U+FEFF)",
}
"""Characters that look like a space or like nothing. They come from web pages and chats."""
_ODD_SPACE = re.compile(rf"([\w.-]+:)([{''.join(INVISIBLE)}])")
_FENCE = re.compile(r"\s*(```|~~~)")
_CONFLICT = re.compile(r"(<{7}|={7}|>{7})(\s|$)")
_WITHOUT_SPACE = re.compile(r"\s*(?:- +)?([\w.-]+):(?!//)[^\s:]")
_WITHOUT_COLON = re.compile(r"\s*[\w.-]+\s*$")
_SEVERAL_COLONS = re.compile(r"\s*(?:- +)?[^\s\"':][^:]*:\s+[^\s\"'\[{].*:(\s|$)")
_COMPLETE = re.compile(r"\s*(?:- +)?[\w.-]+:\s+[^\s|>&!#]")


def advice(text: str, line: int, column: int, problem: str) -> tuple[int, str]:
    """Return the line of the actual mistake, and what to do about it. The parser failed at this line and column, which
    are counted from 1. The advice is empty if the mistake is not recognized."""
    lines = text.splitlines()
    before = [number for number in range(1, min(line, len(lines) + 1)) if lines[number - 1].strip()][-1:]
    near = [*([line] if line <= len(lines) else []), *before]
    for number in near:
        found = _odd_line(lines[number - 1])
        if found:
            return number, found
    here = lines[line - 1] if line <= len(lines) else ""
    character = here[column - 1 : column]
    if character == "\t":
        return line, "there is a tab here; use spaces"
    if character and character in "`@%" and "cannot start" in problem:
        return line, f"a value cannot start with {character}; put it in quotes"
    if "mapping values are not allowed" in problem:
        return _colon(lines, near)
    if "expected key" in problem or "expected <block end>" in problem:
        return line, "its indentation matches no line above; align it with the keys that it belongs to"
    if "another document" in problem:
        return line, "the file contains several documents; keep only one, without lines of ---"
    return line, ""


def odd_space(value: str) -> str:
    """Say what is wrong with a text that was meant to be a key and its value."""
    found = _ODD_SPACE.match(value)
    return f"there is {INVISIBLE[found[2]]} after {found[1]} here; replace it with an ordinary one" if found else ""


def _odd_line(line: str) -> str:
    """Say what is wrong with a line, regardless of the lines around it."""
    if _FENCE.match(line):
        return f"{line.strip()[:20]} belongs to Markdown; remove this line"
    if _CONFLICT.match(line):
        return "this is a conflict that Git could not merge; edit the file, and remove the marks"
    if "\t" in line[: _indent(line)]:
        return "the line is indented with a tab; use spaces"
    return next(
        (f"there is {what} here; replace it with an ordinary one" for sign, what in INVISIBLE.items() if sign in line),
        "",
    )


def _colon(lines: list[str], near: list[int]) -> tuple[int, str]:
    """Give advice for an unexpected colon: either it is one too many, or a colon is missing before it."""
    for number in reversed(near):
        found = _WITHOUT_SPACE.match(lines[number - 1])
        if found:
            return number, f"a space is missing after {found[1]}:"
    if len(near) > 1 and _WITHOUT_COLON.match(lines[near[1] - 1]):
        return near[1], f"a colon is missing after {lines[near[1] - 1].strip()[:50]}"
    if _SEVERAL_COLONS.match(lines[near[0] - 1]):
        return near[0], "the value contains a colon and a space; put it in quotes"
    if (
        len(near) > 1
        and _COMPLETE.match(lines[near[1] - 1])
        and _indent(lines[near[0] - 1]) > _indent(lines[near[1] - 1])
    ):
        return near[0], f"it is indented further than line {near[1]}, which already has a value; align the two"
    return near[0], ""


def _indent(line: str) -> int:
    return len(line) - len(line.lstrip())
