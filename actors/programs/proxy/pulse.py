"""A port on loopback that answers every request with 200. HAProxy forwards health checks here, so they fail if the
proxy has ended or hangs, even while the server is stopped."""

import socket
from contextlib import suppress

from .connections import Shared
from .listeners import Acceptor, PortProblem, open_sockets
from .loop import IN, Loop

_ANSWER = b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"
_REQUEST_S = 2.0


def open_pulse(shared: Shared) -> int:
    """Open the port, and return its number, or 0 if none is free."""
    try:
        (listener,) = open_sockets(["127.0.0.1"], 0, "tcp")
    except PortProblem:
        return 0
    Acceptor(shared, lambda client: _Request(shared.loop, client).wait(), listener)
    return int(listener.getsockname()[1])


class _Request:
    def __init__(self, loop: Loop, client: socket.socket) -> None:
        self._loop = loop
        self._client = client

    def wait(self) -> None:
        self._loop.add(self._client.fileno(), IN, self)
        self._loop.after(_REQUEST_S, lambda: self._loop.close(self._client))

    def ready(self, events: int) -> None:
        """Read the request, and answer it. Closing the socket with unread data would reset the connection."""
        with suppress(OSError):
            self._client.recv(1 << 16)
            self._client.send(_ANSWER)
        self._loop.close(self._client)
