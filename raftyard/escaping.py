"""Keeps printed text from controlling a terminal."""

import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TextIO, cast

_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]|\r(?!\n)")
"""Matches the control characters, except for tabs and line breaks."""


class _EscapedOutput:
    """A text stream that escapes control characters before it passes text on."""

    def __init__(self, stream: TextIO) -> None:
        self.stream = stream

    def write(self, text: str) -> int:
        self.stream.write(_CONTROL.sub(_escape_character, text))
        return len(text)

    def __getattr__(self, name: str) -> Any:
        return getattr(self.stream, name)


def _escape_character(found: re.Match[str]) -> str:
    code = ord(found[0])
    # JSON may contain the characters from DEL on, and has to stay valid.
    return f"\\u{code:04x}" if code >= 0x7F else ascii(found[0])[1:-1]


@contextmanager
def escaped_output() -> Iterator[None]:
    """Escape the control characters in all that is printed within this block. Names and values come from files and
    from other users, and could otherwise clear the screen or overwrite what it shows."""
    stdout, stderr = sys.stdout, sys.stderr
    # A stream is None if its descriptor was closed.
    sys.stdout = stdout and cast(TextIO, _EscapedOutput(stdout))
    sys.stderr = stderr and cast(TextIO, _EscapedOutput(stderr))
    try:
        yield
    finally:
        sys.stdout, sys.stderr = stdout, stderr


def unescaped(stream: TextIO) -> TextIO:
    """Return standard output or standard error for code that draws, and escapes the text that it shows itself."""
    while isinstance(stream, _EscapedOutput):
        stream = stream.stream
    return stream
