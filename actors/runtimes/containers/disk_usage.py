"""What uses the disks of a container engine on this machine: images, volumes, logs, the build cache."""

import os
import tomllib
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from ...problems.engines import BUILD_CACHE
from ...storage.disk_space import MIB, Disk, disk_of
from ..interface import EngineAway
from .client.api import EngineApi, EngineFailure

CONTAINERD_CONFIG = Path("/etc/containerd/config.toml")
_CONTAINERD_ADDRESS, _CONTAINERD_ROOT = "/run/containerd/containerd.sock", "/var/lib/containerd"
_MOST_LOGS = 500


class _Folders(NamedTuple):
    """The engine's data directories. `images` also contains the files that containers write outside of volumes."""

    root: str
    images: str


class EngineDisks:
    """The disks on which an engine stores its data. Docker's containerd image store can be on another one than the
    rest."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._folders: _Folders | None = None

    def look(self) -> tuple[Disk, ...]:
        """Return the engine's disks. Empty if the engine is on another machine, or its directories are not
        accessible."""
        if self._folders is None and not self._api.is_remote:
            # A full disk may be why it is away, and is reported for Raftyard's own data.
            with suppress(EngineAway), self._api.client() as client:
                info = client.info()
                root = str(info.get("DockerRootDir") or "")
                images = _find_containerd_root(info) if self._api.has_containerd_store else ""
                self._folders = _Folders(root=root, images=images or root)
        return self.look_without_asking()

    def look_without_asking(self) -> tuple[Disk, ...]:
        """Return the disks without calling the engine, so a frozen engine cannot block this. Empty until `look` has
        found the directories."""
        return tuple(filter(None, (disk_of(folder) for folder in dict.fromkeys(self._folders or ()) if folder)))

    def has_volumes(self, path: str) -> bool:
        """Check whether the engine's volumes and logs are on the disk of this path."""
        return self._folders is not None and _share_disk(self._folders.root, path)

    def uses(self, disk: Disk) -> tuple[tuple[str, int], ...]:
        """Return what uses this disk, as (category, MiB) pairs. The engine takes several seconds to answer."""
        has_images = self._folders is not None and _share_disk(self._folders.images, disk.path)
        has_volumes = self.has_volumes(disk.path)
        try:
            with self._api.client() as client:
                found = client.df()
                containers = client.containers(all=True)[:_MOST_LOGS]
                logs = [client.inspect_container(row["Id"]).get("LogPath") or "" for row in containers]
        except EngineFailure:
            return ()  # A container was removed in the meantime.
        volumes = [(volume.get("UsageData") or {}).get("Size") or 0 for volume in found.get("Volumes") or ()]
        written = [row.get("SizeRw") or 0 for row in found.get("Containers") or ()]
        # Layers that an image still has are counted there.
        cache = sum(entry.get("Size") or 0 for entry in found.get("BuildCache") or () if not entry.get("Shared"))
        sizes = (
            ("images", found.get("LayersSize") or 0, has_images),
            ("volumes", sum(max(size, 0) for size in volumes), has_volumes),
            ("containers", sum(written), has_images),
            (BUILD_CACHE, cache, has_images and cache),
            ("logs", sum(map(_size, logs)), has_volumes),
        )
        return tuple([(what, size // MIB) for what, size, is_here in sizes if is_here])


def _find_containerd_root(info: Mapping[str, Any]) -> str:
    """Return the directory of the machine's containerd. Empty if Docker runs its own, below its own directory."""
    try:
        config = tomllib.loads(CONTAINERD_CONFIG.read_text(encoding="utf-8"))
    except OSError, ValueError:
        config = {}
    address = config.get("grpc", {}).get("address") or _CONTAINERD_ADDRESS
    used = (info.get("Containerd") or {}).get("Address") or address  # Docker says it since version 27.
    root = str(config.get("root") or _CONTAINERD_ROOT)
    return root if os.path.realpath(used) == os.path.realpath(address) and os.path.isdir(root) else ""


def _share_disk(path: str, other_path: str) -> bool:
    disk, other = disk_of(path), disk_of(other_path)
    return disk is not None and other is not None and disk.device == other.device


def _size(path: str) -> int:
    try:
        return os.path.getsize(path)
    except OSError:
        return 0
