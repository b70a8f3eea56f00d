"""Shows how far an upload is: in one line on a terminal, and from time to time in a log."""

import sys
import time
from collections.abc import Callable

from raftyard.actors.problems.words import format_size
from raftyard.escaping import unescaped

_LOG_EVERY_S = 10.0
_ERASE_LINE = "\r\x1b[K"


class UploadProgress:
    """Reports the progress of an upload on standard error. If the terminal belongs to another program, `log` receives
    the lines instead."""

    def __init__(self, image: str, log: Callable[[str], None] | None = None) -> None:
        self._image = image
        self._tell = log or (lambda line: _write(f"{line}\n"))
        self._is_drawn = log is None and sys.stderr.isatty()
        self._sent = 0
        self._told_s = time.monotonic()

    def begin(self) -> None:
        self._draw(f"uploading {self._image}")

    def add_part(self, size: int, fraction: float) -> None:
        self._sent += size
        line = f"uploading {self._image}: {fraction:.0%}, {format_size(self._sent, 'B')} sent"
        self._draw(line)
        if not self._is_drawn and time.monotonic() - self._told_s >= _LOG_EVERY_S:
            self._told_s = time.monotonic()
            self._tell(line)

    def finish(self, sent_layers: int, all_layers: int) -> None:
        self.clear()
        layers = f"{sent_layers} of {all_layers} layer{'' if all_layers == 1 else 's'}"
        self._tell(f"uploaded {self._image}: {layers}, {format_size(self._sent, 'B')}")

    def clear(self) -> None:
        self._draw("")

    def _draw(self, line: str) -> None:
        if self._is_drawn:
            unescaped(sys.stderr).write(_ERASE_LINE)
            _write(line)


def _write(text: str) -> None:
    sys.stderr.write(text)
    sys.stderr.flush()
