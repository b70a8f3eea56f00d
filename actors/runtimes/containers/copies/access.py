"""What a runtime knows of pools without loading them: their notes."""

import os
from collections.abc import Sequence
from functools import cached_property
from pathlib import Path
from threading import Lock
from typing import Any

from ....portable.files import sync_folder
from ....storage.durable_files import make_folder, replace_file
from ...interface import EngineRefused
from ...resource_names import check_name
from ..client.api import EngineApi
lazy from ....programs.fence.guard import Lease
lazy from .fence import FenceProcess
lazy from .pools import ContainerPools
lazy from .requirements import find_obstacle
lazy from .volumes import PoolVolumes

_NOTE = ".note"


class PoolAccess:
    """Implements `RuntimePools`, by passing everything except notes and the fence on to `ContainerPools`."""

    def __init__(self, api: EngineApi, home: str, folder: Path) -> None:
        self._api, self._home, self._folder = api, home, folder
        self._lock = Lock()
        self._pools: ContainerPools | None = None

    def __getattr__(self, name: str) -> Any:
        return getattr(self._load(), name)

    def check_requirements(self, cluster: str) -> None:
        """Raise EngineRefused if a stack of this cluster cannot have a pool here."""
        if obstacle := find_obstacle(self._api, cluster):
            raise EngineRefused(obstacle)

    def volumes_if_any(self) -> PoolVolumes | None:
        return self._load().volumes if self.list_names() else None

    def list_names(self) -> list[str]:
        """List the pools that have a note."""
        files = os.listdir(self._folder) if self._folder.exists() else ()
        return sorted(file.removesuffix(_NOTE) for file in files if file.endswith(_NOTE))

    def read_notes(self) -> dict[str, bytes]:
        try:
            return {pool: (self._folder / (pool + _NOTE)).read_bytes() for pool in self.list_names()}
        except OSError as error:
            raise EngineRefused(f"{error.filename} cannot be read: {error.strerror}") from error

    def write_note(self, pool: str, note: bytes) -> None:
        try:
            make_folder(self._folder, 0o700)
            replace_file(self._folder / (check_name("stack", pool) + _NOTE), note)
        except OSError as error:
            raise EngineRefused(f"{self._folder} cannot be written: {error.strerror}") from error

    def delete_note(self, pool: str) -> None:
        try:
            (self._folder / (pool + _NOTE)).unlink(missing_ok=True)
            sync_folder(self._folder)
        except OSError as error:
            raise EngineRefused(f"{self._folder} cannot be written: {error.strerror}") from error

    def tell_leases(self, leases: Sequence[Lease]) -> None:
        self._fence.tell_leases(leases)

    def take_fenced(self) -> list[str]:
        return self._fence.take_fenced()

    @cached_property
    def _fence(self) -> FenceProcess:
        return FenceProcess(self._api.socket, self._home, self._folder)

    def _load(self) -> ContainerPools:
        with self._lock:
            self._pools = self._pools or ContainerPools(self._api, self._home, self._folder, self)
            return self._pools
