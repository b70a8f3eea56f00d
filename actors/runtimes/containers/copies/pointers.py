"""Gives the engine a pointer for each volume in a pool. Pointers have no data, so they can always be created again."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from shlex import quote
from threading import RLock
from typing import Any

from ...interface import EngineAway, EngineConflict, EngineRefused
from ..client.api import EngineApi, refusing
from ..client.inspection import inspect_volume
from ..ended_users import remove_ended_users
from ..labels import LABEL
from .labels import POOL, is_pointer
from .program import Description, Entry, PoolProgram

Volume = Mapping[str, Any]


class Pointers:
    """Manages the pointers of pools. Safe to use from several threads."""

    def __init__(self, api: EngineApi, home: str, program: PoolProgram) -> None:
        self._api, self._home, self._program = api, home, program
        self._locks: dict[str, RLock] = {}
        self._changing: set[str] = set()

    def lock(self, pool: str) -> RLock:
        """Return the lock that is held while a pool's pointers are updated, and while the pool is released."""
        return self._locks.setdefault(pool, RLock())

    def update(self, pool: str) -> tuple[Description, dict[str, Exception]]:
        """Create missing pointers, and remove dangling ones. Return the pool, and why volumes cannot be used."""
        with self.lock(pool):
            description = self._program.describe(pool)
            pointers = self._list_pointers(pool)
            for name in pointers:
                if name not in description.volumes:
                    with suppress(EngineRefused):  # Another program's container has it, and cannot start with it.
                        self.remove_volume(name)
            problems: dict[str, Exception] = {name: _being_changed(name) for name in sorted(self._changing)}
            for name, entry in description.volumes.items():
                if name not in problems and pointers.get(name) != entry.path:
                    try:
                        self._create_pointer(pool, name, entry)
                    except EngineRefused as error:
                        problems[name] = error
            return description, problems

    def require(self, pool: str, names: Iterable[str]) -> Description:
        """Update the pointers, and raise if one of these volumes cannot be used."""
        description, problems = self.update(pool)
        for name in names:
            if name in problems:
                raise problems[name]
        return description

    @contextmanager
    def changing(self, pool: str, name: str) -> Iterator[None]:
        """Block `update` and new replicas from using a volume while it is being changed. After a failure, its pointer
        is restored."""
        with self.lock(pool):
            if name in self._changing:
                raise _being_changed(name)
            self._changing.add(name)
        try:
            yield
        finally:
            with self.lock(pool), suppress(EngineAway, EngineRefused):
                self._changing.remove(name)
                self.update(pool)

    def pool_of(self, volume: Volume) -> str:
        """Return the pool of this installation into which a volume points, or an empty string."""
        home, _, pool = (volume.get("Labels") or {}).get(POOL, "").partition("/")
        return str(pool) if home == self._home else ""

    def local_labels(self, entry: Entry) -> dict[str, str]:
        """Return the labels of a volume, which may have come from another host."""
        return {label: self._home if label == f"{LABEL}home" else value for label, value in entry.labels.items()}

    def find_volume(self, name: str) -> Volume | None:
        with refusing(self._api):
            return inspect_volume(self._api, name)

    def remove_volume(self, name: str) -> None:
        if self.find_volume(name):
            remove_ended_users(self._api, self._home, name)
            with refusing(self._api) as client:
                client.remove_volume(name)
            self._program.ask("sync_ordinary", "")  # Otherwise, it could return without its labels.

    def list_users(self, name: str, *, even_stopped: bool) -> dict[str, Mapping[str, str]]:
        """Return the labels of the containers that have a volume, by their names."""
        with refusing(self._api) as client:
            rows = client.containers(all=even_stopped, filters={"volume": name})
        return {(row["Names"] or [row["Id"]])[0].lstrip("/"): row["Labels"] or {} for row in rows}

    def check_unused(self, name: str, *, even_stopped: bool) -> None:
        """Raise EngineConflict if a container has a volume. With `even_stopped`, kept containers are removed first."""
        if even_stopped:
            remove_ended_users(self._api, self._home, name)
        if users := self.list_users(name, even_stopped=even_stopped):
            raise EngineConflict(f"the container {min(users)} still has the volume {name}")

    def _list_pointers(self, pool: str) -> dict[str, str]:
        with refusing(self._api) as client:
            volumes = client.volumes(filters={"label": [f"{POOL}={self._home}/{pool}"]})["Volumes"] or ()
        return {volume["Name"]: (volume["Options"] or {}).get("device", "") for volume in volumes}

    def _create_pointer(self, pool: str, name: str, entry: Entry) -> None:
        if other := self.find_volume(name):
            # Conversions leave a volume without data behind.
            if not is_convertible(other) or self._program.ask("has_ordinary_data", pool, name):
                raise name_taken(name)
            self.remove_volume(name)
        self._program.ask("store_options", pool, name, entry.path)
        options = {"type": "none", "o": "bind", "device": entry.path}
        labels = self.local_labels(entry) | {POOL: f"{self._home}/{pool}"}
        with refusing(self._api) as client:
            created = client.create_volume(name, driver_opts=options, labels=labels)
        if self.pool_of(created) != pool:
            raise name_taken(name)
        self._program.ask("sync_ordinary", pool)


def is_convertible(volume: Volume) -> bool:
    return is_pointer(volume) or (volume["Driver"] == "local" and not volume.get("Options"))


def name_taken(name: str) -> EngineRefused:
    return EngineRefused(
        f"this host has another volume {name}, which is not the copied one: save what you need from it, and then "
        f"run `docker volume rm {quote(name)}` there"
    )


def _being_changed(name: str) -> EngineConflict:
    return EngineConflict(f"the volume {name} is entering or leaving its pool")
