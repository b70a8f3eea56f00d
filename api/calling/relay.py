"""Carries many connections over one pair of pipes, such as the input and output of `ssh`. Both ends run the same code.

A frame has the number of its connection, its kind and its data. Each connection may only have a few frames on their
way, so one that nobody reads neither delays the others nor fills the memory.
"""

import itertools
import socket
import struct
from collections.abc import Callable
from contextlib import suppress
from queue import SimpleQueue
from threading import Lock, Semaphore, Thread
from typing import IO

GREETING = b"raftyard-relay-1 "
"""The start of the first line that the server's end sends. The rest of the line is the server's URL and token as
JSON."""
_HEAD = struct.Struct("!IBI")
_OPEN, _DATA, _TAKEN, _CLOSE = range(4)
_MAX_DATA = 1 << 16
_WINDOW = 64


class _Connection:
    def __init__(self, end: socket.socket) -> None:
        self.end = end
        self.received: SimpleQueue[bytes] = SimpleQueue()
        """An empty item is the last."""
        self.window = Semaphore(_WINDOW)

    def close(self) -> None:
        self.received.put(b"")
        self.window.release(_WINDOW)


class Relay:
    """One end of the relay. Can be used by any thread."""

    def __init__(self, reader: IO[bytes], writer: IO[bytes]) -> None:
        self._reader = reader
        self._writer = writer
        self._writing = Lock()
        self._numbers = itertools.count()
        self._connections: dict[int, _Connection] = {}
        self.has_ended = False

    def open_connection(self) -> socket.socket:
        """Open a connection through the relay, and return its local socket. The other end decides what it connects
        to."""
        ours, theirs = socket.socketpair()
        number = next(self._numbers)
        self._add_connection(number, ours, is_announced=True)
        return theirs

    def run(self, connect: Callable[[], socket.socket] | None = None) -> None:
        """Deliver frames until the other end has gone. `connect` serves the connections that it opens."""
        with suppress(OSError, struct.error):
            while True:
                number, kind, size = _HEAD.unpack(self._reader.read(_HEAD.size))
                data = self._reader.read(min(size, _MAX_DATA))
                connection = self._connections.get(number)
                if kind == _OPEN and connect is not None:
                    self._accept(number, connect)
                elif connection is not None and kind == _DATA:
                    connection.received.put(data)
                elif connection is not None and kind == _TAKEN:
                    connection.window.release()
                elif connection is not None:
                    connection.close()
        self.has_ended = True
        for connection in [*self._connections.values()]:
            connection.close()

    def _accept(self, number: int, connect: Callable[[], socket.socket]) -> None:
        try:
            end = connect()
        except OSError:
            self._send(number, _CLOSE)
        else:
            self._add_connection(number, end)

    def _add_connection(self, number: int, end: socket.socket, *, is_announced: bool = False) -> None:
        connection = self._connections[number] = _Connection(end)
        if is_announced:
            self._send(number, _OPEN)
        if self.has_ended:
            connection.close()
        for work in (self._forward, self._deliver):
            Thread(target=work, args=(number, connection), name="raftyard-relay", daemon=True).start()

    def _forward(self, number: int, connection: _Connection) -> None:
        with suppress(OSError):
            while connection.window.acquire() and (data := connection.end.recv(_MAX_DATA)):
                self._send(number, _DATA, data)
        self._send(number, _CLOSE)
        connection.close()

    def _deliver(self, number: int, connection: _Connection) -> None:
        while data := connection.received.get():
            with suppress(OSError):  # An early answer may still have to be forwarded.
                connection.end.sendall(data)
            self._send(number, _TAKEN)
        del self._connections[number]
        with suppress(OSError), connection.end:
            connection.end.shutdown(socket.SHUT_RDWR)

    def _send(self, number: int, kind: int, data: bytes = b"") -> None:
        """Send a frame. If that fails, the other end has gone, which `run` notices."""
        with self._writing, suppress(OSError, ValueError):
            self._writer.write(_HEAD.pack(number, kind, len(data)) + data)
            self._writer.flush()
