"""The volumes of processes, which are directories: named ones, and the anonymous ones of each slot."""

import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Collection
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

import msgspec

from ...messages import VolumeSettings
from ...programs.mirror.directories import fingerprint
from ...state.specs.directories import is_directory
from ...state.values.volume_backups import Snapshot
from ...storage.disk_space import size_mib
from ...storage.durable_files import make_folder, replace_file
from ..host_directories import CopyJournals, check_directory, directory_state, unreadable
from ..interface import (
    BackupTask,
    DataMount,
    DirectoryState,
    EngineConflict,
    EngineRefused,
    NamedVolume,
    ObservedReplica,
    SlotData,
    VolumeWriter,
)
from ..mirror_program import SOURCE, MirrorProgram, ReceiverOptions, directory_command, started
from ..resource_names import name_of_slot_volume, slot_prefix, sum_by_slot
from ..restic.commands import Command
from ..restic.jobs import BEFORE, prepare
from ..volume_writers import select_writers
from .launch_spec import SLOTS, SlotFolder
from .owners import Owners, local_owners, renumbered
from .volume_backups import VolumeBackups

_SLOT = "slot"
"""The label that carries the `slot.json` of an anonymous volume while it is copied."""
_OWNERS = "owners"
"""The label that carries the sender's `Owners` while a volume is copied."""


class VolumeUser(NamedTuple):
    """A replica with its volumes, its process group, which is 0 if it has none, and the `user` of its spec."""

    replica: ObservedReplica
    volumes: Collection[str]
    group: int
    user: str


StartCommand = Callable[[ObservedReplica, tuple[str, ...]], Command]
"""Starts a command in a replica."""


