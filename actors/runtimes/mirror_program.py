"""The connection to a program in `mirror/`, which runs beside the data of a volume."""

import base64
import io
import socket
import subprocess
import sys
import zipfile
from collections.abc import Callable
from pathlib import Path
from typing import Literal, Protocol

import msgspec

from ..programs.mirror.frames import CHUNK, FRAME
from .interface import EngineRefused

Role = Literal["send", "receive"]
SOURCE = Path(__file__).parents[1] / "programs"
"""The directory that contains the program as a package."""


class ReceiverOptions(msgspec.Struct, frozen=True, kw_only=True, omit_defaults=True):
    """See `Receiver`. Users and groups are (number of the sender, number here)."""

    journal: str = ""
    users: tuple[tuple[int, int], ...] = ()
    groups: tuple[tuple[int, int], ...] = ()


def command(python: str, role: Role, folder: str, address: str, options: ReceiverOptions | None = None) -> list[str]:
    """Return the command that starts the program, to be run in the directory SOURCE. For `address`, see
    `programs/mirror/__main__.py`."""
    more = [] if options is None else [msgspec.json.encode(options).decode()]
    return [python, "-S", "-X", "utf8", "-m", "mirror", role, folder, address, *more]


def directory_command(python: str, *arguments: str) -> list[str]:
    """Return the command that starts `programs/mirror/directories.py`, to be run in the directory SOURCE."""
    return [python, "-S", "-X", "utf8", "-m", "mirror.directories", *arguments]


def pack_sources(folder: Path, patterns: list[str]) -> str:
    """Pack files as a ZIP archive in Base64, which only depends on their names and contents."""
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w") as archive:
        for file in sorted(file for pattern in patterns for file in folder.glob(pattern)):
            entry = zipfile.ZipInfo(file.relative_to(folder).as_posix())
            archive.writestr(entry, file.read_bytes(), zipfile.ZIP_DEFLATED)
    return base64.b64encode(packed.getvalue()).decode()


def started(role: Role, folder: Path, options: ReceiverOptions | None = None) -> MirrorProgram:
    """Start the program as a process of this machine."""
    ours, theirs = socket.socketpair()
    with theirs:
        words = command(sys.executable, role, str(folder), str(theirs.fileno()), options)
        process = subprocess.Popen(words, cwd=SOURCE, pass_fds=[theirs.fileno()], start_new_session=True)

    def end() -> None:
        process.kill()
        process.wait()

    return MirrorProgram(ours, end)


class Connection(Protocol):
    """The methods of a socket that this module needs."""

    def settimeout(self, value: float | None, /) -> None: ...
    def sendall(self, data: bytes, /) -> None: ...
    def recv_into(self, buffer: memoryview, /) -> int: ...
    def close(self) -> None: ...


class MirrorProgram:
    """A `CopyProgram`. `end` is called when the program is no longer needed, and can then be killed."""

    def __init__(self, connection: Connection, end: Callable[[], None]) -> None:
        self._connection = connection
        self._end = end
        self._space = bytearray(CHUNK)
        """The buffer for the head of a frame, and then for its content. Reusing it is much faster than allocating
        memory."""
        self._filled = 0
        self._letter = b""
        """The letter of the frame whose content is being read."""
        self._length = FRAME.size

    def write(self, data: bytes) -> None:
        try:
            self._connection.settimeout(None)
            self._connection.sendall(data)
        except OSError:
            self.frame(1.0)  # It may say why it has ended.
            raise EngineRefused("the program that copies the data has ended") from None

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        self._connection.settimeout(wait_s)
        try:
            if not self._letter:
                self._letter, self._length = FRAME.unpack(self._next())
            content = self._next()
        except TimeoutError:
            return None
        except OSError as error:
            raise EngineRefused(f"the program that copies the data has ended: {error}") from error
        letter = self._letter
        self._letter = b""
        self._length = FRAME.size
        if letter == b"!":
            raise EngineRefused(content.decode(errors="replace"))
        return letter, content

    def _next(self) -> bytes:
        """Read the next head or content completely. After a timeout, the next call continues where this one stopped."""
        if self._length > len(self._space):
            self._space = bytearray(self._length)
        view = memoryview(self._space)[: self._length]
        while self._filled < self._length:
            count = self._connection.recv_into(view[self._filled :])
            if not count:
                raise EngineRefused("the program that copies the data has ended")
            self._filled += count
        self._filled = 0
        return bytes(view)

    def close(self) -> None:
        self._connection.close()
        self._end()
