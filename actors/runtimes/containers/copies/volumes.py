"""What the rest of the runtime has to do differently for volumes in pools."""

from collections.abc import Callable, Iterable
from contextlib import suppress

from ...interface import DesiredReplica, EngineConflict, EngineRefused
from ...resource_names import volume_name
from .pointers import Pointers, Volume
from .program import MAX_COPY_S, Description, PoolProgram


class PoolVolumes:
    """Operations on volumes in pools. A pool that does not answer only affects its own volumes."""

    def __init__(self, program: PoolProgram, pointers: Pointers, list_pools: Callable[[], list[str]]) -> None:
        self._program, self._pointers, self._list_pools = program, pointers, list_pools

    def provide_for_replica(self, wanted: DesiredReplica) -> tuple[str, ...]:
        """Make sure that a replica gets the data in pools, and return which of these volumes are new."""
        names = [volume_name(wanted, mount) for mount in wanted.spec.volumes if mount.type == "volume" and mount.source]
        if not names:
            return ()
        new: list[str] = []
        for pool in self._list_pools():
            is_own = pool == wanted.stack and not self._program.find_obstacle()
            if is_own or not self._glance(pool).volumes.keys().isdisjoint(names):
                new += [name for name, entry in self._require(pool, names).volumes.items() if entry.is_new]
        return tuple(new)

    def provide(self, name: str) -> None:
        """Make sure that a helper gets the data of a volume, if that is in a pool."""
        pool = self._find_pool(name)
        if pool and name not in self._pointers.require(pool, [name]).volumes:
            raise EngineRefused(f"the volume {name} does not exist", is_gone=True)

    def correct_list(self, volumes: Iterable[Volume]) -> list[Volume]:
        """Omit dangling pointers from the engine's list, and add the volumes whose pointers were pruned."""
        listed = {volume["Name"]: volume for volume in volumes}
        for pool in self._list_pools():
            if description := self._program.glance(pool):
                others = {name: volume for name, volume in listed.items() if self._pointers.pool_of(volume) != pool}
                listed = others | {name: listed.get(name, {"Name": name}) for name in description.volumes}
        return list(listed.values())

    def measure_mib(self) -> dict[str, int]:
        sizes = {}
        for pool in self._list_pools():
            with suppress(EngineRefused):
                for name, entry in self._glance(pool).volumes.items():
                    sizes[name] = self._program.ask("measure", pool, entry.path)
        return sizes

    def measure_files_mib(self) -> int:
        """Return the disk space that all pools occupy."""
        return sum(self._glance(pool).size_mib for pool in self._list_pools())

    def make_room(self, name: str, more_mib: int) -> bool:
        """Let the pool of a volume grow. Return False if it has none. Raises EngineRefused if the disk is too full."""
        if pool := self._find_pool(name):
            self._program.ask("reserve", pool, self._program.describe(pool).used_mib + more_mib)
        return bool(pool)

    def remove(self, name: str) -> bool:
        """Remove a volume with its data. Return False if it is not in a pool."""
        pool = self._find_pool(name)
        if pool:
            with self._pointers.changing(pool, name):
                self._pointers.remove_volume(name)
                if name in self._program.describe(pool).volumes:
                    self._program.ask("remove_volume", pool, name, wait_s=MAX_COPY_S)
        return bool(pool)

    def _require(self, pool: str, names: list[str]) -> Description:
        """Like `Pointers.require`, unless the pool has just been released. Asking would start its program again."""
        with self._pointers.lock(pool):
            return self._pointers.require(pool, names) if pool in self._list_pools() else Description()

    def _find_pool(self, name: str) -> str:
        holder = next((pool for pool in self._list_pools() if name in self._glance(pool).volumes), "")
        if holder:
            problem = self._pointers.update(holder)[1].get(name)
            if isinstance(problem, EngineConflict):
                raise problem
        volume = self._pointers.find_volume(name)
        return self._pointers.pool_of(volume) if volume else holder

    def _glance(self, pool: str) -> Description:
        return self._program.glance(pool) or Description()
