"""The nodes of a cluster with the resources in use, one row for each in the order in which they joined."""

from collections.abc import Callable

import msgspec
import numpy as np
import numpy.typing as npt

from ..specs import constraints
from ..specs.service import Placement, ServiceSpec, runtime_of
from ..values.needs import SLOTS, Needs, where_unset
from ..values.number_runs import Ints, Mask
from ..values.records import NodeHealth, NodeRecord, Refused
from . import gpus

RUNTIMES = "runtimes"
HOST = "host"
ENGINE = "engine"
"""Internal attributes of nodes. Constraints cannot refer to them, because the attributes in constraints contain a
dot."""


class Room:
    """The free resources on each node, which a plan updates. `open` nodes accept new replicas."""

    def __init__(self, names: list[str], free: Ints, is_open: Mask, devices: gpus.Devices | None = None) -> None:
        self._names = names
        self._free = free
        self.open = is_open
        self.devices = devices or gpus.no_devices(is_open.size)

    @property
    def slots(self) -> Ints:
        """int64[nodes]: free slots. 0 if the node accepts no new replicas."""
        free_slots: Ints = self._free[0]
        return np.where(self.open, free_slots, 0)

    def fits(self, needs: Needs, also: Mask | None = None) -> Ints:
        """int64[nodes]: how many replicas with these needs have room, on open nodes and on those in `also`."""
        most = self._free[0] // needs.slots
        for name, units in needs.more:
            free = self._free[self._names.index(name)] if name in self._names else where_unset(name)
            most = np.minimum(most, free // units)
        if needs.gpus:
            fitting = gpus.fits(self.gpu_free(), needs)
            most = np.minimum(most, np.where(self.devices.has_model(needs), fitting, 0))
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
        self._unwell = {record.number: record.health for record in records if record.health != "healthy"}
        self._summarize()
        self.versions = np.zeros(count, dtype=np.int64) if versions is None else versions
        self.placement_version = 0
        """Changes whenever a node joins, or replicas may be allowed on other nodes than before."""
        self._attributes: dict[str, tuple[npt.NDArray[np.int32], list[str]]] = {}
        self._allowed: dict[Placement, Mask] = {}
        self._devices: gpus.Devices | None = None
        for name in resources:
            self._resource(name)
        for record in records:
            self._device_resources(record)

    def _summarize(self) -> None:
        """Cache `has_draining` and `has_real`, which the leader reads in every round."""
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
        """The number of records, including removed nodes."""
        return len(self.records)

    def only(self, numbers: Ints | list[int]) -> Mask:
        """The set of the nodes with these numbers."""
        nodes = np.zeros(self.size, dtype=bool)
        nodes[numbers] = True
        return nodes

    def among(self, nodes: Mask) -> list[NodeRecord]:
        """List the nodes of a mask, in the order in which they joined."""
        return [self.records[number] for number in nodes.nonzero()[0].tolist()]

    def count(self, nodes: Mask) -> int:
        return int(np.count_nonzero(nodes))

    def emptiest_first(self, nodes: Mask) -> list[NodeRecord]:
        """List the nodes of a mask, beginning with the most free slots."""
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
        """Record that the assignments of these nodes have changed with the log entry at `index`."""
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
        """Mark a node as removed. Its record stays only for its name, which calls may refer to."""
        record = self.records[number]
        del self._numbers[record.name]
        self._addresses.pop((record.host, record.port), None)
        self.set(msgspec.structs.replace(record, status="removed", availability="active", health="healthy"))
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
        self._unwell.pop(number, None)
        if record.health != "healthy":
            self._unwell[number] = record.health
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
        self._addresses = {(record.host, record.port): record.number for record in present if record.port is not None}

    def set_incarnation(self, number: int, incarnation: int) -> None:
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
        return self.devices().has_model(needs)

    def capacity_of(self, resource: str) -> Ints:
        """int64[nodes]: the units of a known resource. UNLIMITED if a node does not declare it."""
        units: Ints = self._capacity[self.resources.index(resource)]
        return units

    def declared_resources(self) -> tuple[str, ...]:
        """List the resources except for individual devices, which follow from the number of GPUs."""
        return tuple([name for name in self.resources if not name.startswith(gpus.DEVICE)])

    def overdrawn(self) -> list[tuple[str, str]]:
        """List each (node, resource) of which more is in use than exists. Any result indicates a bug."""
        rows, nodes = np.nonzero(self._used > self._capacity)
        return [
            (self.records[node].name, self.resources[row])
            for row, node in zip(rows.tolist(), nodes.tolist(), strict=True)
        ]

    def taken(self, number: int) -> dict[str, int]:
        """The units of each resource that are in use on one node. Unused resources are left out."""
        used = self._used[:, number].tolist()
        return {name: units for name, units in zip(self.resources, used, strict=True) if units}

    def capacities(self, record: NodeRecord) -> dict[str, int]:
        """The resources that a node with this record would have."""
        return {name: _capacity(record, name) for name in self.resources}

    def amounts(self) -> tuple[Ints, Ints]:
        """int64[resources, nodes] each: the capacity, and the resources in use. Must not be changed."""
        return self._capacity, self._used

    def used_columns(self) -> dict[str, list[int]]:
        """The units in use, by resource and node. This is for checks."""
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
        """Select the nodes for which `applies` accepts the value of this attribute."""
        codes, values = self.attribute(attribute)
        is_accepted: Mask = np.array([applies(value) for value in values], dtype=bool)
        return is_accepted[codes]

    @property
    def paused(self) -> Mask:
        """Nodes that keep their replicas and get no new ones, because they are paused or broken."""
        paused: Mask = self.ready & ~self.open & ~self.draining
        return paused

    def with_health(self, health: NodeHealth) -> Mask:
        """The existing nodes with this health."""
        return self.only([number for number, own in self._unwell.items() if own == health])

    @property
    def unwell(self) -> list[NodeRecord]:
        """The existing nodes that are degraded or broken."""
        return [self.records[number] for number in sorted(self._unwell)]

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
        if spec.engine_options.shares_gpus:
            allowed = allowed & self.likely_with_gpus()
        return allowed & self.running(spec) if self.minds_runtime(spec) else allowed

    def likely_with_gpus(self) -> Mask:
        """bool[nodes]: whether a node declares GPUs. If no node does, any node may have some, and its engine
        decides."""
        has_gpus: Mask = (self.devices().count > 0) & self.is_present
        return has_gpus if has_gpus.any() else ~has_gpus

    def minds_runtime(self, spec: ServiceSpec) -> bool:
        """Whether some nodes may not support the runtime of the service's replicas."""
        return bool(spec.runtime) or self.has_real

    def running(self, spec: ServiceSpec) -> Mask:
        """bool[nodes]: whether a node supports the runtime of the service's replicas."""
        return self.having(RUNTIMES, lambda offered: bool(runtime_of(spec, tuple(offered.split()))))

    def meeting(self, placement: Placement) -> Mask:
        """bool[nodes]: whether a node satisfies all constraints."""
        fits = np.ones(len(self.records), dtype=bool)
        for rule in placement.all_constraints:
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

    # engines

    def engine_of(self, number: int) -> str:
        """The engine of a node, which it usually shares with all other nodes of its host."""
        return _attribute(ENGINE, self.records[number])

    def is_reachable(self, engine: str) -> bool:
        """Whether a node with this engine responds."""
        return bool((self.using(engine) & self.ready).any())

    def using(self, *engines: str) -> Mask:
        """bool[nodes]: whether a node has one of these engines."""
        return self.having(ENGINE, lambda engine: engine in engines)

    def with_engine(self, *engines: str) -> list[NodeRecord]:
        """The existing nodes that have one of these engines."""
        return self.among(self.using(*engines) & self.is_present)

    def keeping(self, placement: Placement) -> Mask:
        """bool[nodes]: draining nodes that keep their replicas with this placement, because Docker has their networks
        or ports there."""
        if not (self.has_draining and placement.nodes_of_docker) or (self.allowed(placement) & self.open).any():
            return self.only([])
        keeps: Mask = self.allowed(placement) & self.ready & self.draining
        return keeps

    def with_open_neighbour(self) -> Mask:
        """bool[nodes]: whether a node with the same engine accepts new replicas."""
        codes, engines = self.attribute(ENGINE)
        return np.bincount(codes[self.open], minlength=len(engines))[codes] > 0

    def _forget_attributes(self) -> None:
        self.placement_version += 1
        self._attributes.clear()
        self._allowed.clear()


def _attributes(record: NodeRecord) -> tuple[object, ...]:
    declared = record.labels, record.platform, record.gpu_model
    return *declared, record.runtimes, record.is_worker, record.engine, record.machine


def _is_open(record: NodeRecord) -> bool:
    return record.status == "ready" and record.availability == "active" and record.health != "broken"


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
