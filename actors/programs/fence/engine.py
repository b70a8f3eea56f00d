"""Stops the containers of services through the socket of Docker."""

import json
import os
import socket
import time
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path
from threading import Thread
from urllib.parse import quote

from . import STOPPED
from .guard import GRACE_S

_MAX_ANSWER_S = 10.0


def stop_services(address: str, home: str, services: Collection[str]) -> None:
    """Stop all containers of these services at once, and wait until they have ended. Each is recorded first, so that
    the server starts it again later."""
    filters = quote(json.dumps({"label": [f"raftyard.home={home}", "raftyard.cluster=0"]}))
    rows = json.loads(_request(address, f"GET /containers/json?filters={filters}") or "[]")
    threads = [
        Thread(target=_stop_container, args=(address, row["Id"]))
        for row in rows
        if row["Labels"].get("raftyard.service") in services
    ]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()


def _stop_container(address: str, id: str) -> None:
    try:
        Path(STOPPED).mkdir(exist_ok=True)
        Path(STOPPED, id).touch()
    except OSError as error:
        _log(f"cannot record container={id[:12]} reason={error}")
    _log(f"stopping a replica: its stack may fail over container={id[:12]}")
    _request(address, f"POST /containers/{id}/stop?t={GRACE_S}")


def _request(address: str, line: str) -> bytes:
    """Return the body of a successful response, or nothing."""
    try:
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(_MAX_ANSWER_S)
            connection.connect(address)
            connection.sendall(f"{line} HTTP/1.0\r\nHost: docker\r\nContent-Length: 0\r\n\r\n".encode())
            head, _, body = b"".join(iter(lambda: connection.recv(65_536), b"")).partition(b"\r\n\r\n")
    except OSError as error:
        _log(f"the engine does not answer reason={error}")
        return b""
    return body if head.split()[1:2] == [b"200"] else b""


def _log(text: str) -> None:
    with suppress(OSError):  # A full disk must not keep the fence open.
        os.write(2, f"{time.strftime('%F %T')} {text}\n".encode())
