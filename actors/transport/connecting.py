"""Creates the transport of a replicated state machine."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any

from ..errors import InvalidRequest
from .interface import ActorLocations, Transport
lazy from .secret_transport import SecretTransport


def connect(
    me: str,
    peers: tuple[str, ...],
    secret: str,
    *,
    places: ActorLocations,
    deliver: Callable[[str, Any], None],
    disconnected: Callable[[str], None],
    listen: str | None = None,
) -> Transport:
    """Listen on `listen` or `me`, and connect to each of `peers`. All addresses are HOST:PORT.

    `places` are the processes of all actors that can receive messages. `deliver` receives the messages for actors in
    this process, and `disconnected` the name of a peer whose connection was closed. Both are called on threads of the
    transport.

    Raises InvalidRequest, and PortInUse.
    """
    with needing_pyzmq():
        return SecretTransport(me, peers, secret, places, deliver, disconnected, listen)


@contextmanager
def needing_pyzmq() -> Iterator[None]:
    """Raise InvalidRequest if a lazy import in this block lacks pyzmq."""
    try:
        yield
    except ModuleNotFoundError as error:
        if error.name != "zmq":
            raise
        raise InvalidRequest(
            "members in several processes need pyzmq, which is not installed",
            hint="install it with pip install 'raftyard[hosts]'",
        ) from None
