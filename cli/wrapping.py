"""Fits lines into a terminal without cutting words or commands. Files and other programs get whole lines."""

import os
import re
import sys
lazy from shutil import get_terminal_size
lazy from textwrap import wrap

import click

MIN_WIDTH = 40
_COMMAND = re.compile(r"`[^`]{1,300}`|(?:^|(?<=[: ] ))(?:sudo|raftyard|docker) .*")
"""Matches a command in backticks, or from a colon or an indentation to the end of the line."""


def terminal_width(*, err: bool = False) -> int | None:
    """Return the columns of the terminal. None if the output goes to a file or another program."""
    stream = sys.stderr if err else sys.stdout
    return terminal_size().columns if stream and stream.isatty() else None


def terminal_size() -> os.terminal_size:
    """Return the size of the terminal, or a usual size if there is none."""
    return get_terminal_size()


def wrap_words(line: str, width: int | None) -> list[str]:
    """Break a line at spaces, and indent the rest. Commands stay whole, so that they can be copied."""
    if width is None or len(line) <= width:
        return [line]
    indent = " " * max(2, len(line) - len(line.lstrip()))
    joined = _COMMAND.sub(lambda command: command[0].replace(" ", "\0"), line)
    width = max(width, MIN_WIDTH)
    parts = wrap(joined, width, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)
    return [part.replace("\0", " ") for part in parts]


def shorten_words(line: str, width: int) -> str:
    """End a line after the last word that fits, for screens that are redrawn."""
    if len(line) <= width:
        return line
    words = line[: max(width - 1, 0)].rpartition(" ")[0].rstrip()
    return f"{words} …" if words else line[:width]


def echo_wrapped(text: str, *, err: bool = False) -> None:
    """Print sentences, wrapped if they go to a terminal."""
    width = terminal_width(err=err)
    click.echo("\n".join([part for line in text.split("\n") for part in wrap_words(line, width)]), err=err)
