"""The engine's part in moving volumes into and out of a pool. `programs/pool/conversions.py` moves their data."""

from contextlib import closing
from shlex import quote

from ...interface import EngineRefused
from ...resource_names import check_name
from ..client.api import EngineApi, refusing
from ..compose_containers import OFFER
from ..labels import LABEL
from .labels import POOL, is_pointer
from .pointers import Pointers, Volume, is_convertible
from .program import MAX_COPY_S, PoolProgram

_OWN_CONTAINERS = tuple(LABEL + name for name in ("home", "backup-of", "copy", "preparation"))
"""The labels of replicas and helpers, whose containers are removed automatically."""


class Conversions:
    """See `RuntimePools`."""

    def __init__(self, api: EngineApi, home: str, program: PoolProgram, pointers: Pointers) -> None:
        self._api, self._home, self._program, self._pointers = api, home, program, pointers

    def prepare(self, pool: str, entering: tuple[str, ...], leaving: tuple[str, ...]) -> None:
        description = self._pointers.require(pool, entering + leaving)
        entering = tuple([name for name in entering if name not in description.volumes])
        leaving = tuple([name for name in leaving if name in description.volumes])
        for name in (*entering, *leaving):
            self._check_other_users(check_name("volume", name))
        if entering:
            paths = [self._locate_data(volume) for volume in map(self._pointers.find_volume, entering) if volume]
            self._program.ask("reserve", pool, description.used_mib + self._measure_mib(pool, paths))
        if leaving:
            paths = [description.volumes[name].path for name in leaving]
            self._program.ask("check_ordinary_room", pool, self._measure_mib(pool, paths))

    def move_in(self, pool: str, name: str, *, may_be_new: bool) -> None:
        description = self._pointers.require(pool, [check_name("volume", name)])
        if name in description.volumes:
            return
        if description.epoch is None:
            raise EngineRefused(f"the pool of {pool} has no live data")
        with self._pointers.changing(pool, name):
            self._pointers.check_unused(name, even_stopped=True)
            if volume := self._pointers.find_volume(name):
                labels = {label: value for label, value in (volume["Labels"] or {}).items() if label != POOL}
                self._move("move_in", pool, name, self._locate_data(volume), labels)
            elif may_be_new:
                labels = {f"{LABEL}home": self._home, f"{LABEL}cluster": "0", f"{LABEL}stack": pool}
                self._move("move_in", pool, name, "", labels)
            else:
                raise EngineRefused(f"the volume {name} does not exist", is_gone=True)

    def move_out(self, pool: str, name: str) -> None:
        entry = self._pointers.require(pool, [name]).volumes.get(name)
        if entry is None:
            return
        with self._pointers.changing(pool, name):
            self._pointers.check_unused(name, even_stopped=True)
            self._pointers.remove_volume(name)
            with refusing(self._api) as client:
                client.create_volume(name, labels=self._pointers.local_labels(entry))
            self._move("move_out", pool, name)

    def _move(self, method: str, pool: str, name: str, *arguments: object) -> None:
        existed = self._pointers.find_volume(name) is not None
        with closing(self._program.begin(method, pool, name, *arguments)) as request:
            request.read_result(MAX_COPY_S)
            self._pointers.check_unused(name, even_stopped=True)
            if existed != (self._pointers.find_volume(name) is not None):
                raise EngineRefused(f"another program has created or removed the volume {name} while it was copied")
            request.write(b"")
            request.read_result(MAX_COPY_S)

    def _measure_mib(self, pool: str, paths: list[str]) -> int:
        return sum(self._program.ask("measure", pool, path) for path in paths)

    def _locate_data(self, volume: Volume) -> str:
        name = volume["Name"]
        if other := self._pointers.pool_of(volume):
            raise EngineRefused(f"the volume {name} is in the pool of {other}: remove `copies` from that stack first")
        if not is_convertible(volume):
            raise EngineRefused(
                f"the volume {name} was created with a driver or options, so it cannot have copies: use a plain "
                "volume, or remove `copies` from x-raftyard"
            )
        return str(volume["Options"]["device"] if is_pointer(volume) else volume["Mountpoint"])

    def _check_other_users(self, name: str) -> None:
        """Raise EngineRefused if a container that is not ours uses the volume. Docker cannot replace a volume that a
        container refers to, even a stopped one."""
        for container, labels in self._pointers.list_users(name, even_stopped=True).items():
            if self._home not in map(labels.get, _OWN_CONTAINERS):
                remedy = f"remove it with `docker rm --force {quote(container)}`, and deploy again"
                if container.endswith(OFFER):
                    remedy = "run `raftyard up` without `copies` first, and then add that line"
                raise EngineRefused(f"the container {container} has the volume {name}: {remedy}")
