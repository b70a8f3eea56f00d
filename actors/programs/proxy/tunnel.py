"""A tunnel is a TLS connection between the proxies of two hosts. It carries one client at a time, and then the next,
because a handshake costs as much as dozens of requests.

Each TLS record is a frame, whose last byte says what it is. OpenSSL reads one record at a time, so no data waits where
the loop would not see it. For each client, both sides send data and then one end frame, which is like closing that
direction of a TCP connection. Once both have, the tunnel is free.
"""

import errno
import socket
from collections.abc import Callable
from contextlib import suppress
from typing import Any
lazy import ssl

from .tls import would_block

RECORD = 1 << 14
FRAME = RECORD - 1
"""The maximum number of data bytes in a frame."""
_DATA, _MORE, _END = b"d", b"m", b"e"
"""The types of records in a tunnel. `_MORE` is data that is followed by more data."""
_IS_MORE = _MORE[0]
_SCRATCH = bytearray(RECORD)


class Tunnel:
    """A tunnel, which behaves like a non-blocking socket. When its client closes it, it is passed to `release`."""

    def __init__(self, tls: ssl.SSLSocket, release: Callable[[Tunnel], None]) -> None:
        self.tls = tls
        self.fileno = tls.fileno
        self.is_broken = False
        """Whether it can no longer carry another client, because it has failed or a frame is partly written."""
        self.has_sent_end = self.has_heard_end = False
        # The methods of an SSLSocket only delegate to this object, but that costs as much as encrypting a request.
        self._records: Any = getattr(tls, "_sslobj", tls)
        self._release = release
        self._peeked = b""

    def recv_into(self, buffer: bytearray | memoryview, most: int = 0) -> int:
        """Receive like `socket.recv_into`. The buffer must have room for a whole record, and for one byte more than
        `most`."""
        if self._peeked or self.has_heard_end:
            data = self.take_peeked()
            buffer[: len(data)] = data
            return len(data)
        try:
            size: int = self._records.read(RECORD, buffer) - 1
        except OSError as error:
            if would_block(error):
                raise BlockingIOError from None
            self.is_broken = True
            raise
        if size == FRAME and buffer[size] == _IS_MORE and most >= 2 * FRAME:
            with suppress(OSError):  # If the connection has failed, the loop reports that again.
                size += self.recv_into(memoryview(buffer)[size:], most - size)
        elif size < 0:
            self.is_broken = True
            raise ConnectionResetError(errno.ECONNRESET, "the other host has closed the connection")
        elif not size:
            self.has_heard_end = True
        return size

    def recv(self, size: int, flags: int = 0) -> bytes:
        """Return the data of one frame, which is empty at the end. With MSG_PEEK, return only its beginning."""
        data = bytes(memoryview(_SCRATCH)[: self.recv_into(_SCRATCH)])
        if flags & socket.MSG_PEEK:
            self._peeked = data
            return data[:size]
        return data

    def take_peeked(self) -> bytes:
        """Take the data that was peeked at, because the loop will not report it again."""
        data = self._peeked
        self._peeked = b""
        return data

    def send(self, data: bytes | memoryview, kind: bytes = _DATA) -> int:
        """Send like `socket.send`. The next call has to begin with the data that was not accepted."""
        size = len(data)
        if size > FRAME:
            return self._send_frames(data)
        try:
            self._records.write(b"".join((data, kind)))
        except OSError as error:
            self.is_broken = True
            if would_block(error):
                raise BlockingIOError from None
            raise
        self.is_broken = False
        return size

    def _send_frames(self, data: bytes | memoryview) -> int:
        for sent in range(0, len(data), FRAME):
            try:
                self.send(data[sent : sent + FRAME], _MORE if sent + FRAME < len(data) else _DATA)
            except BlockingIOError:
                return sent
        return len(data)

    def shutdown(self, how: int) -> None:
        """Send the end frame. Unlike `socket.shutdown`, this can raise BlockingIOError, and must then be called
        again."""
        if not self.has_sent_end:
            self.send(b"", _END)
            self.has_sent_end = True

    def close(self) -> None:
        """Release the tunnel, because its client is done."""
        self._peeked = b""
        self._release(self)


Stream = socket.socket | Tunnel
"""One end of a client's connection."""
