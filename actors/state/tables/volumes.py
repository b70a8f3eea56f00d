"""Where the data of each volume is, and on which nodes its replicas can therefore start."""

from collections.abc import Sequence

from ..specs.directories import is_directory, overlap
from ..specs.volumes import LOST, Volume, is_among, is_anonymous
from ..values.copies import Pool
from ..values.number_runs import Mask
from ..values.records import NodeRecord
from .databases import DatabaseTable
from .nodes import NodeTable
from .volume_moves import MovingVolumes, VolumeMove


class VolumeTable:
    """The volumes and directories on the engines of `nodes`. The standbys of `databases` hold further copies.

    `places` says with which data replicas continue, whereas `found` and `directories` say what engines have reported.

    Invariants:
    - An engine's list of volumes never moves a place to that engine. But a `LOST` place that is not `is_chosen` is
      deleted when the volume turns up.
    - A volume without a place starts nowhere while several engines have different data of it.
    - No replica starts with a leftover (`moving`), even if its engine still lists the volume.
    - Whatever changes where replicas may start has to raise `nodes.placement_version`.
    """

    def __init__(self, nodes: NodeTable, databases: DatabaseTable) -> None:
        self.nodes = nodes
        self.databases = databases
        self.places: dict[str, Volume] = {}
        """By name. A volume is missing until a replica has used it."""
        self.found: dict[str, tuple[str, ...]] = {}
        """The names of all volumes that exist, by engine."""
        self.directories: dict[str, tuple[tuple[str, str], ...]] = {}
        """What engines have reported about directories that are not in `places`: pairs of (engine, fingerprint), by
        path. The fingerprint is empty if there is no data."""
        self.awaits_answers = True
        """Whether placement waits for engines to report which directories have data and which volumes have backups.
        False in a forecast, where no reports arrive."""
        self.lists_volumes = False
        """Whether `found` also lists engines without volumes, so that new volumes can wait until all engines have
        reported."""
        self._unlisted: tuple[tuple[NodeRecord, ...], int, tuple[NodeRecord, ...]] | None = None
        """The cached result of `unlisted`, with the inputs that it was computed from."""
        self.without_data: tuple[str, ...] = ()
        """The volumes that wait for a restore (`state/volumes/missing_data.py`)."""
        self.moving = MovingVolumes()
        self.pools: dict[str, Pool] = {}
        """The pools of the stacks with copies, sorted by stack."""
        self.ranks: dict[str, int] = {}
        """The ranks of the services whose data was ever replaced, in the order of their names
        (`state/volumes/ranks.py`)."""

    def pool_with(self, volume: str) -> Pool | None:
        """Find the pool that contains a volume."""
        return next((pool for pool in self.pools.values() if volume in pool.volumes), None)

    def move_of_pool(self, pool: Pool) -> VolumeMove | None:
        """Find the move that is taking a pool's volumes to another host."""
        return next((move for move in self.moving.under_way() if not set(move.volumes).isdisjoint(pool.volumes)), None)

    def on_node_removed(self, number: int) -> None:
        """Forget the volumes on the node's engine, unless another node uses the engine."""
        engine = self.nodes.engine_of(number)
        if not any(self.nodes.engine_of(node.number) == engine for node in self.nodes.present()):
            self.found.pop(engine, None)
            self.moving.forget_engine(engine)

    def on_first_report(self) -> None:
        """Invalidate cached placements, because new volumes no longer wait for a node that has now reported."""
        if self.lists_volumes and self.nodes.has_real:
            self.nodes.placement_version += 1

    def record_found_volumes(self, engine: str, names: tuple[str, ...]) -> bool:
        """Store an engine's list of volumes, and delete the place of each lost volume that may continue with this copy.
        Returns whether the list has changed."""
        if self.found.get(engine, None if self.lists_volumes else ()) == names:
            return False
        self.found[engine] = names
        self.nodes.placement_version += 1
        for name in names:
            if not self.moving.has_leftover(engine, name) and self.accepts_any_copy(name):
                del self.places[name]  # Its data is not lost.
        return True

    def accepts_any_copy(self, volume: str) -> bool:
        """Check whether a lost volume continues with whatever copy an engine turns out to have."""
        return self.engines_with(volume) == (LOST,) and not self.places[volume].is_chosen

    def is_lost(self, volume: str) -> bool:
        """Check whether a volume waits for a restore or a user's decision, whatever copies there are."""
        return self.engines_with(volume) == (LOST,) and self.places[volume].is_chosen

    def has_unknown_files(self, volume: str) -> bool:
        """Check whether a host has a volume that no replica has used, and nobody has chosen."""
        return volume not in self.places and bool(self.copies(volume))

    def known_volumes(self) -> tuple[str, ...]:
        """The names of all volumes that replicas have used, that exist on an engine, or that wait for a restore."""
        found = [name for names in self.found.values() for name in names]
        found += filter(self._fingerprints, self.directories)
        return tuple(dict.fromkeys([*self.places, *found, *self.without_data]))

    def engines_with(self, volume: str) -> tuple[str, ...]:
        """Return the engines that have the data with which replicas continue. The result is empty if there is no data
        yet, or if several engines have data and none was chosen."""
        if volume in self.places:
            return self.places[volume].engines
        return () if self.is_undecided(volume) else self.copies(volume)

    def copies(self, volume: str) -> tuple[str, ...]:
        """All engines with data of a volume, whether or not it is up to date, except for leftovers of moves."""
        known = self.places[volume].engines if volume in self.places else ()
        found = [engine for engine, names in self.found.items() if volume in names]
        if not known and is_directory(volume):
            found = [*self._fingerprints(volume)] or self._engines_around(volume)
        found = [engine for engine in found if not self.moving.has_leftover(engine, volume)]
        return tuple(dict.fromkeys([*known, *found]))

    def _fingerprints(self, path: str) -> dict[str, str]:
        """The fingerprint of a directory on each engine that has data in it."""
        return {engine: fingerprint for engine, fingerprint in self.directories.get(path, ()) if fingerprint}

    def _engines_around(self, path: str) -> list[str]:
        """List the engines that use a directory above or below this path."""
        around = [volume for volume in self.places.values() if overlap(path, volume.name)]
        return sorted([engine for volume in around for engine in volume.engines if engine != LOST])

    def is_undecided(self, volume: str) -> bool:
        """Whether several engines have data of a volume, and nobody knows which one is up to date."""
        if volume in self.places or len(self.copies(volume)) < 2:
            return False
        return len(dict.fromkeys(self._fingerprints(volume).values())) != 1  # All may see the same network drive.

    def unlisted(self) -> tuple[NodeRecord, ...]:
        """List the nodes that respond, but have not reported their volumes yet, which takes a moment after a host has
        joined. If all nodes share one engine, its report is not awaited."""
        if not (self.lists_volumes and self.nodes.has_real):
            return ()
        known = self._unlisted
        if known is None or known[0] is not self.nodes.present() or known[1] != self.nodes.placement_version:
            there = [record for record in self.nodes.present() if record.status == "ready"]
            engines = {record.name: self.nodes.engine_of(record.number) for record in there if record.runtimes}
            silent = [engine for engine in dict.fromkeys(engines.values()) if engine not in self.found]
            if len(dict.fromkeys(engines.values())) == 1:
                silent = []
            # Nodes report their engine before anything else.
            missing = [
                node for node in there if engines.get(node.name) in silent or not (node.runtimes or node.incarnation)
            ]
            known = self._unlisted = self.nodes.present(), self.nodes.placement_version, tuple(missing)
        return known[2]

    def is_awaited(self, volume: str) -> bool:
        """Check whether a volume has not been used yet, and may have data on an engine that has not reported yet."""
        return volume not in self.places and not is_anonymous(volume) and bool(self.silent_about(volume))

    def silent_about(self, volume: str) -> tuple[NodeRecord, ...]:
        """Nodes that respond, but have not said yet whether they have data of a volume."""
        if self.unlisted() or not (is_directory(volume) and self.awaits_answers):
            return self.unlisted()
        there = self.nodes.among(self.nodes.ready & self.nodes.is_real & self.nodes.is_present)
        if len(dict.fromkeys([self.nodes.engine_of(record.number) for record in there])) < 2:
            return ()
        answered = dict(self.directories.get(volume, ()))
        return tuple([record for record in there if self.nodes.engine_of(record.number) not in answered])

    def copies_besides(self, volume: str) -> tuple[str, ...]:
        """The nodes with data that replicas do not use."""
        used = self.engines_with(volume)
        others = [engine for engine in self.copies(volume) if engine not in used]
        there = {self.nodes.engine_of(record.number): record for record in reversed(self.nodes.present())}
        return tuple([there[engine].name for engine in others if engine in there])

    def holding(self, volume: str) -> Mask:
        """bool[nodes]: whether replicas with this volume can start there, because the data is there, or there is none
        yet."""
        is_unclear = self.is_undecided(volume) or self.is_awaited(volume)
        if is_unclear or volume in self.without_data or self.moving.is_blocked(volume):
            return self.nodes.only([])
        known = self.engines_with(volume)
        return self.nodes.using(*known) if known else ~self.nodes.using(*self.moving.engines_with_leftovers(volume))

    def with_all(self, volumes: tuple[str, ...]) -> Mask:
        """bool[nodes]: whether replicas with these volumes can start there."""
        there = ~self.nodes.only([])
        for name in volumes:
            there &= self.holding(name)
        return there

    def staying(self, volumes: tuple[str, ...]) -> Mask:
        """bool[nodes]: draining nodes that still start replicas with these volumes, because no other node has their
        data. The volumes may belong to any slot."""
        stays = self.nodes.only([])
        if not volumes or not self.nodes.has_draining:
            return stays
        for name in self.known_volumes():
            if is_among(name, volumes) and self.engines_with(name):
                there = self.holding(name)
                if not (there & self.nodes.open).any():
                    stays |= there
        for database in filter(None, map(self.databases.with_volume, volumes)):
            engines = [engine for engine in database.engines if engine is not None]
            stays |= self.nodes.using(*engines) & ~self.nodes.with_open_neighbour()
        stays &= self.nodes.ready & self.nodes.draining
        return stays

    def where(self, volume: str) -> str:
        """Say where a volume is: `on node_1, which is down`, or `being moved to node_2` while replicas wait for
        that."""
        destination = self.moving.destination(volume)
        if destination:
            return f"being {'restored on' if volume in self.moving.restoring else 'moved to'} {destination}"
        if volume in self.moving.held:
            return self.moving.held[volume]
        if volume in self.without_data and not self.has_unknown_files(volume):
            return "missing"
        engines = self.engines_with(volume) or self.copies(volume)
        there = self.nodes.among(self.nodes.using(*engines))
        there = [record for record in there if record.status != "removed"] or there[-1:]
        if not there:
            return "on a host that has left"
        names = name_nodes([record.name for record in there])
        state = there[0].status if there[0].status != "ready" else _UNAVAILABLE.get(there[0].availability, "")
        state = "broken" if there[0].health == "broken" else state
        verb = "is" if len(there) == 1 else "are"
        if state == "removed":
            verb = "was"
        return f"on {names}, which {verb} {state}" if state else f"on {names}"


def name_nodes(names: Sequence[str]) -> str:
    """Name a few nodes: `node_1 and node_2`."""
    return " and ".join(names) if len(names) < 3 else f"{names[0]} and others"


_UNAVAILABLE = {"drain": "being drained", "pause": "paused"}
