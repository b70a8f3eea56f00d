"""The nodes of a cluster with the resources in use, one row for each in the order in which they joined."""

from __future__ import annotations

from collections.abc import Callable

import msgspec
import numpy as np
import numpy.typing as npt

from ..specs import constraints
from ..specs.directories import is_directory, overlap
from ..specs.service import Placement, ServiceSpec, runtime_of
from ..specs.volumes import LOST, Volume, is_among, is_anonymous
from ..values.needs import SLOTS, Needs, where_unset
from ..values.number_runs import Ints, Mask
from ..values.records import NodeRecord, Refused
from ..values.standbys import Database
from . import gpus
from .volume_moves import MovingVolumes

RUNTIMES = "runtimes"
HOST = "host"
ENGINE = "engine"
"""None of them is a valid attribute in a constraint, because those contain a dot."""


class Room:
    """The free resources on each node, which a plan updates. `open` nodes accept new replicas."""

    def __init__(
        self, names: list[str], free: Ints, is_open: Mask, devices: gpus.Devices | None = None
    ) -> None:
        self._names = names
        self._free = free
        self.open = is_open
        self.devices = devices or gpus.no_devices(is_open.size)

    @property
    def slots(self) -> Ints:
        """int64[nodes]: free slots. 0 if the node accepts no new replicas."""
        return np.where(self.open, self._free[0], 0)

    def fits(self, needs: Needs, also: Mask | None = None) -> Ints:
        """int64[nodes]: how many replicas with these needs have room, on open nodes and on these."""
        most = self._free[0] // needs.slots
        for name, units in needs.more:
            free = self._free[self._names.index(name)] if name in self._names else where_unset(name)
            most = np.minimum(most, free // units)
        if needs.gpus:
            fitting = gpus.fits(self.gpu_free(), needs)
            most = np.minimum(most, np.where(self.devices.will_do(needs), fitting, 0))
        accepts = self.open if also is None else self.open | also
        fits: Ints = np.where(accepts, np.maximum(most, 0), 0)
        return fits

    def free(self, resource: str) -> Ints:
        """int64[nodes]: the free units of a resource, also on nodes that accept no new replicas."""
        if resource in self._names:
            units: Ints = self._free[self._names.index(resource)]
            return units
        return np.full(self.open.size, where_unset(resource), dtype=np.int64)

    def gpu_free(self) -> Ints:
        """int64[devices, nodes]: the available milli of each device. 0 if the node does not have it."""
        width = self.devices.width
        free = np.array([self.free(gpus.device_resource(n)) for n in range(width)], dtype=np.int64)
        return free.reshape(width, self.open.size)

    def take(self, needs: Needs, replicas: Ints) -> None:
        """Add replicas on each node, or remove them if the number is negative. Devices have to be selected with
        `take_devices`."""
        self._free[0] -= replicas * needs.slots
        for name, units in needs.more:
            if name not in self._names:
                self._names.append(name)
                new = np.full((1, self.open.size), where_unset(name), dtype=np.int64)
                self._free = np.concatenate((self._free, new))
            self._free[self._names.index(name)] -= replicas * units

    def take_first(self, needs: Needs, count: int, most: Ints) -> None:
        """Add this many replicas on the first nodes, up to `most` on each."""
        self.take(needs, np.clip(count - (np.cumsum(most) - most), 0, most))

    def take_devices(self, needs: Needs, nodes: Ints, masks: Ints) -> None:
        """Subtract the devices of replicas on these nodes, each with its own bit mask."""
        shape = (self.devices.width, self.open.size)
        for device, taken in enumerate(gpus.taken_by(nodes, masks, needs.gpu_milli, shape)):
            self._free[self._names.index(gpus.device_resource(device))] -= taken

    def at(self, nodes: Ints) -> Room:
        """A copy with only these nodes, numbered from 0, without devices."""
        return Room(list(self._names), self._free[:, nodes], self.open[nodes])

    def copy(self) -> Room:
        return Room(list(self._names), self._free.copy(), self.open, self.devices)


class NodeTable:
    """Records by number, and columns for the calculations of plans. Numbers are never reused.

    is_present: the node has not been removed. ready: it responds. open: it responds and accepts new replicas.
    is_real: it runs containers or processes, which outlive this program.

    These, and every other `Mask`, are sets of nodes, which `&`, `|` and `~` combine. `among` lists the nodes of a set,
    `count` counts them, and `Tasks.on` selects their tasks.
    """

    def __init__(
        self,
        records: tuple[NodeRecord, ...] = (),
        versions: Ints | None = None,
        resources: tuple[str, ...] = (),
    ) -> None:
        self.records = list(records)
        self._numbers: dict[str, int] = {}
        self._addresses: dict[tuple[str, int | None], int] = {}
        for record in records:
            if record.status != "removed":
                self._name(record)
        self._present: tuple[NodeRecord, ...] | None = None
        self.roster = 0
        """Changes whenever a node joins, leaves, or changes its address, capacity or machine."""
        count = len(records)
        self.resources: list[str] = [SLOTS]
        self._capacity = np.array([[record.capacity for record in records]], dtype=np.int64).reshape(1, count)
        self._used = np.zeros((1, count), dtype=np.int64)
        self.ready = np.array([record.status == "ready" for record in records], dtype=bool)
        self.open = np.array([_is_open(record) for record in records], dtype=bool)
        self.draining = np.array([record.availability == "drain" for record in records], dtype=bool)
        self.is_present = np.array([record.status != "removed" for record in records], dtype=bool)
        self.is_real = np.array([bool(record.runtimes) for record in records], dtype=bool)
        self._summarize()
        self.versions = np.zeros(count, dtype=np.int64) if versions is None else versions
        self.attributes = 0
        """Changes whenever a node joins, or replicas may be allowed on other nodes than before."""
        self._attributes: dict[str, tuple[npt.NDArray[np.int32], list[str]]] = {}
        self._allowed: dict[Placement, Mask] = {}
        self._devices: gpus.Devices | None = None
        self.volumes: dict[str, Volume] = {}
        """By name. Those that no replica has used yet are missing."""
        self.found: dict[str, tuple[str, ...]] = {}
        """The names of all volumes that exist, by engine."""
        self.directories: dict[str, tuple[tuple[str, str], ...]] = {}
        """For directories without a place in `volumes`, by path: (engine, fingerprint), which is empty without data."""
        self.awaits_answers = True
        """False in a forecast, where nobody says which directories have data, or which volumes have backups."""
        self.lists_volumes = False
        """Whether engines without volumes are in `found`, too, so that new volumes can wait until all are there."""
        self._unlisted: tuple[tuple[NodeRecord, ...], int, tuple[NodeRecord, ...]] | None = None
        """The last result of `unlisted`, and from what it followed."""
        self.without_data: tuple[str, ...] = ()
        """The volumes that wait for a restore (`state/volumes/missing_data.py`)."""
        self.moving = MovingVolumes()
        self.databases: dict[str, Database] = {}
        """Services with standbys, by name. Their volumes are also on the engines of their standbys."""
        for name in resources:
            self._resource(name)
        for record in records:
            self._device_resources(record)

    def _summarize(self) -> None:
        """The leader asks for these in every round."""
        self.has_draining = bool(self.draining.any())
        self.has_real = bool(self.is_real.any())

    @property
    def capacity(self) -> Ints:
        """int64[nodes]: slots."""
        slots: Ints = self._capacity[0]
        return slots

    @property
    def used(self) -> Ints:
        """int64[nodes]: slots in use."""
        slots: Ints = self._used[0]
        return slots

    def _name(self, record: NodeRecord) -> None:
        self._numbers[record.name] = record.number
        if record.port is not None:
            self._addresses[record.host, record.port] = record.number

    def number(self, name: str) -> int | None:
        return self._numbers.get(name)

    def find(self, name: str) -> NodeRecord | None:
        number = self._numbers.get(name)
        return None if number is None else self.records[number]

    def known(self, name: str) -> NodeRecord:
        """The node with this name. Raises Refused if there is none."""
        record = self.find(name)
        if record is None:
            known = len(self.present())
            raise Refused("unknown-node", f"there is no node {name} among the {known} of this cluster")
        return record

    def present(self) -> tuple[NodeRecord, ...]:
        """All nodes that have not been removed, in the order in which they joined. The same tuple until a record
        changes."""
        if self._present is None:
            self._present = tuple([self.records[number] for number in self._numbers.values()])
        return self._present

    @property
    def spans_hosts(self) -> bool:
        """Whether nodes run on different hosts."""
        return len(dict.fromkeys([record.host_id for record in self.present()])) > 1

    def at(self, host: str, port: int | None) -> NodeRecord | None:
        """The node at this address. Nodes without a port have none."""
        number = self._addresses.get((host, port))
        return None if number is None else self.records[number]

    def names(self, numbers: list[int]) -> tuple[str, ...]:
        return tuple(self.records[number].name for number in numbers)

    # sets of nodes

    @property
    def size(self) -> int:
        """The number of records, including those of removed nodes."""
        return len(self.records)

    def only(self, numbers: Ints | list[int]) -> Mask:
        """The set of the nodes with these numbers."""
        nodes = np.zeros(self.size, dtype=bool)
        nodes[numbers] = True
        return nodes

    def among(self, nodes: Mask) -> list[NodeRecord]:
        """In the order in which they joined."""
        return [self.records[number] for number in nodes.nonzero()[0].tolist()]

    def count(self, nodes: Mask) -> int:
        return int(np.count_nonzero(nodes))

    def emptiest_first(self, nodes: Mask) -> list[NodeRecord]:
        """By their free slots."""
        free = self.room().slots.tolist()
        return sorted(self.among(nodes), key=lambda record: -free[record.number])

    def global_slots(self, nodes: Mask) -> Ints:
        """The slots that a global service has on these nodes: their numbers, counted from 1."""
        return np.flatnonzero(nodes) + 1

    def by_name(self, counts: Ints) -> dict[str, int]:
        """The values of int64[nodes] that are not 0, in the order in which the nodes joined."""
        numbers = counts.nonzero()[0]
        return dict(zip(self.names(numbers.tolist()), counts[numbers].tolist(), strict=True))

    # changes

    def touch(self, numbers: list[int], index: int) -> None:
        """The assignments of these nodes have changed with this log entry."""
        self.versions[np.array(numbers, dtype=np.int64)] = index

    def add(self, record: NodeRecord, index: int) -> None:
        self.records.append(record)
        self._present = None
        self.roster += 1
        self._name(record)
        for name in record.resources:
            self._resource(name)
        self._device_resources(record)
        self._devices = None
        column = np.array([[_capacity(record, name)] for name in self.resources], dtype=np.int64)
        self._capacity = np.concatenate((self._capacity, column), axis=1)
        self._used = np.concatenate((self._used, np.zeros_like(column)), axis=1)
        self.ready = np.append(self.ready, record.status == "ready")
        self.open = np.append(self.open, _is_open(record))
        self.draining = np.append(self.draining, record.availability == "drain")
        self.is_present = np.append(self.is_present, True)
        self.is_real = np.append(self.is_real, bool(record.runtimes))
        self._summarize()
        self.versions = np.append(self.versions, index)
        self._forget_attributes()

    def remove(self, number: int) -> None:
        """Keep only the name, for calls that refer to it."""
        record = self.records[number]
        del self._numbers[record.name]
        self._addresses.pop((record.host, record.port), None)
        self.set(msgspec.structs.replace(record, status="removed", availability="active"))
        engine = _attribute(ENGINE, record)
        if not any(_attribute(ENGINE, other) == engine for other in self.present()):
            self.found.pop(engine, None)
            self.moving.forget_engine(engine)
        self._capacity[:, number] = self._used[:, number] = 0
        self._devices = None

    def set(self, record: NodeRecord) -> None:
        number, before = record.number, self.records[record.number]
        self.records[number], self._present = record, None
        self.ready[number] = record.status == "ready"
        self.open[number] = _is_open(record)
        self.draining[number] = record.availability == "drain"
        self.is_present[number] = record.status != "removed"
        self.is_real[number] = bool(record.runtimes)
        self._summarize()
        if record.status == "removed" or (record.capacity, record.machine) != (before.capacity, before.machine):
            self.roster += 1
        if (record.capacity, record.resources) != (before.capacity, before.resources):
            for name in record.resources:
                self._resource(name)
            self._device_resources(record)
            self._capacity[:, number] = [_capacity(record, name) for name in self.resources]
            self._devices = None
        if _attributes(record) != _attributes(before):
            self._forget_attributes()
            self._devices = None

    def move(self, addresses: dict[str, tuple[str, int | None]]) -> None:
        """Change the addresses of nodes, all at once, because they may exchange theirs."""
        for name, (host, port) in addresses.items():
            number = self._numbers[name]
            self.records[number] = msgspec.structs.replace(self.records[number], host=host, port=port)
        self._present = None
        self.roster += 1
        self._forget_attributes()
        present = self.present()
        self._addresses = {
            (record.host, record.port): record.number for record in present if record.port is not None
        }

    def set_incarnation(self, number: int, incarnation: int) -> None:
        if self.lists_volumes and self.has_real and not self.records[number].incarnation:
            self.attributes += 1  # New volumes no longer wait for this node.
        self.records[number] = msgspec.structs.replace(
            self.records[number], incarnation=incarnation, is_restarting=False
        )
        self._present = None

    # resources in use

    def take(self, needs: Needs, replicas: Ints) -> None:
        """Add replicas on each node, or remove them if the number is negative."""
        self._used[0] += replicas * needs.slots
        for name, units in needs.more:
            # First get the row, because a new resource replaces the table.
            row = self._resource(name)
            self._used[row] += replicas * units

    def forget_taken(self) -> None:
        self._used[:] = 0

    def room(self) -> Room:
        """The free resources, as a copy that the caller may change."""
        return Room(list(self.resources), self._capacity - self._used, self.open.copy(), self.devices())

    def devices(self) -> gpus.Devices:
        if self._devices is None:
            total = np.array([_capacity(record, gpus.GPUS) for record in self.records], dtype=np.int64)
            model, models = self.attribute("node.gpu_model")
            self._devices = gpus.Devices(np.minimum(total, gpus.MAX_DEVICES), model, models)
        return self._devices

    def has_model(self, needs: Needs) -> Mask:
        """bool[nodes]: whether the GPU model is one of these. True for all nodes if none is given."""
        return self.devices().will_do(needs)

    def capacity_of(self, resource: str) -> Ints:
        """int64[nodes]: the units of a known resource. UNLIMITED if a node does not declare it."""
        units: Ints = self._capacity[self.resources.index(resource)]
        return units

    def declared_resources(self) -> tuple[str, ...]:
        """The resources without single devices, which follow from the number of GPUs."""
        return tuple([name for name in self.resources if not name.startswith(gpus.DEVICE)])

    def overdrawn(self) -> list[tuple[str, str]]:
        """(node, resource) if more is in use than exists, which would be a bug."""
        rows, nodes = np.nonzero(self._used > self._capacity)
        return [
            (self.records[node].name, self.resources[row])
            for row, node in zip(rows.tolist(), nodes.tolist(), strict=True)
        ]

    def taken(self, number: int) -> dict[str, int]:
        """The units of each resource that are in use on one node, without those that are not."""
        used = self._used[:, number].tolist()
        return {name: units for name, units in zip(self.resources, used, strict=True) if units}

    def capacities(self, record: NodeRecord) -> dict[str, int]:
        """The resources that a node with this record would have."""
        return {name: _capacity(record, name) for name in self.resources}

    def amounts(self) -> tuple[Ints, Ints]:
        """int64[resources, nodes] each: the capacity, and the resources in use. Must not be changed."""
        return self._capacity, self._used

    def used_columns(self) -> dict[str, list[int]]:
        """For checks: units in use by resource and node."""
        return {name: self._used[row].tolist() for row, name in enumerate(self.resources)}

    def _device_resources(self, record: NodeRecord) -> None:
        for device in range(gpus.devices_of(_capacity(record, gpus.GPUS))):
            self._resource(gpus.device_resource(device))

    def _resource(self, name: str) -> int:
        """The row of a resource, which is created if necessary."""
        if name not in self.resources:
            self.resources.append(name)
            new = np.array([[_capacity(record, name) for record in self.records]], dtype=np.int64)
            # A node that is being added has no column yet.
            new = new[:, : self._capacity.shape[1]]
            self._capacity = np.concatenate((self._capacity, new))
            self._used = np.concatenate((self._used, np.zeros_like(new)))
        return self.resources.index(name)

    # attributes of nodes

    def is_asked_for(self, name: str) -> bool:
        """Whether this attribute was read since it last changed on any node."""
        return name in self._attributes

    def attribute(self, name: str) -> tuple[npt.NDArray[np.int32], list[str]]:
        """(int32[nodes], values): the index of each node's value, so that a constraint evaluates each value once."""
        if name not in self._attributes:
            values: dict[str, int] = {}
            codes = [values.setdefault(_attribute(name, record), len(values)) for record in self.records]
            self._attributes[name] = (np.array(codes, dtype=np.int32), list(values))
        return self._attributes[name]

    def having(self, attribute: str, applies: Callable[[str], bool]) -> Mask:
        """The nodes for whose value of this attribute a function is true."""
        codes, values = self.attribute(attribute)
        return np.array([applies(value) for value in values], dtype=bool)[codes]

    @property
    def paused(self) -> Mask:
        """Nodes that keep their replicas and get no new ones."""
        paused: Mask = self.ready & ~self.open & ~self.draining
        return paused

    def allowed(self, placement: Placement) -> Mask:
        """bool[nodes]: whether the constraints and platforms allow replicas. Must not be changed."""
        if placement not in self._allowed:
            if len(self._allowed) > 10_000:
                self._allowed.clear()
            self._allowed[placement] = self.meeting(placement) & self.on_platform(placement)
        return self._allowed[placement]

    def suitable(self, spec: ServiceSpec) -> Mask:
        """bool[nodes]: whether a node can and may have replicas of the service. Must not be changed."""
        allowed = self.allowed(spec.placement)
        return allowed & self.running(spec) if self.minds_runtime(spec) else allowed

    def minds_runtime(self, spec: ServiceSpec) -> bool:
        """Whether some nodes may not support the runtime of the service's replicas."""
        return bool(spec.runtime) or self.has_real

    def running(self, spec: ServiceSpec) -> Mask:
        """bool[nodes]: whether a node supports the runtime of the service's replicas."""
        return self.having(RUNTIMES, lambda offered: bool(runtime_of(spec, tuple(offered.split()))))

    def meeting(self, placement: Placement) -> Mask:
        """bool[nodes]: whether a node satisfies all constraints."""
        fits = np.ones(len(self.records), dtype=bool)
        for rule in placement.constraints:
            parsed = constraints.parse(rule)
            fits &= self.having(parsed.attribute, parsed.is_met)
        return fits

    def on_platform(self, placement: Placement) -> Mask:
        """bool[nodes]: whether a node has one of the platforms, or does not declare any."""
        if not placement.platforms:
            return np.ones(len(self.records), dtype=bool)
        fits = [
            any(
                (not os or platform.os in ("", os)) and (not arch or platform.arch in ("", arch))
                for platform in placement.platforms
            )
            for os, arch in (record.platform for record in self.records)
        ]
        return np.array(fits, dtype=bool)

    # volumes

    def find_volumes(self, engine: str, names: tuple[str, ...]) -> bool:
        """An engine has these volumes. Returns whether this is new."""
        if self.found.get(engine, None if self.lists_volumes else ()) == names:
            return False
        self.found[engine] = names
        self.attributes += 1
        for name in names:
            if not self.moving.has_leftover(engine, name) and self.engines_with(name) == (LOST,):
                del self.volumes[name]  # Its data is not lost.
        return True

    def known_volumes(self) -> tuple[str, ...]:
        """The names of all volumes that replicas have used, that exist on an engine, or that wait for a restore."""
        found = [one for names in self.found.values() for one in names]
        found += filter(self._fingerprints, self.directories)
        return tuple(dict.fromkeys([*self.volumes, *found, *self.without_data]))

    def engine_of(self, number: int) -> str:
        """The engine of a node, which it usually shares with all other nodes of its host."""
        return _attribute(ENGINE, self.records[number])

    def engines_with(self, volume: str) -> tuple[str, ...]:
        """The engines that have the data with which replicas continue. None if there is no data yet, or if several have
        some and none was chosen."""
        if volume in self.volumes:
            return self.volumes[volume].engines
        return () if self.is_undecided(volume) else self.copies(volume)

    def copies(self, volume: str) -> tuple[str, ...]:
        """All engines with data of a volume, whether or not it is up to date, except for leftovers of moves."""
        known = self.volumes[volume].engines if volume in self.volumes else ()
        found = [engine for engine, names in self.found.items() if volume in names]
        if not known and is_directory(volume):
            found = [*self._fingerprints(volume)] or self._engines_around(volume)
        found = [engine for engine in found if not self.moving.has_leftover(engine, volume)]
        return tuple(dict.fromkeys([*known, *found]))

    def _fingerprints(self, path: str) -> dict[str, str]:
        """Those of the engines that have data in a directory."""
        return {engine: fingerprint for engine, fingerprint in self.directories.get(path, ()) if fingerprint}

    def _engines_around(self, path: str) -> list[str]:
        """Where directories are in use that contain this one, or are within it."""
        around = [volume for volume in self.volumes.values() if overlap(path, volume.name)]
        return sorted([engine for volume in around for engine in volume.engines if engine != LOST])

    def database_with(self, volume: str) -> Database | None:
        """The database with standbys whose data is in this volume."""
        return next((one for one in self.databases.values() if one.volume == volume), None)

    def is_undecided(self, volume: str) -> bool:
        """Whether several engines have data of a volume, and nobody knows which one is up to date."""
        if volume in self.volumes or len(self.copies(volume)) < 2:
            return False
        return len(dict.fromkeys(self._fingerprints(volume).values())) != 1  # All may see the same network drive.

    def unlisted(self) -> tuple[NodeRecord, ...]:
        """Nodes that respond, but whose volumes are not known yet, which takes a moment after a host has joined. If all
        have the same engine, it does not matter."""
        if not (self.lists_volumes and self.has_real):
            return ()
        known = self._unlisted
        if known is None or known[0] is not self.present() or known[1] != self.attributes:
            there = [record for record in self.present() if record.status == "ready"]
            engines = {record.name: _attribute(ENGINE, record) for record in there if record.runtimes}
            silent = [engine for engine in dict.fromkeys(engines.values()) if engine not in self.found]
            if len(dict.fromkeys(engines.values())) == 1:
                silent = []
            # Nodes report their engine before anything else.
            missing = [one for one in there if engines.get(one.name) in silent or not (one.runtimes or one.incarnation)]
            known = self._unlisted = self.present(), self.attributes, tuple(missing)
        return known[2]

    def is_awaited(self, volume: str) -> bool:
        """Whether no replica has used a volume yet, and data of it may exist that nobody knows of."""
        return volume not in self.volumes and not is_anonymous(volume) and bool(self.silent_about(volume))

    def silent_about(self, volume: str) -> tuple[NodeRecord, ...]:
        """Nodes that respond, but have not said yet whether they have data of a volume."""
        if self.unlisted() or not (is_directory(volume) and self.awaits_answers):
            return self.unlisted()
        there = self.among(self.ready & self.is_real & self.is_present)
        if len(dict.fromkeys([_attribute(ENGINE, record) for record in there])) < 2:
            return ()
        answered = dict(self.directories.get(volume, ()))
        return tuple([record for record in there if _attribute(ENGINE, record) not in answered])

    def is_reachable(self, engine: str) -> bool:
        """Whether a node with this engine responds."""
        return bool((self.using(engine) & self.ready).any())

    def copies_besides(self, volume: str) -> str:
        """`node_1 and node_2`: where data exists that replicas do not use."""
        used = self.engines_with(volume)
        others = [engine for engine in self.copies(volume) if engine not in used]
        there = {_attribute(ENGINE, record): record for record in reversed(self.present())}
        return _named([there[engine] for engine in others if engine in there])

    def holding(self, volume: str) -> Mask:
        """bool[nodes]: whether replicas with this volume can start there, because the data is there, or there is none
        yet."""
        is_unclear = self.is_undecided(volume) or self.is_awaited(volume)
        if is_unclear or volume in self.without_data or self.moving.destination(volume):
            return np.zeros(len(self.records), dtype=bool)
        known = self.engines_with(volume)
        return self.using(*known) if known else ~self.using(*self.moving.engines_with_leftovers(volume))

    def using(self, *engines: str) -> Mask:
        """bool[nodes]: whether a node has one of these engines."""
        return self.having(ENGINE, lambda engine: engine in engines)

    def with_engine(self, *engines: str) -> list[NodeRecord]:
        """The existing nodes that have one of these engines."""
        return self.among(self.using(*engines) & self.is_present)

    def with_all(self, volumes: tuple[str, ...]) -> Mask:
        """bool[nodes]: whether replicas with these volumes can start there."""
        there = np.ones(len(self.records), dtype=bool)
        for name in volumes:
            there &= self.holding(name)
        return there

    def staying(self, volumes: tuple[str, ...]) -> Mask:
        """bool[nodes]: draining nodes that still start replicas with these volumes, because no other node has their
        data. The volumes may be those of any slot."""
        stays = np.zeros(len(self.records), dtype=bool)
        if not volumes or not self.has_draining:
            return stays
        for name in self.known_volumes():
            if is_among(name, volumes) and self.engines_with(name):
                there = self.holding(name)
                if not (there & self.open).any():
                    stays |= there
        for database in filter(None, map(self.database_with, volumes)):
            stays |= self.using(*[one for one in database.engines if one is not None]) & ~self.with_open_neighbour()
        stays &= self.ready & self.draining
        return stays

    def with_open_neighbour(self) -> Mask:
        """bool[nodes]: whether a node with the same engine accepts new replicas."""
        codes, engines = self.attribute(ENGINE)
        return np.bincount(codes[self.open], minlength=len(engines))[codes] > 0

    def where(self, volume: str) -> str:
        """`on node_1, which is down`, or `being moved to node_2` while replicas wait for that."""
        destination = self.moving.destination(volume)
        if destination:
            return f"being {'restored on' if volume in self.moving.restoring else 'moved to'} {destination}"
        if volume in self.without_data:
            return "missing"
        engines = self.engines_with(volume) or self.copies(volume)
        there = self.among(self.using(*engines))
        there = [record for record in there if record.status != "removed"] or there[-1:]
        if not there:
            return "on a host that has left"
        names = _named(there)
        state = there[0].status if there[0].status != "ready" else _UNAVAILABLE.get(there[0].availability, "")
        verb = "was" if state == "removed" else "is" if len(there) == 1 else "are"
        return f"on {names}, which {verb} {state}" if state else f"on {names}"

    def _forget_attributes(self) -> None:
        self.attributes += 1
        self._attributes.clear()
        self._allowed.clear()


def _attributes(record: NodeRecord) -> tuple[object, ...]:
    declared = record.labels, record.platform, record.gpu_model
    return *declared, record.runtimes, record.is_worker, record.engine, record.machine


def _named(records: list[NodeRecord]) -> str:
    """`node_1 and node_2`"""
    names = [record.name for record in records]
    return " and ".join(names) if len(names) < 3 else f"{names[0]} and others"


_UNAVAILABLE = {"drain": "being drained", "pause": "paused"}


def _is_open(record: NodeRecord) -> bool:
    return record.status == "ready" and record.availability == "active"


def _capacity(record: NodeRecord, resource: str) -> int:
    if record.status == "removed":
        return 0
    if resource.startswith(gpus.DEVICE):
        number = gpus.devices_of(record.resources.get(gpus.GPUS, 0))
        return gpus.WHOLE if int(resource[len(gpus.DEVICE) :]) < number else 0
    return record.capacity if resource == SLOTS else record.resources.get(resource, where_unset(resource))


def _attribute(name: str, record: NodeRecord) -> str:
    if name == RUNTIMES:
        return " ".join(record.runtimes)
    if name == HOST:
        return record.host_id
    if name == ENGINE:
        return record.engine or record.host_id
    os, arch = record.platform
    role = "worker" if record.is_worker else "manager"
    labels = dict(record.labels)
    return constraints.value_of(
        name, record.name, labels, os, arch, record.gpu_model, role, record.host, record.machine
    )
