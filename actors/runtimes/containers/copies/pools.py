"""The pools of a Docker engine on this machine."""

from pathlib import Path
from typing import Protocol

from ...interface import CopyProgram
from ...pools import PoolContents
from ..client.api import EngineApi
from .conversions import Conversions
from .pointers import Pointers, name_taken
from .program import PoolProgram
from .volumes import PoolVolumes


class Notes(Protocol):
    def list_names(self) -> list[str]: ...
    def delete_note(self, pool: str) -> None: ...


class ContainerPools:
    """Implements `RuntimePools` for Docker. `folder` holds the socket of the pool program."""

    def __init__(self, api: EngineApi, home: str, folder: Path, notes: Notes) -> None:
        self._notes = notes
        self._program = PoolProgram(api, home, folder)
        self._pointers = Pointers(api, home, self._program)
        self.volumes = PoolVolumes(self._program, self._pointers, notes.list_names)
        conversions = Conversions(api, home, self._program, self._pointers)
        self.prepare_conversion = conversions.prepare
        self.move_in = conversions.move_in
        self.move_out = conversions.move_out

    def open(self, pool: str) -> PoolContents:
        if not self._may_exist(pool):
            return PoolContents()
        description, _ = self._pointers.update(pool)
        return PoolContents(
            epoch=description.epoch,
            volumes=description.live_volumes,
            snapshots=description.snapshots,
            used_mib=description.used_mib,
            shortage=description.shortage,
        )

    def reserve(self, pool: str, data_mib: int) -> None:
        self._program.ask("reserve", pool, data_mib)

    def activate(self, pool: str, epoch: int, snapshot: str) -> None:
        names = self._program.ask("list_snapshot", pool, snapshot) if snapshot else ()
        for name in names:
            volume = self._pointers.find_volume(name)
            if volume and self._pointers.pool_of(volume) != pool:
                raise name_taken(name)
        self._program.ask("activate", pool, epoch, snapshot)
        self._pointers.update(pool)

    def deactivate(self, pool: str, suffix: str, copied: str) -> None:
        contents = self.open(pool)
        if contents.epoch is None:
            return
        for name in contents.volumes:
            self._pointers.check_unused(name, even_stopped=False)
        self._program.ask("deactivate", pool, suffix, copied)
        self._pointers.update(pool)

    def keep_snapshot(self, pool: str, snapshot: str, suffix: str) -> None:
        self._program.ask("keep_snapshot", pool, snapshot, suffix)
        self._pointers.update(pool)

    def is_current(self, pool: str, snapshot: str) -> bool:
        return bool(self._program.ask("is_current", pool, snapshot))

    def take_snapshot(self, pool: str, name: str) -> None:
        self._program.ask("take_snapshot", pool, name)

    def delete_snapshots(self, pool: str, names: tuple[str, ...]) -> None:
        if names:
            self._program.ask("delete_snapshots", pool, names)

    def send(self, pool: str, snapshot: str, base: str) -> CopyProgram:
        return self._program.begin("send", pool, snapshot, base)

    def receive(self, pool: str, snapshot: str) -> CopyProgram:
        return self._program.begin("receive", pool, snapshot)

    def release(self, pool: str) -> None:
        with self._pointers.lock(pool):
            if self._may_exist(pool):
                self._program.ask("release", pool)
                self._pointers.update(pool)
                remaining = self._program.ask("list_pools", pool)
                if pool in remaining:
                    return
                if not remaining and self._notes.list_names() == [pool]:
                    self._program.end()
            if pool in self._notes.list_names():
                self._notes.delete_note(pool)

    def _may_exist(self, pool: str) -> bool:
        return pool in self._notes.list_names() and not self._program.find_obstacle()
