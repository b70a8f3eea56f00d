"""Streaming responses: data is written when something happens, and no thread is occupied in the meantime."""

from collections.abc import Iterator
from queue import SimpleQueue
from typing import Protocol


class Line(Protocol):
    """The client's end of a stream. No method blocks, and only one thread at a time may call them."""

    def send(self, data: bytes) -> bool:
        """Write data. Returns False if the client has disconnected."""

    def unsent(self) -> int:
        """The number of bytes that were written but not yet read by the client."""

    def end(self) -> None:
        """End the response."""


class Stream:
    """A streaming WSGI body. Our server passes it a Line to write to; other servers iterate over it, which occupies a
    thread.

    The server calls `attach` once, after the headers. Later it calls `closed` when the client has disconnected, or
    `stop` when the port closes; the stream should then end soon.
    """

    def attach(self, line: Line) -> None:
        """Start to write."""
        raise NotImplementedError

    def closed(self) -> None:
        """The client has disconnected. Can be called more than once, and before `attach` has returned."""
        raise NotImplementedError

    def stop(self) -> None:
        """Write what is left, and end the response."""
        raise NotImplementedError

    def __iter__(self) -> Iterator[bytes]:
        line = _QueueLine()
        self.attach(line)
        try:
            while (data := line.written.get()) is not None:
                yield data
        finally:
            self.closed()


class _QueueLine:
    def __init__(self) -> None:
        self.written: SimpleQueue[bytes | None] = SimpleQueue()

    def send(self, data: bytes) -> bool:
        self.written.put(data)
        return True

    def unsent(self) -> int:
        return 0

    def end(self) -> None:
        self.written.put(None)
