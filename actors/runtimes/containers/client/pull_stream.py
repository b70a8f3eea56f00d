"""An image pull that can be cancelled. The SDK's own pull waits forever, and an engine only stops when its connection
closes."""

import socket
from collections.abc import Generator, Mapping
from contextlib import suppress
from queue import Empty, SimpleQueue
from threading import Event, Thread
from typing import Any

from .sdk import sdk
from .sdk_internals import read_json_lines, request, socket_of

PAUSE_S = 0.5
_MAX_ANSWER_S = 120.0
"""How long to wait for the engine's first answer. Until then there is no socket to close, so this timeout ends the
thread of an abandoned pull."""


def stream_pull(client: Any, query: Mapping[str, str], login: object) -> Generator[dict[str, Any]]:
    """Yield the engine's messages, and an empty one after each pause. Closing the generator ends the pull, and the
    connection of the client, which nobody else may use. Raises the SDK's errors."""
    messages: SimpleQueue[dict[str, Any] | Exception | None] = SimpleQueue()
    sockets: list[socket.socket] = []
    is_closed = Event()
    headers = {"X-Registry-Auth": sdk("docker.auth").encode_header(login)} if login else {}
    options = {"params": query, "headers": headers, "stream": True, "timeout": _MAX_ANSWER_S}

    def read() -> None:
        try:
            with request(client, "POST", "/images/create", **options) as response:
                sockets.append(socket_of(response))
                sockets[0].settimeout(None)
                if not is_closed.is_set():
                    for message in read_json_lines(client, response):
                        messages.put(message)
        except Exception as error:
            messages.put(error)
        messages.put(None)

    Thread(target=read, name="raftyard-pull", daemon=True).start()
    try:
        while True:
            try:
                message = messages.get(timeout=PAUSE_S)
            except Empty:
                message = {}
            if message is None:
                return
            if isinstance(message, Exception):
                raise message
            yield message
    finally:
        is_closed.set()
        for connection in sockets:
            with suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)
