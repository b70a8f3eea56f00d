"""Removes the codes with which programs colour their output for a terminal."""

import re

_CODES = re.compile(r"\x1b(?:\[[0-9;:?]{0,64}[A-Za-z]|\(B)")
"""Matches colour codes, and the codes that move the cursor or erase a line, which have the same form. It also matches
the code with which `tput sgr0` selects the character set."""


def without_colours(text: str) -> str:
    """Return the text that a terminal would show."""
    return _CODES.sub("", text) if "\x1b" in text else text
