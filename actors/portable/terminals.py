"""Reads keys from a terminal as they are pressed, prints any character, and keeps text from controlling a terminal."""

from __future__ import annotations

import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any, TextIO, cast

_CONTROL = re.compile(r"[\x00-\x08\x0b\x0c\x0e-\x1f\x7f-\x9f]|\r(?!\n)")
"""Matches the control characters, except for tabs and line breaks."""

if sys.platform == "win32":
    import ctypes
    import msvcrt
    import os
    import time
    from ctypes import wintypes

    _PROCESSED_INPUT, _LINE_AND_ECHO_INPUT, _VIRTUAL_TERMINAL_INPUT = 0x1, 0x6, 0x200
    _VIRTUAL_TERMINAL_OUTPUT = 0x5
    """The console mode that interprets escape sequences. It needs Windows 10."""
    _STDOUT = 1
    _UTF_8 = 65001
    _kernel = ctypes.WinDLL("kernel32")

    @contextmanager
    def _console_mode(descriptor: int, *, add: int, remove: int = 0) -> Iterator[None]:
        handle = wintypes.HANDLE(msvcrt.get_osfhandle(descriptor))
        before = wintypes.DWORD()
        _kernel.GetConsoleMode(handle, ctypes.byref(before))
        _kernel.SetConsoleMode(handle, before.value & ~remove | add)
        try:
            yield
        finally:
            _kernel.SetConsoleMode(handle, before)

    @contextmanager
    def single_keys(terminal: int, *, is_raw: bool) -> Iterator[None]:
        handled = _LINE_AND_ECHO_INPUT | (_PROCESSED_INPUT if is_raw else 0)
        input_page, output_page = _kernel.GetConsoleCP(), _kernel.GetConsoleOutputCP()
        _kernel.SetConsoleCP(_UTF_8)
        _kernel.SetConsoleOutputCP(_UTF_8)
        try:
            with (
                _console_mode(terminal, add=_VIRTUAL_TERMINAL_INPUT, remove=handled),
                _console_mode(_STDOUT, add=_VIRTUAL_TERMINAL_OUTPUT),
            ):
                yield
        finally:
            _kernel.SetConsoleCP(input_page)
            _kernel.SetConsoleOutputCP(output_page)

    def wait_for_input(descriptor: int, timeout_s: float) -> bool:
        end_s = time.monotonic() + timeout_s
        while not (os.isatty(descriptor) and msvcrt.kbhit()):  # `select` only works for sockets.
            if time.monotonic() >= end_s:
                return False
            time.sleep(0.02)
        return True

else:
    import select

    @contextmanager
    def single_keys(terminal: int, *, is_raw: bool) -> Iterator[None]:
        """Deliver keys without Enter and without an echo. With `is_raw`, Ctrl-C is a key, too."""
        import termios
        import tty

        before = termios.tcgetattr(terminal)
        try:
            (tty.setraw if is_raw else tty.setcbreak)(terminal, termios.TCSADRAIN)  # What was typed before is kept.
            yield
        finally:
            termios.tcsetattr(terminal, termios.TCSADRAIN, before)

    def wait_for_input(descriptor: int, timeout_s: float) -> bool:
        """Wait until reading would not block. Returns False after the timeout."""
        return bool(select.select([descriptor], [], [], timeout_s)[0])


def print_in_utf_8() -> None:
    """Write UTF-8 to pipes and files on Windows, too. Its default code pages lack most characters."""
    for stream in (sys.stdout, sys.stderr):
        if sys.platform == "win32" and hasattr(stream, "reconfigure"):
            stream.reconfigure(encoding="utf-8", errors=stream.errors)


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
