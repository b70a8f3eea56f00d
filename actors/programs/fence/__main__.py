"""Runs in its directory. The arguments are the socket of Docker, the ID of the installation, and a first message.

A message is JSON: `leases`, the time `at_ms`, and the `program` that the server would start. Fields are only added.
"""

import encodings.idna  # noqa: F401 (connections would import it later, when an upgrade may have removed it)
import fcntl
import json
import os
import socket
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from pathlib import Path
from threading import Lock, Thread

from . import LOCK, SOCKET
from .engine import stop_services
from .guard import Guard, Lease
from .knocking import knock_at

_LOOK_S = 0.5
_MAX_MESSAGE_BYTES = 1 << 20


def _now_ms() -> int:
    return time.monotonic_ns() // 1_000_000


class _Fence:
    def __init__(self, engine: str, home: str, program: str) -> None:
        self._engine = engine
        self._home = home
        self._program = program
        self._guard = Guard()
        self._lock = Lock()
        self._threads: dict[object, Thread] = {}

    def follow_server(self, data: bytes | str) -> bool:
        """Handle a message from the server, and return whether this process is still needed. It only exits in favour of
        another version of this program while all leases are confirmed."""
        message = json.loads(data)
        leases = [Lease(*fields[: len(Lease._fields)]) for fields in message["leases"]]
        with self._lock:
            self._guard.follow_server(leases, message["at_ms"])
        is_replaced = message["program"] != self._program and all(lease.is_confirmed for lease in leases)
        return bool(leases) and not is_replaced

    def look_at_leases(self) -> None:
        with self._lock:
            overdue = self._guard.list_overdue(_now_ms())
            fenced = self._guard.list_fenced(_now_ms())
        for lease in overdue:
            self._begin(lease.key, partial(self._knock, lease))
        if fenced:
            self._begin(tuple(fenced), partial(stop_services, self._engine, self._home, fenced))

    def _begin(self, key: object, work: Callable[[], None]) -> None:
        self._threads = {other: thread for other, thread in self._threads.items() if thread.is_alive()}
        if key not in self._threads:
            self._threads[key] = Thread(target=work, daemon=True)
            self._threads[key].start()

    def _knock(self, lease: Lease) -> None:
        asked_ms = _now_ms()
        if knock_at(lease.ip, lease.port) != "silent":
            with self._lock:
                self._guard.record_answer(lease, asked_ms)


def main(engine: str, home: str, first: str) -> None:
    with open(LOCK, "a", encoding="ascii") as lock, socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as listener:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            return
        with suppress(OSError):  # The disk is full.
            lock.truncate(0)
            os.write(lock.fileno(), str(os.getpid()).encode())
        Path(SOCKET).unlink(missing_ok=True)
        listener.bind(SOCKET)
        listener.settimeout(_LOOK_S)
        fence = _Fence(engine, home, json.loads(first)["program"])
        is_needed = fence.follow_server(first)
        while is_needed and os.path.exists(SOCKET):
            fence.look_at_leases()
            with suppress(TimeoutError):
                is_needed = fence.follow_server(listener.recv(_MAX_MESSAGE_BYTES))


if __name__ == "__main__":
    main(*sys.argv[1:])
