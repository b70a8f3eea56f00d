"""The pools of one simulated engine."""

from collections import defaultdict
from collections.abc import Callable, Sequence

import msgspec

from ...programs.fence.guard import Guard, Lease
from ...units import NS_PER_MS
from ..interface import EngineConflict, EngineRefused, ReplicaKey
from ..pools import PoolContents
from .copies import SimulatedProgram
from .database_data import DatabaseData
from .volume_store import SimulatedVolumes
from .volumes import SimulatedVolume

_Volumes = dict[str, SimulatedVolume]
_Stream = tuple[str, dict[str, tuple[list[tuple[ReplicaKey, int]], DatabaseData]]]
"""The base, and the data of each volume."""
_STEPS = 5
"""How many polls of a program find no frame before it delivers."""


class _Pool(msgspec.Struct):
    epoch: int | None = None
    live: _Volumes = {}
    snapshots: dict[str, _Volumes] = {}


class SimulatedPools:
    """The counterpart of `RuntimePools`. `check_responds` raises EngineAway."""

    def __init__(self, volumes: SimulatedVolumes, check_responds: Callable[[], None]) -> None:
        self._volumes = volumes
        self._check_responds = check_responds
        self.now_ns: Callable[[], int] = lambda: 0
        self.guard = Guard()
        """The guard of the fence program, which `scenarios/hosts/fence.py` runs."""
        self.fenced: dict[str, None] = {}
        self.signalled_ns: dict[str, int] = {}
        self.notes: dict[str, bytes] = {}
        self.all: defaultdict[str, _Pool] = defaultdict(_Pool)
        self.refusal = ""
        """Why no pool can be created or grow."""
        self.full_copies = 0
        """How many snapshots have arrived without a base."""

    def list_copies(self, volume: str) -> list[SimulatedVolume]:
        """List what the snapshots contain of a volume."""
        return [data[volume] for pool in self.all.values() for data in pool.snapshots.values() if volume in data]

    def read_notes(self) -> dict[str, bytes]:
        return dict(self.notes)

    def write_note(self, pool: str, note: bytes) -> None:
        self.notes[pool] = note

    def tell_leases(self, leases: Sequence[Lease]) -> None:
        self.guard.follow_server(leases, self.now_ns() // NS_PER_MS)

    def take_fenced(self) -> list[str]:
        fenced = self.fenced
        self.fenced = {}
        return list(fenced)

    def open(self, pool: str) -> PoolContents:
        self._check_responds()
        own = self.all.get(pool, _Pool())
        own.live = {name: self._volumes.named[name] for name in own.live if name in self._volumes.named}
        return PoolContents(epoch=own.epoch, volumes=tuple(sorted(own.live)), snapshots=tuple(sorted(own.snapshots)))

    def reserve(self, pool: str, data_mib: int) -> None:
        if self.refusal:
            raise EngineRefused(self.refusal)

    def activate(self, pool: str, epoch: int, snapshot: str) -> None:
        own = self.all[pool]
        if snapshot:
            if own.epoch is not None or any(name in self._volumes.named for name in own.snapshots[snapshot]):
                raise EngineRefused(f"this host has other data of {pool}")
            own.live = _copy_volumes(own.snapshots[snapshot])
            self._volumes.named |= own.live
        own.epoch = epoch

    def prepare_conversion(self, pool: str, entering: tuple[str, ...], leaving: tuple[str, ...]) -> None:
        self.reserve(pool, 0)

    def move_in(self, pool: str, volume: str, *, may_be_new: bool) -> None:
        self._check_unused(volume)
        if volume not in self._volumes.named and not may_be_new:
            raise EngineRefused(f"the volume {volume} does not exist")
        self.all[pool].live[volume] = self._volumes.named.setdefault(volume, SimulatedVolume())

    def move_out(self, pool: str, volume: str) -> None:
        self._check_unused(volume)
        del self.all[pool].live[volume]

    def _check_unused(self, *volumes: str) -> None:
        for volume in volumes:
            if not self._volumes.free_volume(volume):
                raise EngineConflict(f"a container still uses {volume}")

    def deactivate(self, pool: str, suffix: str, copied: str) -> None:
        own = self.all[pool]
        self._check_unused(*own.live)
        kept = {name + suffix: self._volumes.named.pop(name) for name in own.live}
        if _copy_volumes(own.live) != own.snapshots.get(copied):
            self._volumes.named |= kept
        own.epoch = None
        own.live = {}

    def keep_snapshot(self, pool: str, snapshot: str, suffix: str) -> None:
        for name, data in self.all[pool].snapshots[snapshot].items():
            self._volumes.named.setdefault(name + suffix, data)

    def is_current(self, pool: str, snapshot: str) -> bool:
        return self.all[pool].snapshots.get(snapshot) == _copy_volumes(self.all[pool].live)

    def take_snapshot(self, pool: str, name: str) -> None:
        self.all[pool].snapshots[name] = _copy_volumes(self.all[pool].live)

    def delete_snapshots(self, pool: str, names: tuple[str, ...]) -> None:
        for name in names:
            del self.all[pool].snapshots[name]

    def send(self, pool: str, snapshot: str, base: str) -> _Program:
        snapshots = self.all[pool].snapshots
        if snapshot not in snapshots or (base and base not in snapshots):
            raise EngineRefused("a snapshot is missing")
        volumes = {name: (list(data.written_ns.items()), data.database) for name, data in snapshots[snapshot].items()}
        return _Program([(b"d", msgspec.msgpack.encode((base, volumes)))], lambda _: None)

    def receive(self, pool: str, snapshot: str) -> _Program:
        def store(data: bytes) -> None:
            base, volumes = msgspec.msgpack.decode(data, type=_Stream)
            if base and base not in self.all[pool].snapshots:
                raise EngineRefused("the base is missing")
            self.full_copies += not base
            self.all[pool].snapshots[snapshot] = {
                name: SimulatedVolume(written_ns=dict(written), database=database)
                for name, (written, database) in volumes.items()
            }

        return _Program([], store)

    def release(self, pool: str) -> None:
        self.all.pop(pool, None)
        self.notes.pop(pool, None)


def _copy_volumes(volumes: _Volumes) -> _Volumes:
    return {name: volume.copy() for name, volume in volumes.items()}


class _Program(SimulatedProgram):
    """A `CopyProgram` that delivers these frames. Before the last one, `finish` gets what was written."""

    def __init__(self, frames: list[tuple[bytes, bytes]], finish: Callable[[bytes], None]) -> None:
        self._frames = [*[None] * _STEPS, *frames]
        self._finish = finish
        self._written = b""

    def write(self, data: bytes) -> None:
        self._written += data

    def frame(self, wait_s: float) -> tuple[bytes, bytes] | None:
        if self._frames:
            return self._frames.pop(0)
        self._finish(self._written)
        return b".", b""
