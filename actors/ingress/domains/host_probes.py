"""Probes the health URLs and proxies of hosts. All functions block."""

import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from functools import partial
from http.client import HTTPConnection, HTTPException

from .readiness import READY_PATH, LostHost

MAX_PROBES = 32
"""How many probes run at the same time."""
MAX_ANSWER_BYTES = 100
_LOST_TIMEOUT_S = 1.0


def ask_health_url(address: str, http_port: int, timeout_s: float) -> tuple[int, str]:
    """Request a host's health URL, and return the status and text. The status is 0 if there is no answer."""
    with suppress(OSError, HTTPException), closing(HTTPConnection(address, http_port, timeout_s)) as connection:
        connection.request("GET", READY_PATH)
        with connection.getresponse() as response:
            return response.status, response.read(MAX_ANSWER_BYTES).decode("latin-1").strip()
    return 0, ""


def ask_lost_hosts(gates: Sequence[tuple[str, int]], http_port: int) -> tuple[LostHost, ...]:
    """Try the proxy at each address, and the health URL if the proxy does not answer."""
    with ThreadPoolExecutor(MAX_PROBES) as threads:
        return tuple(threads.map(partial(_ask_lost_host, http_port), gates))


def _ask_lost_host(http_port: int, gate: tuple[str, int]) -> LostHost:
    with suppress(OSError), socket.create_connection(gate, _LOST_TIMEOUT_S):
        return LostHost(takes_clients=True)
    _, answer = ask_health_url(gate[0], http_port, _LOST_TIMEOUT_S)
    return LostHost(takes_clients=False, answer=answer)
