"""Finds out which variables had a value in a text, by comparing it with a copy that has markers in their places."""

import re
from bisect import bisect_left

_MARKER = re.compile(r"raftyardunset(\d{1,6})x")
_WORD = re.compile(r"\w+")
_START, _END = "\x02", "\x03"


def make_marker(number: int) -> str:
    """Return a value for the variable with this number, which is valid in most places of a Compose file."""
    return f"raftyardunset{number}x"


def variables_with_values(pattern: str, text: str) -> set[int]:
    """Return the numbers of the markers in `pattern` for which `text` has a non-empty value at the same place. Only the
    nearest word on each side has to match, because the rest may have been edited."""
    parts = _MARKER.split(f"{_START}{pattern}{_END}")
    literals, numbers = parts[::2], [int(number) for number in parts[1::2]]
    compact = _without_spaces(f"{_START}{text}{_END}")
    position = 0
    with_values: set[int] = set()
    left = literals[0]
    neighbors = []
    for number, right in zip(numbers, literals[1:], strict=True):
        neighbors.append(number)
        if not right.strip():
            continue  # Nothing separates it from the next variable.
        context = _find_longest_ending(_without_spaces(left), compact, position)
        nearest_word = _through_first_word(left[::-1])
        if len(context) >= len(nearest_word):
            position = compact.index(context, position) + len(context)
            if compact.find(_through_first_word(right), position) > position:
                with_values.update(neighbors)
        left = right
        neighbors = []
    return with_values


def variables_that_explain(pattern: str, text: str) -> set[int]:
    """Return the numbers of all markers in `pattern` if replacing them with suitable values produces `text`. Otherwise,
    return an empty set."""
    parts = _MARKER.split(f"{_START}{pattern}{_END}")
    text = f"{_START}{text}{_END}"
    position = 0
    for literal in parts[::2]:
        if (start := text.find(literal, position)) < 0:
            return set()
        position = start + len(literal)
    return {int(number) for number in parts[1::2]}


def has_only_lost_words(before: str, after: str) -> bool:
    """Check whether `after` is `before` with some of its words left out."""
    old, new = _WORD.findall(before), _WORD.findall(after)
    remaining = iter(old)
    return len(new) < len(old) and all(word in remaining for word in new)


def _find_longest_ending(part: str, text: str, position: int) -> str:
    """Return the longest ending of `part` that occurs in `text` from `position` on."""
    start = bisect_left(range(len(part)), True, key=lambda cut: text.find(part[cut:], position) >= 0)
    return part[start:]


def _through_first_word(text: str) -> str:
    word = _WORD.search(text)
    return _without_spaces(text if word is None else text[: word.end()])


def _without_spaces(text: str) -> str:
    return "".join(text.split())
