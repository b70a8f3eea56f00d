"""Distinguishes a machine whose server does not work from a machine that cannot be reached."""

import socket
from contextlib import suppress
from typing import Literal

Knock = Literal["accepted", "refused", "frozen", "silent"]
TIMEOUT_S = 2.0


def knock_at(ip: str, port: int, timeout_s: float = TIMEOUT_S) -> Knock:
    """Connect to the port on which a server greets other hosts. This blocks.

    The kernel accepts connections for a frozen server until its backlog is full. After that, only the port of the
    proxy's tunnels shows that the machine is there."""
    try:
        connection = socket.create_connection((ip, port), timeout_s)
    except ConnectionRefusedError:
        return "refused"
    except OSError:
        return "frozen" if _is_answered(ip, port - 1, timeout_s / 2) else "silent"
    with connection, suppress(ConnectionError):
        try:
            connection.recv(1)
        except TimeoutError:
            return "frozen"
    return "accepted"


def _is_answered(ip: str, port: int, timeout_s: float) -> bool:
    try:
        socket.create_connection((ip, port), timeout_s).close()
    except OSError as error:
        return isinstance(error, ConnectionRefusedError)
    return True
