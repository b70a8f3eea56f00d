"""The client's side of a channel, which carries input to and output from a command or port of a replica.

One request waits for output while others send input. Requests state their position in the input or the output, so a
request whose answer was lost can be repeated without losing or duplicating data.
"""

from base64 import b64decode, b64encode
from collections.abc import Callable
from contextlib import suppress
from threading import Event, Thread
from typing import Any

from raftyard.actors.errors import RaftyardError
from raftyard.api.calling.http_client import Answer
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

WAIT_S = 20.0
"""How long a request waits for output."""
PATIENCE_S = 30.0
"""How long requests are retried while the server is unreachable."""
MOST_SENT = 1 << 19
"""The maximum number of input bytes in one request. The server limits a request to 1 MiB of JSON."""


class Channel:
    """A connection to a command or port of a replica. Several threads can use it, but only one may send input, and only
    one may receive output."""

    def __init__(self, client: Client, task: int, **target: Any) -> None:
        """Start a command, or connect to a port, as described by the request `OpenChannel`. Raises RaftyardError."""
        opened = client.ask("POST", f"tasks/{task}/channels", target)
        self._client = client.keeping_connections()
        self._path = f"tasks/{task}/channels/{opened['id']}"
        self._after = self._sent = 0
        self.has_ended = False
        self._is_closed = Event()
        Thread(target=self._stay, name="raftyard-channel", daemon=True).start()

    def send(self, data: bytes, *, ends: bool = False) -> None:
        """Send input, and wait until all of it was taken. Raises RaftyardError."""
        view = memoryview(data)
        while (view or ends) and not self.has_ended:
            part = bytes(view[:MOST_SENT])
            is_last = ends and len(part) == len(view)
            text = b64encode(part).decode()
            shown = self._turn(input=text, offset=self._sent, ends_input=is_last, wait_s=WAIT_S)
            taken = shown["taken"] - self._sent
            self._sent = shown["taken"]
            view = view[taken:]
            if shown["exit_code"] is not None or (is_last and not view):
                return

    def receive(self) -> Answer:
        """Wait for the next output, or for the end of the command, and return the server's answer with the data
        decoded. Raises RaftyardError."""
        shown = self._turn(after=self._after, wait_s=WAIT_S)
        self._after = shown["after"] or 0
        self.has_ended = shown["exit_code"] is not None
        for part in shown["output"]:
            part["data"] = b64decode(part["data"])
        return shown

    def control(self, **turn: Any) -> None:
        """Change the size of the terminal, or send a signal."""
        with suppress(RaftyardError):
            self._turn(**turn)

    def _stay(self) -> None:
        """Send keep-alive requests until the channel ends. The server closes channels whose client is silent, but this
        client may merely be waiting for the reader of its output."""
        while not (self._is_closed.wait(WAIT_S) or self.has_ended):
            self.control()

    def close(self) -> None:
        """Close the channel, which ends whatever still runs in it. If the request fails, the server closes the channel
        after a minute."""
        self._is_closed.set()
        with suppress(RaftyardError):
            self._client.ask("POST", self._path, {"closes": True})

    def _turn(self, **turn: Any) -> Answer:
        return _insist(lambda: self._client.ask("POST", self._path, turn))


def _insist(ask: Callable[[], Answer]) -> Answer:
    """Repeat a request while no server answers, because it may be restarting behind a proxy."""
    return next(poll(ask, PATIENCE_S))
