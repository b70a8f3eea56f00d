"""The volumes of one simulated engine."""

from collections.abc import Callable
from contextlib import AbstractContextManager
from hashlib import sha256

import msgspec
from msgspec.structs import replace

from ...messages import VolumeSettings
from ...state.specs.directories import is_directory
from ...state.values.volume_backups import Snapshot, is_enclosed
from ..interface import (
    BackupTask,
    DataMount,
    DesiredReplica,
    DirectoryState,
    EngineConflict,
    EngineRefused,
    NamedVolume,
    SlotData,
    VolumeWriter,
)
from ..volume_writers import as_writer, check_no_writer, select_writers
from .copies import SimulatedReader, SimulatedWriter
from .repositories import SimulatedRepositories
from .steps import Step, Steps
from .volumes import SimulatedVolume, VolumeUse, anonymous_volumes, named_volumes


class SimulatedVolumes:
    """The counterpart of `RuntimeVolumes`. All arguments come from the engine: `check_responds` raises EngineAway,
    `replicas` returns all replicas, `running` returns the running ones, and `remove_ended` removes a selection of the
    ended ones."""

    def __init__(
        self,
        lock: AbstractContextManager[object],
        check_responds: Callable[[], None],
        replicas: Callable[[], list[DesiredReplica]],
        running: Callable[[], list[DesiredReplica]],
        now_ns: Callable[[], int],
        find_command: Callable[[str], tuple[str, ...]],
        remove_ended: Callable[[Callable[[DesiredReplica], bool]], None],
    ) -> None:
        self._remove_ended = remove_ended
        self._find_command = find_command
        self._lock = lock
        self._check_responds = check_responds
        self._replicas = replicas
        self._running = running
        self._now_ns = now_ns
        self.outsiders: dict[str, tuple[str, ...]] = {}
        """Running containers that Raftyard has not started, with the volumes and directories to which they write."""
        self.outsider_commands: dict[str, tuple[str, ...]] = {}
        self.anonymous: dict[SlotData, SimulatedVolume] = {}
        self.empty_paths: tuple[str, ...] = ()
        """Where backups find no files in anonymous volumes."""
        self.named: dict[str, SimulatedVolume] = {}
        """The named volumes, and directories by their paths. The engine adds what replicas have written to them."""
        self.unmounted: tuple[str, ...] = ()
        """The directories whose disks are not mounted. All other paths exist."""
        self.repositories = SimulatedRepositories()
        """Several engines can share these repositories."""
        self.local_repositories: SimulatedRepositories | None = None
        """The repositories in directories, if they are separate from the remote ones."""
        self.uses: list[VolumeUse] = []
        self._received: dict[str, str] = {}
        """The marks of copies, by name."""

    def share_remote_repositories(self, repositories: SimulatedRepositories) -> None:
        """Use the same remote repositories as other hosts. Repositories in directories stay on this host."""
        self.repositories = repositories
        self.local_repositories = SimulatedRepositories()
        self.local_repositories.epoch_ns = repositories.epoch_ns

    def provide(self, wanted: DesiredReplica) -> None:
        """Create the missing volumes of a new replica."""
        self.anonymous = {volume: SimulatedVolume() for volume in anonymous_volumes(wanted)} | self.anonymous
        self.named = {name: SimulatedVolume() for name in named_volumes(wanted)} | self.named

    def written_by(self, wanted: DesiredReplica) -> list[SimulatedVolume]:
        """List the volumes to which a replica writes."""
        named = [self.named[name] for name in named_volumes(wanted, written=True)]
        return named + [self.anonymous[volume] for volume in anonymous_volumes(wanted)]

    def begin_writing(self, wanted: DesiredReplica) -> list[VolumeUse]:
        """Record that a replica writes to its volumes from now on."""
        names = [*named_volumes(wanted, written=True), *[volume.name for volume in anonymous_volumes(wanted)]]
        now_ns = self._now_ns()
        uses = [
            VolumeUse(name=name, volume=volume, wanted=wanted, started_ns=now_ns, until_ns=now_ns)
            for name, volume in zip(names, self.written_by(wanted), strict=True)
        ]
        self.uses += uses
        return uses

    def list_named(self) -> Steps[tuple[NamedVolume, ...]]:
        yield from ()
        return tuple([NamedVolume(name=name) for name in sorted(self.named) if not is_directory(name)])

    def measured(self) -> Steps[tuple[NamedVolume, ...]]:
        def list_users(name: str) -> tuple[str, ...]:
            return tuple(sorted({replica.service for replica in self._replicas() if name in named_volumes(replica)}))

        volumes = yield from self.list_named()
        return tuple([NamedVolume(name=volume.name, users=list_users(volume.name)) for volume in volumes])

    def writers(self, mounts: tuple[DataMount, ...]) -> Steps[tuple[VolumeWriter, ...]]:
        yield Step(kind="list")
        return self._find_writers(mounts)

    def _find_writers(self, mounts: tuple[DataMount, ...]) -> tuple[VolumeWriter, ...]:
        with self._lock:
            running = [self._as_writer(replica) for replica in self._running()]
        for name, volumes in self.outsiders.items():
            command = self.outsider_commands.get(name, ())
            running.append(VolumeWriter(name=name, mounts=tuple(map(DataMount, volumes)), command=command))
        return select_writers(mounts, running)

    def _as_writer(self, replica: DesiredReplica) -> VolumeWriter:
        """Like a real engine, report the command of the image unless the spec replaces it."""
        spec = replica.spec
        command = () if spec.entrypoint or spec.command else self._find_command(spec.image)
        return replace(as_writer(replica), command=command)

    def free_volume(self, name: str) -> bool:
        """Remove the ended replicas that mount a volume, and return whether no replica has it now."""
        if not self.is_in_use(name):
            self._remove_ended(lambda replica: name in named_volumes(replica))
        return all(name not in named_volumes(replica) for replica in self._replicas())

    def is_in_use(self, name: str) -> bool:
        return any(name in named_volumes(replica) for replica in self._running())

    def remove(self, name: str) -> Steps[None]:
        yield from ()
        if not self.free_volume(name):
            raise EngineRefused(f"volume {name} is in use")
        self.named.pop(name, None)
        self._received.pop(name, None)

    def back_up(self, task: BackupTask) -> Steps[tuple[Snapshot, ...] | None]:
        yield Step(kind="list")
        if task.kind == "restore":
            check_no_writer(self._find_writers((DataMount(task.volume),)))
            if self.is_in_use(task.volume):
                raise EngineConflict(f"{task.volume} is in use")
            self.named.setdefault(task.volume, SimulatedVolume())  # Mounting it creates it.
        task.control.empty = tuple(
            [path for path in task.anonymous if path.path in self.empty_paths or is_enclosed(path, task.mounts)]
        )
        local = self.local_repositories if task.settings.to.startswith("/") else None
        return (yield from (local or self.repositories).carry_out(task, self, self._now_ns))

    def discard(self, names: tuple[str, ...], mark: str) -> Steps[None]:
        yield from ()
        own = [name for name in names if self._received.get(name) == mark]
        self.anonymous = {volume: data for volume, data in self.anonymous.items() if volume.name not in own}
        for name in own:
            yield from self.remove(name)

    def fingerprint(self, path: str) -> Steps[str]:
        yield Step(kind="list")
        return self._fingerprint(path)

    def _fingerprint(self, path: str) -> str:
        written = self.named[path].written_ns if path in self.named and path not in self.unmounted else {}
        return sha256(repr(written).encode()).hexdigest()[:16] if written else ""

    def directory(self, path: str) -> Steps[DirectoryState | None]:
        yield Step(kind="list")
        # Replicas never empty a directory, so an empty one is as good as none.
        return DirectoryState(identity="1") if self._fingerprint(path) else None

    def find_missing(self, paths: tuple[str, ...]) -> Steps[tuple[str, ...]]:
        yield Step(kind="list")
        return tuple([path for path in paths if path in self.unmounted])

    def of_slot(self, cluster: str, service: str, slot: int) -> Steps[tuple[str, ...]]:
        yield from ()
        wanted = cluster, service, slot
        return tuple([data.name for data in self.anonymous if (data.cluster, data.service, data.slot) == wanted])

    def unused(self) -> Steps[tuple[SlotData, ...]]:
        if self.anonymous:
            yield Step(kind="list")
        used = {volume for replica in self._replicas() for volume in anonymous_volumes(replica)}
        return tuple([volume for volume in self.anonymous if volume not in used])

    def remove_unused(self, names: tuple[str, ...]) -> Steps[None]:
        yield Step(kind="list")
        self._remove_ended(lambda replica: any(volume.name in names for volume in anonymous_volumes(replica)))
        self.anonymous = {volume: data for volume, data in self.anonymous.items() if volume.name not in names}

    def send(self, name: str) -> tuple[VolumeSettings, SimulatedReader]:
        with self._lock:
            self._check_responds()
            slot = next((data for data in self.anonymous if data.name == name), None)
            if slot is not None:
                labels = {"slot": msgspec.json.encode(slot).decode()}
                return VolumeSettings(labels=labels), SimulatedReader(self.anonymous[slot])
            if name not in self.named:
                raise EngineRefused(f"the volume {name} does not exist", is_gone=True)
            return VolumeSettings(), SimulatedReader(self.named[name])

    def receive(self, name: str, settings: VolumeSettings, mark: str) -> SimulatedWriter:
        with self._lock:
            self._check_responds()
            slots = {data.name: data for data in self.anonymous}
            is_taken = bool(self._fingerprint(name)) if is_directory(name) else name in self.named or name in slots
            if is_taken and self._received.get(name) != mark:
                raise EngineRefused(f"it already has a volume {name}")
            self._received[name] = mark
            if "slot" in settings.labels:
                slot = msgspec.json.decode(settings.labels["slot"], type=SlotData)
                return SimulatedWriter(self.anonymous.setdefault(slot, SimulatedVolume()))
            return SimulatedWriter(self.named.setdefault(name, SimulatedVolume()))
