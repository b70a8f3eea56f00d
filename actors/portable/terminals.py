"""Reads keys from a terminal as they are pressed, and prints any character."""

import sys
from collections.abc import Iterator
from contextlib import contextmanager
lazy import termios  # Windows lacks it.
lazy import tty  # Windows lacks it.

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
