"""The volumes of simulated engines. They record who has written to them, so that copies can be compared."""

import msgspec

from ...state.specs.containers import Mount
from ...state.specs.directories import is_data, normalized
from ..interface import BackupTask, DesiredReplica, ReplicaKey, SlotData
from ..resource_names import volume_name
from ..restic.nested import NestedVolume, choose_heirs
from .database_data import DatabaseData

DECLARED_PATH = "/declared"


class SimulatedVolume(msgspec.Struct, kw_only=True):
    """The data of a volume. Replicas write to it all the time while they run."""

    written_ns: dict[ReplicaKey, int] = {}
    """Until when each replica has written, in the order in which they began."""
    database: DatabaseData = DatabaseData()
    history: str = ""
    """The history of its backups, once it has any."""
    paused_until_ns: int = 0
    """Until when a backup has paused its replicas. Only members of databases notice that."""
    nested: dict[NestedVolume, SimulatedVolume] = {}
    """In a backup, the data of the anonymous volumes below the volume."""

    def contains(self, other: SimulatedVolume) -> bool:
        """Check that this copy has everything that was written to the other one."""
        return all(self.written_ns.get(writer, -1) >= until_ns for writer, until_ns in other.written_ns.items())

    def copy(self) -> SimulatedVolume:
        """Return a copy of the data as it is now."""
        return SimulatedVolume(written_ns=dict(self.written_ns), database=self.database)


AnonymousVolumes = dict[SlotData, SimulatedVolume]


class VolumeUse(msgspec.Struct, kw_only=True, eq=False):
    """A period during which a replica wrote to the named volume, regardless of what later happened to the data."""

    name: str
    volume: SimulatedVolume
    wanted: DesiredReplica
    started_ns: int
    until_ns: int


def named_volumes(wanted: DesiredReplica, *, written: bool = False) -> tuple[str, ...]:
    """List the named volumes and directories of a replica. With `written`, list only the ones to which it writes."""
    named = [mount for mount in wanted.spec.volumes if mount.type == "volume" and mount.source]
    names = [volume_name(wanted, mount) for mount in named if not (written and mount.read_only)]
    return *names, *[normalized(mount.source) for mount in wanted.spec.volumes if is_data(mount)]


def with_declared_volume(wanted: DesiredReplica, path: str) -> DesiredReplica:
    """Give a replica the anonymous volume that its image declares, unless its spec has one for that."""
    if anonymous_volumes(wanted):
        return wanted
    spec = msgspec.structs.replace(wanted.spec, volumes=(*wanted.spec.volumes, Mount(target=path)))
    return msgspec.structs.replace(wanted, spec=spec)


def anonymous_volumes(wanted: DesiredReplica) -> tuple[SlotData, ...]:
    """List the anonymous volumes of a replica, which belong to its slot."""
    paths = [mount.target for mount in wanted.spec.volumes if mount.type == "volume" and not mount.source]
    return tuple(
        [_name_anonymous(wanted.key.cluster, wanted.service, wanted.number, wanted.slot, path) for path in paths]
    )


def _name_anonymous(cluster: str, service: str, number: int, slot: int, path: str) -> SlotData:
    return SlotData(name=f"{service}.{slot}.{number}{path}", cluster=cluster, service=service, number=number, slot=slot)


def copy_nested(task: BackupTask, anonymous: AnonymousVolumes) -> dict[NestedVolume, SimulatedVolume]:
    """Copy the anonymous volumes below the volume of a backup."""
    copies = {}
    for slot, data in anonymous.items():
        path = slot.name[slot.name.find("/") :]
        for mount in task.mounts:
            if mount.encloses(path) and slot == _name_anonymous(
                task.cluster, mount.service, mount.number, mount.slot, path
            ):
                copies[NestedVolume(slot.service, slot.slot, path)] = data.copy()
    return copies


def restore_nested(task: BackupTask, backup: SimulatedVolume, anonymous: AnonymousVolumes) -> None:
    """Replace the anonymous volumes that a backup has."""
    numbers = {mount.service: mount.number for mount in task.mounts}
    for stored, (service, slot, path) in choose_heirs([*backup.nested], task.mounts).items():
        anonymous[_name_anonymous(task.cluster, service, numbers[service], slot, path)] = backup.nested[stored].copy()
