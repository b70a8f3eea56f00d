"""What the rest of the program needs from a transport, and how to create one."""

import re
from typing import Any, Protocol

from ..errors import InvalidRequest

_ADDRESS = re.compile(r"(\[[0-9a-fA-F:.]+\]|[^\s:/@\[\]]+):(\d{1,5})")


class ActorLocations(Protocol):
    """Says in which process each actor is that may be sent something: a dictionary, for example."""

    def get(self, actor: str, /) -> str | None: ...


class Transport(Protocol):
    """The connections of a group to its other processes."""

    counts: dict[str, int]
    """The number of lost or rejected messages, by reason: see docs/state-machine-api.md."""

    def send(self, to: str, message: Any) -> bool:
        """Send a message to an actor in another process. Never blocks and never raises: messages that cannot be sent
        immediately are dropped and counted. Returns False if no other process has an actor with this name."""

    def send_batches(self) -> None:
        """Send what `send` has collected: the messages between a client and a member wait for this call."""

    def problems(self) -> dict[str, str]:
        """Say why each unconnected peer is not connected."""

    def close(self) -> None:
        """Stop sending and receiving."""

    def follow(self, peers: tuple[str, ...]) -> None:
        """Connect to the processes with these addresses, and to no others."""


def split(address: str) -> tuple[str, int]:
    """Split HOST:PORT. Raises InvalidRequest."""
    found = _ADDRESS.fullmatch(address)
    if found is None or not 1 <= int(found[2]) <= 65535:
        raise InvalidRequest(f"{address!r} is not an address of the form HOST:PORT", hint="for example 10.0.0.1:4321")
    return found[1].strip("[]"), int(found[2])
