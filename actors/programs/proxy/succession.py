"""Passes HTTP clients from a proxy that was replaced to its successor, between two of their requests.

They may keep their connections for hours, and only the successor learns which replicas start and stop. Each message
is the key of a port as JSON, with the socket of a client.
"""

import json
import socket
from collections.abc import Callable

from .loop import IN, Loop

PortKey = tuple[str, int, tuple[str, ...]]
"""The protocol, the number, and the addresses."""


def pass_client(successor: socket.socket, key: PortKey, client: socket.socket) -> bool:
    """Send a client's socket. Returns False if the successor is busy or gone."""
    try:
        socket.send_fds(successor, [json.dumps(key).encode()], [client.fileno()])
    except OSError:
        return False
    return True


class Predecessor:
    """Receives clients until the previous proxy has ended."""

    def __init__(self, loop: Loop, channel: socket.socket, adopt: Callable[[PortKey, socket.socket], None]) -> None:
        self._loop = loop
        self._channel = channel
        self._adopt = adopt
        loop.add(channel.fileno(), IN, self)

    def ready(self, events: int) -> None:
        message, descriptors, _, _ = socket.recv_fds(self._channel, 4_096, 1)
        if not message:
            self._loop.close_shared(self._channel)
        for descriptor in descriptors:
            protocol, number, hosts = json.loads(message)
            client = socket.socket(fileno=descriptor)
            client.setblocking(False)
            self._adopt((protocol, number, tuple(hosts)), client)
