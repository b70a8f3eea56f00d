"""The output of Podman's containers, read from its log files, because its API cuts long lines and the times of lines.

Podman has a single file for each container. When that is full, an empty one takes its place and all earlier output is
lost. Therefore, each file gets a hard link beside it as soon as it exists, which preserves the file when it is
replaced. Podman removes the whole folder with the container.
"""

import os
from collections.abc import Iterator
from contextlib import ExitStack, suppress
from functools import partial
from itertools import islice
from pathlib import Path
from threading import Lock

from ...interface import OutputLine
from ..client.api import EngineApi, EngineFailure
from .folder_watch import FolderWatch
from .frames import SPARE, Piece, join_blocks, join_pieces, nanoseconds

_BLOCK_BYTES = 1 << 16
_BLOCK_LINES = 1_000
_SAME_WRITE_NS = 1_000_000
"""Lines that Podman reads together have the same time, and are numbered in nanoseconds from there."""


class PodmanLogs:
    """Reads Podman's log files. This only works if the engine runs on this machine, and the files are readable."""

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
        """Create the hard link for the current log file. If that file has replaced the previous one, keep the previous
        one as the older file."""
        file = self._file(id)
        if file is not None:
            self._name(file)

    def _name(self, file: Path) -> None:
        current, older = _names(file)
        with self._lock, suppress(OSError):
            if not current.exists():
                os.link(file, current)
            elif not os.path.samefile(file, current):
                is_losing_lines = older.exists()
                current.replace(older)
                os.link(file, current)
                if is_losing_lines:
                    _mark_of_loss(file).touch()

    def has_lost_lines(self, id: str) -> bool:
        """Check whether an older file of a container has been deleted."""
        self.keep(id)
        file = self._file(id)
        return file is not None and _mark_of_loss(file).exists()

    def can_read(self, id: str) -> bool:
        """Check whether the files of a container can be read here."""
        file = self._file(id)
        return file is not None and file.exists()

    def read_blocks(self, id: str, since_ns: int, tail: int | None, now_ns: int | None) -> Iterator[list[OutputLine]]:
        """Yield the last `tail` lines after that time, or all of them. now_ns: see `join_blocks`."""
        file = self._file(id)
        if file is None:
            return
        self.keep(id)
        wanted = _BLOCK_LINES if tail is None else tail
        lines = join_pieces(reversed(_newest(_rows(file), since_ns, wanted)), since_ns, now_ns)
        if tail is None and len(lines) >= wanted:
            yield from join_blocks(_read_forwards(file), since_ns, now_ns)
        else:
            yield lines[max(len(lines) - wanted, 0) :]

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
    """Return our own names for the current file and for the previous file."""
    return file.with_name(f"{file.name}.raftyard"), file.with_name(f"{file.name}.raftyard.1")


def _mark_of_loss(file: Path) -> Path:
    return file.with_name(f"{file.name}.raftyard.rotated")


def _rows(file: Path) -> Iterator[bytes]:
    """The rows of all files, newest first."""
    older = _names(file)[1]
    for path in (file, older):
        with suppress(FileNotFoundError):
            # After the last line break, there is nothing, or a row that is still being written.
            yield from islice(_backwards(path), 1, None)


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


def _read_forwards(file: Path) -> Iterator[list[Piece]]:
    """Yield the pieces of all files, oldest first. Both are opened at once, because Podman may replace them."""
    with ExitStack() as stack:
        files = []
        for path in (_names(file)[1], file):
            with suppress(FileNotFoundError):
                files.append(stack.enter_context(path.open("rb")))
        for opened in files:
            while rows := opened.readlines(_BLOCK_BYTES):
                yield [piece for row in rows if row.endswith(b"\n") and (piece := _parse_row(row[:-1]))]


def _newest(rows: Iterator[bytes], since_ns: int, tail: int) -> list[Piece]:
    """The pieces after that time, newest first, which suffice for the last `tail` lines."""
    found: list[Piece] = []
    ends = 0
    for piece in filter(None, map(_parse_row, rows)):
        is_enough = ends >= tail + SPARE and piece.time_ns != found[-1].time_ns
        if piece.time_ns < since_ns - _SAME_WRITE_NS or is_enough:
            break
        ends += piece.is_end
        found.append(piece)
    return found


def _parse_row(row: bytes) -> Piece | None:
    """Parse `2026-01-01T00:00:00.123456789+00:00 stdout F text`, with P for a piece that does not end its line."""
    time, _, rest = row.partition(b" ")
    stream, _, rest = rest.partition(b" ")
    kind, _, text = rest.partition(b" ")
    if kind not in (b"F", b"P"):
        return None
    return Piece(nanoseconds(time.decode()), text, stream == b"stderr", kind == b"F")
