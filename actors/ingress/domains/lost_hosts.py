"""Finds out what is left of the hosts that this one has no connection to. Blocks for a few seconds at most."""

from __future__ import annotations

import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial

from .readiness import READY_PATH, LostHost

_TIMEOUT_S = 1.0
_AT_ONCE = 32


def ask_lost_hosts(gates: Sequence[tuple[str, int]], http_port: int) -> tuple[LostHost, ...]:
    """Try the proxy and the health URL at each address."""
    with ThreadPoolExecutor(_AT_ONCE) as threads:
        return tuple(threads.map(partial(_ask_host, http_port), gates))


def _ask_host(http_port: int, gate: tuple[str, int]) -> LostHost:
    with suppress(OSError), socket.create_connection(gate, _TIMEOUT_S):
        return LostHost(takes_clients=True)
    response = b""
    with suppress(OSError), socket.create_connection((gate[0], http_port), _TIMEOUT_S) as connection:
        connection.sendall(f"GET {READY_PATH} HTTP/1.0\r\n\r\n".encode())
        response = connection.recv(1024)  # HAProxy sends it in one piece.
    return LostHost(takes_clients=False, answer=response.partition(b"\r\n\r\n")[2].decode("latin-1").strip())
