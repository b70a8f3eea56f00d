"""Sends requests to `programs/pool/requests.py`, and starts its container when necessary."""

import os
import socket
import time
from contextlib import closing
from pathlib import Path
from threading import Lock
from typing import Any

import msgspec

from ....programs.mirror.frames import FRAME
from ...interface import EngineRefused
from ...mirror_program import MirrorProgram
from ..client.api import EngineApi
from .container import SOCKET, PoolContainer
from .requirements import find_obstacle

MAX_ANSWER_S, MAX_COPY_S = 600.0, 7 * 24 * 3600.0
_MAX_START_S, _MAX_GLANCE_S, _POLL_S = 60.0, 2.0, 0.05


class Entry(msgspec.Struct, frozen=True, kw_only=True):
    """A volume in a pool. `is_new`: it has neither files nor an owner yet."""

    path: str
    labels: dict[str, str]
    is_live: bool
    is_new: bool


class Description(msgspec.Struct, frozen=True, kw_only=True):
    """Like `PoolContents`, but also with the kept volumes."""

    epoch: int | None = None
    volumes: dict[str, Entry] = {}
    snapshots: tuple[str, ...] = ()
    used_mib: int = 0
    size_mib: int = 0
    shortage: str = ""

    @property
    def live_volumes(self) -> tuple[str, ...]:
        return tuple(sorted(name for name, entry in self.volumes.items() if entry.is_live))


class PoolRequest(MirrorProgram):
    """A request in progress. Written data is framed, so that its end can be told apart from a lost connection."""

    def write(self, data: bytes) -> None:
        super().write(FRAME.pack(b"d", len(data)) + data)

    def read_result(self, wait_s: float) -> Any:
        frame = self.frame(wait_s)
        if frame is None:
            raise EngineRefused(f"the pool has not answered for {wait_s:.0f} s; `sudo dmesg` shows faults of its disk")
        return msgspec.json.decode(frame[1] or b"null")


class PoolProgram:
    """A client of the pool program. `folder` is for the socket. Methods raise EngineRefused and EngineAway."""

    def __init__(self, api: EngineApi, home: str, folder: Path) -> None:
        self._api, self._folder = api, folder
        self._container = PoolContainer(api, home, folder)
        self._lock = Lock()
        self._is_current = False
        """Whether the container is known to have the program of this version."""

    def find_obstacle(self) -> str:
        """Return why the program cannot run on this host, or an empty string. If pools already exist, the program is
        always tried."""
        return "" if self._is_current or self._container.find() else find_obstacle(self._api)

    def ask(self, method: str, pool: str, *arguments: object, wait_s: float = MAX_ANSWER_S) -> Any:
        with closing(self.begin(method, pool, *arguments)) as request:
            return request.read_result(wait_s)

    def begin(self, method: str, pool: str, *arguments: object) -> PoolRequest:
        line = method, pool, *arguments
        with self._lock:
            return (self._send(line) if self._is_current else None) or self._start_and_send(line)

    def describe(self, pool: str) -> Description:
        return msgspec.convert(self.ask("describe", pool), Description)

    def glance(self, pool: str) -> Description | None:
        """Describe a pool if that is possible at once, so that a broken one holds up no other stack."""
        request = self._send(("describe", pool))
        if request is None:
            return None
        with closing(request):
            try:
                return msgspec.convert(request.read_result(_MAX_GLANCE_S), Description)
            except EngineRefused, msgspec.ValidationError:  # It may still be the program of any release.
                return None

    def end(self) -> None:
        with self._lock:
            self._is_current = False
            self._container.remove()

    def _start_and_send(self, line: tuple[object, ...]) -> PoolRequest:
        if obstacle := self.find_obstacle():
            raise EngineRefused(obstacle)
        self._folder.mkdir(0o700, exist_ok=True)
        self._folder.chmod(0o700)  # Whoever reaches the socket can read all volumes.
        self._container.provide()
        until_s = time.monotonic() + _MAX_START_S
        while (request := self._send(line)) is None:
            if time.monotonic() > until_s:
                reason = self._container.read_last_output() or "it does not respond"
                self._container.remove()
                raise EngineRefused(f"the container {self._container.name} does not start: {reason}")
            time.sleep(_POLL_S)
        self._is_current = True
        return request

    def _send(self, line: tuple[object, ...]) -> PoolRequest | None:
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(_MAX_GLANCE_S)
        try:
            folder = os.open(self._folder, os.O_RDONLY)  # Its path may be longer than a socket's address.
            try:
                connection.connect(f"/proc/self/fd/{folder}/{SOCKET}")
            finally:
                os.close(folder)
            connection.sendall(msgspec.json.encode(line) + b"\n")
        except OSError:
            connection.close()
            return None
        return PoolRequest(connection, lambda: None)
