"""The output of Podman's containers, read from its log files, because its API cuts long lines and the times of lines.

Podman has a single file for each container. When that is full, an empty one takes its place and all earlier output is
lost. Therefore, each file gets a second name beside it as soon as it is there, under which it remains when it is
replaced. Podman removes the whole folder with the container.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from itertools import islice
from pathlib import Path
from threading import Lock

from ...interface import OutputLine
from ..client.api import EngineApi, EngineFailure
from .folder_watch import FolderWatch
from .frames import SPARE, Piece, joined, nanoseconds, numbered

_BLOCK_BYTES = 1 << 16
_SAME_WRITE_NS = 1_000_000
"""Lines that Podman reads together have the same time, and are numbered in nanoseconds from there."""


class PodmanLogs:
    """Only if the engine runs on this machine, and its files can be read here."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._files: dict[str, Path | None] = {}
        self._watch = FolderWatch()
        self._lock = Lock()

    def close(self) -> None:
        self._watch.close()

    def forget(self, id: str) -> None:
        self._files.pop(id, None)

    def prepare(self, id: str) -> None:
        """Create the file before the container starts, so that nothing is lost however fast it writes."""
        file = self._file(id)
        if file is not None:
            with suppress(OSError):
                os.close(os.open(file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600))
            self.keep(id)

    def keep(self, id: str) -> None:
        """Give the current file its second name. If it has replaced the previous one, that is now the older one."""
        file = self._file(id)
        if file is None:
            return
        self._name(file)

    def _name(self, file: Path) -> None:
        current, older = _names(file)
        with self._lock, suppress(OSError):
            if not current.exists():
                os.link(file, current)
            elif not os.path.samefile(file, current):
                current.replace(older)
                os.link(file, current)

    def read(
        self, id: str, since_ns: int, tail: int | None, now_ns: int | None
    ) -> tuple[OutputLine, ...] | None:
        """The last `tail` lines after that time. None if they cannot be read here. now_ns: see `joined`."""
        file = self._file(id)
        if file is None or not file.exists():
            return None
        self.keep(id)
        lines = numbered(joined(reversed(_newest(_rows(file), since_ns, tail)), now_ns))
        found = [line for line in lines if line.time_ns > since_ns]
        return tuple(found if tail is None else found[max(len(found) - tail, 0) :])

    def _file(self, id: str) -> Path | None:
        if self._api.is_remote or not self._api.is_podman:
            return None
        if id not in self._files:
            try:
                with self._api.client() as client:
                    name = client.inspect_container(id).get("LogPath")
            except EngineFailure:
                return None
            file = Path(name) if name and os.access(Path(name).parent, os.W_OK) else None
            self._files[id] = file
            if file is not None:
                self._watch.add(file.parent, partial(self._name, file))
        return self._files[id]


def _names(file: Path) -> tuple[Path, Path]:
    """The second name of the current file, and that of the one before."""
    return file.with_name(f"{file.name}.raftyard"), file.with_name(f"{file.name}.raftyard.1")


def _rows(file: Path) -> Iterator[bytes]:
    """The rows of all files, newest first."""
    older = _names(file)[1]
    for one in (file, older):
        with suppress(FileNotFoundError):
            # After the last line break, there is nothing, or a row that is still being written.
            yield from islice(_backwards(one), 1, None)


def _backwards(file: Path) -> Iterator[bytes]:
    with file.open("rb") as opened:
        position = opened.seek(0, os.SEEK_END)
        rest = b""
        while position:
            size = min(position, _BLOCK_BYTES)
            position -= size
            opened.seek(position)
            rest, *rows = (opened.read(size) + rest).split(b"\n")
            yield from reversed(rows)
        yield rest


def _newest(rows: Iterator[bytes], since_ns: int, tail: int | None) -> list[Piece]:
    """The pieces after that time, newest first, which suffice for the last `tail` lines."""
    found: list[Piece] = []
    ends = 0
    last_ns = 0
    for row in rows:
        # 2026-01-01T00:00:00.123456789+00:00 stdout F text, or P for a piece that does not end its line
        time, _, rest = row.partition(b" ")
        stream, _, rest = rest.partition(b" ")
        kind, _, text = rest.partition(b" ")
        if kind not in (b"F", b"P"):
            continue
        time_ns = nanoseconds(time.decode())
        is_enough = tail is not None and ends >= tail + SPARE and time_ns != last_ns
        if time_ns < since_ns - _SAME_WRITE_NS or is_enough:
            break
        last_ns = time_ns
        ends += kind == b"F"
        found.append(Piece(time_ns, text, stream == b"stderr", kind == b"F"))
    return found