class VolumeFolders:
    """Implements `RuntimeVolumes` with the directories in `folder`, which belong to the installation `home`. `users`
    returns all replicas."""

    def __init__(self, folder: Path, home: str, users: Callable[[], list[VolumeUser]], start_in: StartCommand) -> None:
        self._folder = folder
        self._home = home
        self._users = users
        self._start_in = start_in
        self._backups = VolumeBackups(folder.with_name("paused"))
        self._journals = CopyJournals(folder.with_name("journals"))
        self._received = folder.with_name("received")
        """The marks of volumes that were copied from other hosts."""

    def list_named(self) -> tuple[NamedVolume, ...]:
        """List the names of all named volumes, in order."""
        return tuple(NamedVolume(name=name) for name in sorted(os.listdir(self._folder)) if name != SLOTS)

    def measured(self) -> tuple[NamedVolume, ...]:
        """List all volumes with their last change, their sizes, and their users."""
        users = self._users()
        named = tuple(
            NamedVolume(
                name=volume.name,
                created_s=(self._folder / volume.name).stat().st_ctime,
                size_mib=size_mib(self._folder / volume.name),
                users=tuple(dict.fromkeys(user.replica.service for user in users if volume.name in user.volumes)),
            )
            for volume in self.list_named()
        )
        unused = {slot.name for slot in self.unused()}
        anonymous = []
        for slot in self._anonymous():
            size = size_mib(self._folder / SLOTS / slot.name)
            services = () if slot.name in unused else (slot.service,)
            anonymous.append((slot, NamedVolume(name=slot.name, size_mib=size, users=services)))
        return *named, *sum_by_slot(anonymous)

    def writers(self, mounts: tuple[DataMount, ...]) -> tuple[VolumeWriter, ...]:
        """See `RuntimeVolumes.writers`. Only replicas are found, not other processes."""
        running = [
            VolumeWriter(
                name=f"{replica.service}.{replica.slot}",
                mounts=tuple(map(DataMount, volumes)),
                key=replica.key,
                service=replica.service,
                stack=replica.stack,
            )
            for replica, volumes, _, _ in self._users()
            if replica.state == "running"
        ]
        return select_writers(mounts, running, lambda source: os.path.realpath(self._folder / source))

    def remove(self, name: str) -> None:
        """Remove a named volume with its data."""
        for user in self._users():
            if name in user.volumes:
                raise EngineRefused(f"{user.replica.service} still uses the volume {name}")
        shutil.rmtree(self._folder / name, ignore_errors=True)
        (self._received / name).unlink(missing_ok=True)

    def back_up(self, task: BackupTask) -> tuple[Snapshot, ...] | None:
        """See `RuntimeVolumes.back_up`."""

        def users() -> list[VolumeUser]:
            return [user for user in self._users() if user.replica.state == "running" and task.volume in user.volumes]

        if is_directory(task.volume) and task.kind in ("backup", "restore"):
            check_directory(task.volume, may_be_missing=task.kind == "restore")
        if task.kind in ("prepare", "backup") and task.settings.before:
            mine = [user.replica for user in users() if user.replica.service == task.service]
            if not mine:
                raise EngineRefused(f"{BEFORE} needs a running replica")
            prepare(self._start_in(mine[0], task.settings.before), task)
        if task.kind == "prepare":
            return None
        if task.kind == "restore" and (using := users()):
            raise EngineConflict(f"{using[0].replica.service} still uses {task.volume}")
        task.control.empty = tuple(
            volume for volume in task.anonymous if self._has_no_files(task.cluster, volume.service)
        )
        return self._backups.run(
            task, self._folder / task.volume, lambda: [user.group for user in users() if user.group]
        )

    def _has_no_files(self, cluster: str, service: str) -> bool:
        """Check whether a service has anonymous volumes here, and nothing is in them."""
        slots = [slot for slot in self._anonymous() if (slot.cluster, slot.service) == (cluster, service)]
        with suppress(OSError):
            return bool(slots) and not any(os.listdir(self._folder / SLOTS / slot.name / "data") for slot in slots)
        return False

    def send(self, name: str) -> tuple[VolumeSettings, MirrorProgram]:
        """See `RuntimeVolumes.send`."""
        owners = local_owners([volume_user.user for volume_user in self._users()])
        labels = {_OWNERS: msgspec.json.encode(owners).decode()}
        if is_directory(name):
            check_directory(name, may_be_missing=False)
            return VolumeSettings(labels=labels), started("send", Path(name))
        slot = self._folder / SLOTS / name
        if slot.exists():
            labels |= {_SLOT: msgspec.json.encode(_read_slot(slot)).decode()}
            return VolumeSettings(labels=labels), started("send", slot / "data")
        if not (self._folder / name).is_dir():
            raise EngineRefused(f"the volume {name} does not exist", is_gone=True)
        return VolumeSettings(labels=labels), started("send", self._folder / name)

    def receive(self, name: str, settings: VolumeSettings, mark: str) -> MirrorProgram:
        """See `RuntimeVolumes.receive`."""
        there, here = msgspec.json.decode(settings.labels.get(_OWNERS, "{}"), type=Owners), local_owners()
        options = ReceiverOptions(
            users=tuple(renumbered(there.users, here.users).items()),
            groups=tuple(renumbered(there.groups, here.groups).items()),
        )
        if is_directory(name):
            options = msgspec.structs.replace(options, journal=str(self._journals.open(name, mark)))
        return started("receive", self._target(name, settings, mark), options)

    def _target(self, name: str, settings: VolumeSettings, mark: str) -> Path:
        """Return the directory for a copy, and create it if necessary."""
        if is_directory(name):
            check_directory(name, may_be_missing=True)
            try:
                make_folder(Path(name))
            except OSError as error:
                raise EngineRefused(f"{name} cannot be created: {error.strerror}") from error
            return Path(name)
        if _SLOT in settings.labels:
            return self._slot_target(msgspec.json.decode(settings.labels[_SLOT], type=SlotFolder), mark)
        if "/" in name or name.startswith("."):
            raise EngineRefused(f"{name!r} is not the name of a volume")
        folder = self._folder / name
        received = self._received / name
        if not folder.exists():
            make_folder(self._received)
            replace_file(received, mark.encode())
            make_folder(folder)
        elif not _has_mark(received, mark):
            raise EngineRefused(f"it already has a volume {name}")
        return folder

    def _slot_target(self, slot: SlotFolder, mark: str) -> Path:
        """Return the directory for the copy of an anonymous volume, whose name differs in each installation."""
        owner = self._home, slot.cluster, str(slot.number), slot.service, str(slot.slot), slot.path
        slot = msgspec.structs.replace(slot, name=name_of_slot_volume(owner))
        folder = self._folder / SLOTS / slot.name
        received = folder / "received"
        if not folder.exists():
            make_folder(folder)
            replace_file(received, mark.encode())
            (folder / "data").mkdir()
            replace_file(folder / "slot.json", msgspec.json.encode(slot))
        elif not _has_mark(received, mark):
            raise EngineRefused(f"it already has a volume {slot.name}")
        return folder / "data"

    def discard(self, names: tuple[str, ...], mark: str) -> None:
        """See `RuntimeVolumes.discard`."""
        for name in names:
            if is_directory(name):
                self._discard_directory(name, mark)
            elif _has_mark(self._folder / SLOTS / name / "received", mark):
                self.remove_unused((name,))
            elif _has_mark(self._received / name, mark):
                self.remove(name)
                if (self._folder / name).exists():
                    replace_file(self._received / name, mark.encode())
                    raise EngineRefused("some of its files cannot be deleted")

    def _discard_directory(self, path: str, mark: str) -> None:
        journal = self._journals.find(path, mark)
        if journal is not None and os.path.exists(path):
            words = directory_command(sys.executable, "discard", path, str(journal))
            ran = subprocess.run(words, cwd=SOURCE, capture_output=True, text=True, check=False)
            if ran.returncode:
                raise EngineRefused(ran.stderr.strip())

    def fingerprint(self, path: str) -> str:
        """See `RuntimeVolumes.fingerprint`."""
        try:
            return fingerprint(path)
        except OSError:
            return unreadable(self._home)

    def directory(self, path: str) -> DirectoryState | None:
        """See `RuntimeVolumes.directory`."""
        return directory_state(path)

    def find_missing(self, paths: tuple[str, ...]) -> tuple[str, ...]:
        """See `RuntimeVolumes.find_missing`."""
        return tuple([path for path in paths if not os.path.exists(path)])

    def of_slot(self, cluster: str, service: str, slot: int) -> tuple[str, ...]:
        """List the names of the anonymous volumes of a slot. Raises EngineRefused rather than omit one."""
        files = self._folder.glob(f"{SLOTS}/{slot_prefix(service, str(slot))}*/slot.json")
        found = [_read_slot(file.parent) for file in files]
        return tuple(data.name for data in found if (data.cluster, data.service, data.slot) == (cluster, service, slot))

    def _anonymous(self) -> list[SlotData]:
        """List the anonymous volumes whose owner is known. The others never count as unused, so their data is kept."""
        found: list[SlotData] = []
        for file in self._folder.glob(f"{SLOTS}/*/slot.json"):
            with suppress(EngineRefused):
                found.append(_read_slot(file.parent))
        return found

    def unused(self) -> tuple[SlotData, ...]:
        """List the anonymous volumes whose (cluster, service, slot) has no replica."""
        used = [(replica.key.cluster, replica.service, replica.slot) for replica, *_ in self._users()]
        return tuple(data for data in self._anonymous() if (data.cluster, data.service, data.slot) not in used)

    def remove_unused(self, names: Collection[str]) -> None:
        """Remove anonymous volumes."""
        for name in names:
            shutil.rmtree(self._folder / SLOTS / name, ignore_errors=True)


def _read_slot(folder: Path) -> SlotFolder:
    """Read the owner of an anonymous volume. Raises EngineRefused."""
    file = folder / "slot.json"
    try:
        return msgspec.json.decode(file.read_bytes(), type=SlotFolder)
    except FileNotFoundError, msgspec.DecodeError:
        raise EngineRefused(f"{file} is damaged; restart the service, which writes it again") from None


def _has_mark(file: Path, mark: str) -> bool:
    """Whether this file says that the copy with this mark has created a volume."""
    return file.exists() and file.read_text(encoding="utf-8") == mark
