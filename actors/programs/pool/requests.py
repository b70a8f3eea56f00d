"""Answers a request: a line of JSON with the name of a method, a pool and arguments. The answer consists of the frames
of `mirror/frames.py`, of which `.` contains the result as JSON."""

import json
import select
import socket
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, BinaryIO

from ..mirror.frames import FRAME, Frames
from .conversions import measure_mib
from .docker_volumes import ORDINARY_DATA, store_options
from .host import HostPools
from .space import check_room
from .system import Refused, list_names, sync_file_system
from .trees import VOLUMES


def answer_request(pools: HostPools, connection: socket.socket) -> None:
    with suppress(ConnectionError), connection, connection.makefile("rb") as reader:
        if line := reader.readline():
            method, pool, *arguments = json.loads(line)
            try:
                result = getattr(Request(pools, pool, connection, reader), method)(*arguments)
            except (OSError, Refused) as error:
                Frames(connection).tell(b"!", str(error).encode(errors="replace"))
            else:
                Frames(connection).tell(b".", b"" if result is None else json.dumps(result).encode())


class Request:
    """The operations that the server can request for the pool `name`."""

    def __init__(self, pools: HostPools, name: str, connection: socket.socket, reader: BinaryIO) -> None:
        self._pools = pools
        self._name = name
        self._connection = connection
        self._reader = reader

    def describe(self) -> dict[str, Any]:
        pool = self._pools.find(self._name)
        return pool.describe() if pool else {}

    def list_pools(self) -> list[str]:
        return self._pools.names()

    def reserve(self, data_mib: int) -> None:
        self._pools.provide(self._name, data_mib).space.reserve(data_mib)

    def release(self) -> None:
        self._pools.release(self._name)

    def activate(self, epoch: int, snapshot: str) -> None:
        pool = self._pools.get(self._name) if snapshot else self._pools.provide(self._name)
        with pool.changing:
            pool.activate(epoch, snapshot)

    def deactivate(self, suffix: str, copied: str) -> None:
        if pool := self._pools.find(self._name):
            with pool.copying, pool.changing:
                pool.trees.deactivate(suffix, copied)

    def keep_snapshot(self, snapshot: str, suffix: str) -> None:
        pool = self._pools.get(self._name)
        with pool.changing:
            pool.trees.keep_snapshot(snapshot, suffix)

    def list_snapshot(self, snapshot: str) -> list[str]:
        return list_names(self._pools.get(self._name).snapshots.find(snapshot) / VOLUMES)

    def is_current(self, snapshot: str) -> bool:
        pool = self._pools.get(self._name)
        return pool.snapshots.is_current(pool.trees.live, snapshot)

    def take_snapshot(self, snapshot: str) -> None:
        self._pools.get(self._name).take_snapshot(snapshot)

    def delete_snapshots(self, snapshots: list[str]) -> None:
        if pool := self._pools.find(self._name):
            pool.snapshots.delete(snapshots)
            sync_file_system(pool.trees.live.parent)

    def send(self, snapshot: str, base: str) -> None:
        self._pools.get(self._name).send_snapshot(snapshot, base, partial(Frames(self._connection).tell, b"d"))

    def receive(self, snapshot: str) -> None:
        self._pools.get(self._name).snapshots.receive(snapshot, self._read_chunks())

    def measure(self, path: str) -> int:
        return measure_mib(Path(path))

    def check_ordinary_room(self, needed_mib: int) -> None:
        check_room(self._pools.ordinary, needed_mib)

    def has_ordinary_data(self, volume: str) -> bool:
        return bool(list_names(self._pools.ordinary / volume / ORDINARY_DATA))

    def store_options(self, volume: str, device: str) -> None:
        store_options(self._pools.ordinary / volume, device)

    def sync_ordinary(self) -> None:
        sync_file_system(self._pools.ordinary)

    def move_in(self, volume: str, source: str, labels: dict[str, str]) -> None:
        pool = self._pools.get(self._name)
        with pool.copying:
            pool.conversions.copy_in(source, labels, self._is_wanted)
            try:
                self._confirm()
            except OSError, Refused:
                pool.conversions.discard_copy()
                raise
            with pool.changing:
                pool.conversions.switch_in(volume)

    def move_out(self, volume: str) -> None:
        pool = self._pools.get(self._name)
        with pool.copying:
            pool.conversions.copy_out(volume, self._is_wanted)
            self._confirm()
            with pool.changing:
                pool.conversions.switch_out(volume)
            pool.trees.empty_trash()

    def remove_volume(self, volume: str) -> None:
        pool = self._pools.get(self._name)
        with pool.copying:
            with pool.changing:
                if entry := pool.trees.list_entries().get(volume):
                    pool.trees.discard_entry(entry)
            pool.trees.empty_trash()

    def _confirm(self) -> None:
        """Report that the data has been copied, and wait until the server has checked that nothing uses the volume."""
        Frames(self._connection).tell(b".")
        self._read(FRAME.size)

    def _is_wanted(self) -> bool:
        """Check that the server has not closed the connection."""
        return not select.select([self._connection], [], [], 0)[0]

    def _read_chunks(self) -> Iterator[bytes]:
        while size := FRAME.unpack(self._read(FRAME.size))[1]:
            yield self._read(size)

    def _read(self, size: int) -> bytes:
        data = self._reader.read(size)
        if len(data) < size:
            raise Refused("the request was cancelled")
        return data
