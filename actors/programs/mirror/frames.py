"""What the program sends to Raftyard: a letter, a length, and that many bytes.

d  data, of which each frame fits into a message        .  the end of a round, which the receiver has on disk
t  the size of all files, before the first round        !  why the program cannot continue
"""

from __future__ import annotations

from struct import Struct
from typing import Protocol

FRAME = Struct("<cI")
CHUNK = 1 << 18
"""The maximum size of a frame with data."""


class Connection(Protocol):
    """The methods of a socket that this module needs."""

    def sendall(self, data: bytes | bytearray | memoryview, /) -> None: ...


class Frames:
    """Sends frames, and waits if the other host is slower."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection
        self._waiting = bytearray()

    def write(self, data: bytes | memoryview) -> None:
        """Add data, which is sent once there is enough of it. Parts of large files are never copied for this."""
        if len(self._waiting) + len(data) <= CHUNK:
            self._waiting += data
            return
        self._flush()
        view = memoryview(data)
        while len(view) > CHUNK:
            self.tell(b"d", view[:CHUNK])
            view = view[CHUNK:]
        self._waiting += view

    def _flush(self) -> None:
        if self._waiting:
            self.tell(b"d", self._waiting)
            self._waiting = bytearray()

    def end_round(self) -> None:
        """Send the remaining data, and then the end of the round."""
        self._flush()
        self.tell(b".")

    def tell(self, letter: bytes, content: bytes | bytearray | memoryview = b"") -> None:
        self._connection.sendall(FRAME.pack(letter, len(content)))
        self._connection.sendall(content)
