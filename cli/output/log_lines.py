"""Prints the output of replicas, and says which lines are missing from it."""

import json
import re
import sys
from collections.abc import Iterable, Iterator, Sequence
from itertools import groupby

import click

from raftyard.escaping import unescaped

from ..wrapping import echo_wrapped
from .printing import Answer

_CONTROL = re.compile(r"(\x1b\[[0-9;:]*m)|[\x00-\x08\x0a-\x1f\x7f-\x9f]")
_RESET = "\x1b[0m"


def for_terminal(text: str) -> str:
    """Make a line safe for a terminal. Colours stay, but end with the line. Other control characters are escaped,
    because they could change earlier lines, the title of the window or the clipboard, and visitors of a website decide
    what its log contains."""
    shown = _CONTROL.sub(lambda found: found[1] or ascii(found[0])[1:-1], text)
    return shown + _RESET if "\x1b" in shown else shown


class LogPrinter:
    """Prints log lines, each prefixed with the name of its replica. With `like_compose`, all lines go to standard
    output, and keep their colours."""

    def __init__(self, names: Sequence[str], *, has_times: bool, like_compose: bool) -> None:
        self._width = max(map(len, names), default=0)
        self._has_times = has_times
        self._like_compose = like_compose

    def echo(self, lines: Iterable[Answer]) -> None:
        for is_error, group in groupby(lines, lambda line: not self._like_compose and line.get("stream") == "stderr"):
            stream = unescaped(sys.stderr if is_error else sys.stdout)
            is_terminal = stream.isatty()
            text = "\n".join([self._format(line, is_terminal) for line in group])
            click.echo(text, stream, color=self._like_compose or None)

    def _format(self, line: Answer, is_terminal: bool) -> str:
        name, text = line["name"], line["text"]
        if is_terminal:  # Scripts rely on a single space after the name.
            self._width = max(self._width, len(name))
            name, text = name.ljust(self._width), for_terminal(text)
        return f"{line['time']} {name} | {text}" if self._has_times else f"{name} | {text}"


class LogSummary:
    """Collects the metadata of several logs. `default_tail` is the limit if the user has not chosen one."""

    def __init__(self, default_tail: int | None, lines: str = "lines of each replica") -> None:
        self._lines = lines
        self._default_tail = default_tail
        self.count = 0
        self.replicas = 0
        self._is_printed: dict[str, bool] = {}
        """Whether each omission has been printed."""

    def read(self, pages: Iterable[Answer]) -> Iterator[list[Answer]]:
        """Yield the lines of each page, and add its metadata."""
        for page in pages:
            self.count += len(page["results"])
            self.add(page["metadata"])
            yield page["results"]

    def add(self, metadata: Answer) -> None:
        """Add the metadata of a page. A last page's metadata covers its whole log."""
        if metadata.get("has_more"):
            return
        self.replicas += metadata["replicas"]
        omitted = list(metadata.get("omitted", ()))
        if metadata.get("has_earlier") and self._default_tail is not None:
            omitted.append(f"only the last {self._default_tail:,} {self._lines} are shown; use --tail all")
        for omission in omitted:
            self._is_printed.setdefault(omission, False)

    def echo_omissions(self) -> None:
        """Print the omissions that are new."""
        for omission, is_printed in self._is_printed.items():
            if not is_printed:
                echo_wrapped(for_terminal(f"raftyard: {omission}"), err=True)
                self._is_printed[omission] = True

    def as_metadata(self) -> Answer:
        metadata: Answer = {"count": self.count, "replicas": self.replicas, "is_complete": not self._is_printed}
        if self._is_printed:
            metadata["omitted"] = list(self._is_printed)
        return metadata


def echo_json_lines(lines: Iterable[Answer]) -> None:
    click.echo("".join([f"{json.dumps(line, ensure_ascii=False)}\n" for line in lines]), nl=False)


def echo_json_list(lines: Iterable[Answer], summary: LogSummary) -> None:
    """Print one JSON object without holding all lines. An error before the first line prints nothing."""
    opening, separator = '{\n  "results": [', ""
    for line in lines:
        sys.stdout.write(f"{opening}{separator}\n    {json.dumps(line, ensure_ascii=False)}")
        opening, separator = "", ","
    print(f'{opening}\n  ],\n  "metadata": {json.dumps(summary.as_metadata(), ensure_ascii=False)}\n}}', flush=True)
