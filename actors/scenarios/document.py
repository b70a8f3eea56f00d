"""The errors of scenario files, which name the position and the closest valid word."""

from __future__ import annotations

from collections.abc import Iterable

from ..errors import nearest_word
from ..parsing.yaml_document import InvalidYaml, Mistake as Mistake


class WrongScenario(InvalidYaml):
    """An invalid scenario, with all errors in the order of the file."""


def nearest(word: str, known: Iterable[str]) -> str:
    """`; did you mean "heal"?`, or the valid words if none is similar."""
    words = list(known)
    near = nearest_word(word, words)
    return f"; did you mean {near!r}?" if near else f"; known are {', '.join(words)}"
