"""The disks and volumes of an engine: disks that are nearly full, the volumes that exist, and the volumes whose slot is
gone."""

from collections.abc import Callable, Iterable, Mapping

from msgspec.structs import replace

from ...messages import NodeAnswer
from ...runtimes.interface import (
    DataMount,
    FullDisk,
    NamedVolume,
    ObservedReplica,
    Runtime,
    RuntimeVolumes,
    SlotData,
    VolumeWriter,
)
from ...runtimes.resource_names import names_in_cluster
from ...state.specs.directories import is_directory
from ...state.specs.volumes import is_anonymous, slot_with
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..runtime_calls import RuntimeCalls
from .unused import UnusedVolumes

DISKS_S = 3.0
"""The interval at which free space is checked."""
USES_S = 60.0
"""The interval between measurements of what uses the space on a nearly full disk."""
VOLUMES_S = 10.0
"""The interval at which the names of volumes are read."""
MAX_UNUSED_NAMED = 5
"""How many unused volumes the report of a full disk names."""
MOST_VOLUMES = 1_000
"""The maximum number of names that are reported."""


class EngineStorage:
    """The part of an Engine that watches disks and volumes. `changed` is called when the list of volumes has
    changed."""

    def __init__(self, calls: RuntimeCalls, now_ns: Callable[[], int], changed: Callable[[], None]) -> None:
        self._calls = calls
        self._now_ns = now_ns
        self._changed = changed
        self.full_disks: tuple[FullDisk, ...] = ()
        self._disks_ns = self._uses_ns = 0
        self._uses: dict[str, tuple[tuple[str, int], ...]] = {}
        """What uses each nearly full disk, by its path."""
        self._largest_unused: tuple[tuple[str, int], ...] = ()
        self._names: tuple[str, ...] | None = None
        """The names of all named volumes. None if they are not known yet."""
        self._names_ns = 0
        self._listed_with: tuple[ObservedReplica, ...] = ()
        """The list of replicas when the names were last read."""
        self._unused = UnusedVolumes()

    def check_disks(self) -> None:
        """Find disks that are nearly full, if it is time."""
        if self._now_ns() < self._disks_ns:
            return
        self._disks_ns = self._now_ns() + ns_from_s(DISKS_S)

        def done(result: CallResult[tuple[FullDisk, ...]]) -> None:
            disks = () if result.problem else result.value
            self.full_disks = tuple(
                replace(
                    disk,
                    uses=self._uses.get(disk.path, ()),
                    unused_volumes=() if disk.lacks_volumes else self._largest_unused,
                )
                for disk in disks
            )
            if disks and self._now_ns() >= self._uses_ns:
                self._uses_ns = self._now_ns() + ns_from_s(USES_S)
                self._calls.run(Runtime.disks, True, lane="read", then=measured)
                self._calls.run(RuntimeVolumes.measured, lane="read", then=note_unused)

        def note_unused(result: CallResult[tuple[NamedVolume, ...]]) -> None:
            unused = [volume for volume in result.value or () if ":anonymous" in volume.name and not volume.users]
            sizes = [(volume.name, volume.size_mib or 0) for volume in unused]
            self._largest_unused = tuple(sorted(sizes, key=lambda size: -size[1])[:MAX_UNUSED_NAMED])

        def measured(result: CallResult[tuple[FullDisk, ...]]) -> None:
            self._uses = {} if result.problem else {disk.path: disk.uses for disk in result.value}

        self._calls.run(Runtime.disks, False, lane="read", then=done)

    def list_volumes(self, replicas: tuple[ObservedReplica, ...]) -> None:
        """Read the names of the volumes, if that is due and the engine's list has changed since the last time. Other
        programs may create and remove volumes, too. `replicas` is the latest list, see `Runtime.list_replicas`."""
        if self._now_ns() >= self._names_ns and not (replicas and replicas is self._listed_with):
            self._listed_with = replicas
            self._read_names(lambda _: None)

    def expect_volumes(self) -> None:
        """Read the names of volumes with the next list, because a replica may have created some."""
        self._names_ns = 0
        self._listed_with = ()

    def _read_names(self, then: Callable[[bool], None]) -> None:
        """Read the names of volumes. `then` is called with whether the engine has answered."""
        self._names_ns = self._now_ns() + ns_from_s(VOLUMES_S)

        def done(result: CallResult[tuple[NamedVolume, ...]]) -> None:
            names = self._names if result.problem else tuple([volume.name for volume in result.value[:MOST_VOLUMES]])
            if result.problem:
                self._listed_with = ()
            if result.problem == "refused" and names is None:
                names = ()  # The engine will keep refusing, and new volumes wait for a list.
            if names != self._names:
                self._names = names
                self._changed()
            then(result.problem != "away")

        self._calls.run(RuntimeVolumes.list_named, lane="read", then=done)

    def volumes_of(self, cluster: str) -> tuple[str, ...] | None:
        """List the named volumes as a cluster calls them. None if they are not known yet."""
        return None if self._names is None else names_in_cluster(self._names, cluster)

    def find(self, cluster: str, volume: str) -> str:
        """Return the engine's name of a cluster's volume, or an empty string if it does not exist. The path of a
        directory is returned without checking that it exists."""
        if is_directory(volume):
            return volume
        return next((name for name in self._names or () if names_in_cluster((name,), cluster) == (volume,)), "")

    def find_now(self, cluster: str, volume: str, then: Callable[[tuple[str, ...] | None], None]) -> None:
        """Call `then` with the engine's names of a cluster's volume, even if it was created a moment ago, or with None
        if the engine does not answer. A slot can have several anonymous volumes."""

        def listed(result: CallResult[tuple[str, ...]]) -> None:
            then(None if result.problem else result.value)

        def read(has_answered: bool) -> None:
            name = self.find(cluster, volume)
            if name:
                then((name,))
            else:
                then(() if has_answered else None)

        if is_directory(volume):
            then((volume,))
        elif is_anonymous(volume):
            self._calls.run(RuntimeVolumes.of_slot, cluster, *slot_with(volume), lane="read", then=listed)
        else:
            self._read_names(read)

    def remove_volume(self, cluster: str, volume: str, done: Callable[[str], None]) -> None:
        """Remove a volume, and call `done` with the problem, or with an empty string. A volume that does not exist is
        no problem. The names of the remaining volumes are reported first. A directory belongs to the user, and is not
        removed."""

        def remove(names: tuple[str, ...] | None) -> None:
            if names is None:
                done("the engine does not answer")
            elif not names or is_directory(volume):
                done("")
            elif is_anonymous(volume):
                self._calls.run(RuntimeVolumes.remove_unused, names, lane="image", then=check_again)
            else:
                self._calls.run(RuntimeVolumes.remove, names[0], lane="read", then=removed)

        def removed(result: CallResult[None]) -> None:
            def check(_: bool) -> None:
                is_there = bool(self.find(cluster, volume))
                if result.problem:
                    done(result.reason)
                else:
                    done("some of its files cannot be deleted" if is_there else "")

            self._read_names(check)

        def check_again(_: CallResult[None]) -> None:
            self.find_now(cluster, volume, lambda left: done("" if left == () else "it is in use"))

        self.find_now(cluster, volume, remove)

    def discard(self, cluster: str, volume: str, mark: str, done: Callable[[str], None]) -> None:
        """Remove what the copy with this mark has written, and call `done` with the problem, or with an empty
        string."""

        def discard_in(names: tuple[str, ...] | None) -> None:
            if names is None:
                done("the engine does not answer")
            else:
                self._calls.run(RuntimeVolumes.discard, names, mark, lane="read", then=discarded)

        def discarded(result: CallResult[None]) -> None:
            self._read_names(lambda _: done(result.reason))

        self.find_now(cluster, volume, discard_in)

    def find_writers(self, names: Iterable[str], then: Callable[[CallResult[tuple[VolumeWriter, ...]]], None]) -> None:
        """Call `then` with the writers of the volumes that have these names in the engine."""
        self._calls.run(RuntimeVolumes.writers, tuple(map(DataMount, names)), lane="read", then=then)

    def examine(self, path: str, then: Callable[[CallResult[str]], None]) -> None:
        """Call `then` with the fingerprint of a directory."""
        self._calls.run(RuntimeVolumes.fingerprint, path, lane="search", then=then)

    def find_unused(self, here: Mapping[str, tuple[str, ...]], me: str, ask: Callable[[str, object], None]) -> None:
        """Ask nodes whether the slots of unused anonymous volumes still exist. `here` has the nodes of each cluster."""

        def ask_nodes(result: CallResult[tuple[SlotData, ...]]) -> None:
            for node, question in self._unused.ask(result.value or (), here, me):
                ask(node, question)

        self._calls.run(RuntimeVolumes.unused, lane="image", then=ask_nodes)

    def remove_unused(self, answer: NodeAnswer) -> None:
        """Remove the volumes whose slots do not exist according to this answer."""
        names = self._unused.answered(answer)
        if names:
            self._calls.run(RuntimeVolumes.remove_unused, names, lane="image", then=lambda _: None)
