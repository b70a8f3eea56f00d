"""Keeps output up to date: in place on a terminal, and elsewhere by printing what has changed."""

import os
import re
import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

import click

from raftyard.actors.errors import RaftyardError
from raftyard.actors.parsing.printable import printable
from raftyard.actors.portable.terminals import single_keys, wait_for_input
from raftyard.escaping import unescaped

from ..wrapping import shorten_words, terminal_size

HOME, CLEAR_LINE, CLEAR_BELOW = "\x1b[H", "\x1b[K", "\x1b[J"
OTHER_SCREEN, THIS_SCREEN = "\x1b[?1049h\x1b[?25l", "\x1b[?25h\x1b[?1049l"
_INTERRUPTED = 130
_KEY = re.compile(r"\x1b[\[O][0-9;]*[A-Za-z~]|.", re.DOTALL)


def keep_showing(render: Callable[[int], list[str]], interval_s: float = 1.0) -> None:
    """Print the lines of `render(height)` and update them, until q or Ctrl-C is pressed.

    In a terminal, keys scroll the lines if they do not fit.
    Raises RaftyardError if the first call does.
    """
    with interruptible():
        lines = render(terminal_size().lines)
        if sys.stdin.isatty() and sys.stdout.isatty():
            _show_on_screen(render, lines, interval_s)
        while True:
            click.echo("\n".join(lines))
            before = lines
            while lines == before:
                time.sleep(interval_s)
                lines = render(terminal_size().lines)


@contextmanager
def interruptible(message: str = "") -> Iterator[None]:
    """Treat Ctrl-C as a normal way to end the block, not as an error. `message` is then printed, to say what continues
    regardless."""
    try:
        yield
    except KeyboardInterrupt:
        if message:
            click.echo(f"\nraftyard: {message}", err=True)
        raise click.exceptions.Exit(_INTERRUPTED) from None


def draw(text: str) -> None:
    """Send control sequences to the terminal. Any text between them has to be `printable`."""
    click.echo(text, unescaped(sys.stdout), nl=False, color=True)


def _show_on_screen(render: Callable[[int], list[str]], lines: list[str], interval_s: float) -> None:
    first = 0
    with _keys() as keys_within, _other_screen():
        while True:
            width, height = terminal_size()
            page = max(1, height - 1)
            last = max(0, len(lines) - page)
            start = min(first, last)
            visible = lines[start : start + page]
            shown = "".join(f"{shorten_words(printable(line), width - 1)}{CLEAR_LINE}\n" for line in visible)
            where = f"Lines {start + 1} to {start + page} of {len(lines)}. Scroll with the arrow keys, quit with q."
            draw(HOME + shown + CLEAR_BELOW + (shorten_words(where, width - 1) if last else ""))
            keys = keys_within(interval_s)
            if "q" in keys or "Q" in keys:
                raise click.exceptions.Exit(0)
            scrolled = start
            for key in keys:
                scrolled = max(0, min(_scrolled(key, scrolled, page, last), last))
            if scrolled != start:
                first = scrolled
                continue  # Respond immediately, without asking the server.
            try:
                lines = render(height)
            except RaftyardError as error:  # The server may be restarting.
                lines = [str(error), "", "Retrying. Press q to quit."]


def _scrolled(key: str, start: int, page: int, last: int) -> int:
    """The first line to show after this key, which may be out of range."""
    match key.replace("\x1bO", "\x1b["):  # Terminals in application mode send O.
        case "\x1b[A":
            return start - 1
        case "\x1b[B":
            return start + 1
        case "\x1b[5~":
            return start - page
        case "\x1b[6~":
            return start + page
        case "\x1b[H" | "\x1b[1~" | "\x1b[7~":
            return 0
        case "\x1b[F" | "\x1b[4~" | "\x1b[8~":
            return last
    return start


@contextmanager
def _other_screen() -> Iterator[None]:
    """Use the alternate screen of the terminal, so that the previous content is restored afterwards."""
    draw(OTHER_SCREEN)
    try:
        yield
    finally:
        draw(THIS_SCREEN)


@contextmanager
def _keys() -> Iterator[Callable[[float], list[str]]]:
    """Read single keys without waiting for Enter. Yields a function that waits up to a number of seconds and returns
    the keys that were pressed. Special keys are escape sequences."""

    def keys_within(seconds: float) -> list[str]:
        if not wait_for_input(sys.stdin.fileno(), seconds):
            return []
        # Not sys.stdin.read: select does not see what that has buffered.
        return _KEY.findall(os.read(sys.stdin.fileno(), 1024).decode(errors="replace"))

    with single_keys(sys.stdin.fileno(), is_raw=False):
        yield keys_within
