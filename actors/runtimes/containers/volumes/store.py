"""The volumes of a container engine: lists, removes, copies and backs them up."""

from collections.abc import Callable
from pathlib import Path

import msgspec

from ....messages import VolumeSettings
from ....state.specs.containers import Mount
from ....state.specs.directories import is_directory
from ....state.specs.service import ServiceSpec
from ....state.values.volume_backups import Snapshot
from ...host_directories import check_directory, directory_state
from ...interface import BackupTask, DataMount, DirectoryState, EngineRefused, NamedVolume, SlotData, VolumeWriter
from ...mirror_program import MirrorProgram
from ...restic.repository import NoRepository
from ...volume_writers import check_no_writer
from ..client.api import EngineApi, refusing
from ..copies.access import PoolAccess
from ..ended_users import remove_ended_users
from ..later_tasks import LaterTasks
from .anonymous import SlotVolumes
from .backups import VolumeBackups
from .copies import VolumePrograms, check_is_own_data
from .directories import HostDirectories
from .host_paths import HostPaths
from .named import named_volumes
from .writers import container_writers


class ContainerVolumes:
    """Implements `RuntimeVolumes`. `permitted` applies the access policy of this host to a spec, and raises
    EngineRefused."""

    def __init__(
        self,
        api: EngineApi,
        home: str,
        folder: Path,
        permitted: Callable[[ServiceSpec], ServiceSpec],
        pools: PoolAccess,
        later: LaterTasks,
    ) -> None:
        self._later = later
        self._api = api
        self._home = home
        self._pools = pools
        self._permitted = permitted
        self._programs = VolumePrograms(api, home, folder / "copies")
        self._directories = HostDirectories(api, home, folder / "journals")
        self._paths = HostPaths(api, home)
        self.slots = SlotVolumes(api, home)
        self.backups = VolumeBackups(api, home, folder, self._make_room)

    def list_named(self) -> tuple[NamedVolume, ...]:
        return named_volumes(self._api, self._pools, measures=False)

    def measured(self) -> tuple[NamedVolume, ...]:
        return named_volumes(self._api, self._pools, measures=True, anonymous=self.slots.list_own())

    def writers(self, mounts: tuple[DataMount, ...]) -> tuple[VolumeWriter, ...]:
        with refusing(self._api):
            return container_writers(self._api, mounts, self._later)

    def remove(self, name: str) -> None:
        with refusing(self._api) as client:
            self._programs.clear()
            pooled = self._pools.volumes_if_any()
            if not (pooled and pooled.remove(name)):
                remove_ended_users(self._api, self._home, name)
                client.remove_volume(name)

    def back_up(self, task: BackupTask) -> tuple[Snapshot, ...] | None:
        if is_directory(task.volume) and task.kind in ("backup", "restore"):
            path = self._directory(task.volume, may_be_missing=task.kind == "restore")
            task = msgspec.structs.replace(task, volume=path)
        elif task.kind in ("backup", "restore") and (pooled := self._pools.volumes_if_any()):
            pooled.provide(task.volume)
        if task.kind == "restore":
            check_no_writer(self.writers((DataMount(task.volume),)))
        to = task.settings.to
        if to.startswith("/"):
            # The same rules apply as for containers that write there.
            spec = ServiceSpec(volumes=(Mount(type="bind", source=to, target="/backups"),))
            to = self._permitted(spec).volumes[0].source
            # Mounting it would create it. A restore may be able to finish without it.
            if not task.is_first and task.kind in ("backup", "check", "list") and self.find_missing((to,)):
                raise NoRepository
        task = msgspec.structs.replace(task, settings=msgspec.structs.replace(task.settings, to=to))
        with refusing(self._api):
            return self.backups.run(task)

    def _make_room(self, name: str, more_mib: int) -> bool:
        pooled = None if is_directory(name) else self._pools.volumes_if_any()
        return pooled is not None and pooled.make_room(name, more_mib)

    def send(self, name: str) -> tuple[VolumeSettings, MirrorProgram]:
        with refusing(self._api):
            if is_directory(name):
                return VolumeSettings(), self._programs.send_directory(self._directory(name, may_be_missing=False))
            if pooled := self._pools.volumes_if_any():
                pooled.provide(name)
            return self._programs.send(name)

    def receive(self, name: str, settings: VolumeSettings, mark: str) -> MirrorProgram:
        if is_directory(name):
            path = self._directory(name, may_be_missing=True)
            check_no_writer(self.writers((DataMount(path),)))
            with refusing(self._api):
                return self._programs.receive_directory(path, self._directories.journals.open(name, mark))
        volume = Mount(type="volume", source=name, target="/data", driver_opts=settings.options)
        self._permitted(ServiceSpec(volumes=(volume,)))
        check_is_own_data(name, settings.options)  # The sender's word is not enough to write to a drive.
        with refusing(self._api):
            return self._programs.receive(name, settings, mark)

    def discard(self, names: tuple[str, ...], mark: str) -> None:
        with refusing(self._api):
            for name in names:
                if not is_directory(name):
                    if self._programs.was_received(name, mark):
                        self.remove(name)
                elif (journal := self._directories.journals.find(name, mark)) and not self.find_missing((name,)):
                    self._programs.clear()
                    self._directories.discard(self._directory(name, may_be_missing=True), journal)

    def fingerprint(self, path: str) -> str:
        return self._directories.fingerprint(path)

    def _directory(self, path: str, *, may_be_missing: bool) -> str:
        """The path without symbolic links, if containers may mount it. Raises EngineRefused."""
        [mount] = self._permitted(ServiceSpec(volumes=(Mount(type="bind", source=path, target="/data"),))).volumes
        check_directory(mount.source, may_be_missing=may_be_missing)
        if not may_be_missing and self.find_missing((mount.source,)):  # Only root may be able to tell.
            raise EngineRefused(f"the directory {mount.source} does not exist", is_gone=True)
        return mount.source

    def find_missing(self, paths: tuple[str, ...]) -> tuple[str, ...]:
        if self._api.is_remote:
            return ()  # Its containers cannot mount paths at all, which their creation reports.
        with refusing(self._api):
            return tuple([path for path in paths if not self._paths.exists(path)])

    def directory(self, path: str) -> DirectoryState | None:
        return directory_state(path)

    def of_slot(self, cluster: str, service: str, slot: int) -> tuple[str, ...]:
        with refusing(self._api):
            return self.slots.of_slot(cluster, service, slot)

    def unused(self) -> tuple[SlotData, ...]:
        return self.slots.unused()

    def remove_unused(self, names: tuple[str, ...]) -> None:
        for name in names:
            remove_ended_users(self._api, self._home, name)
        self.slots.remove(names)
