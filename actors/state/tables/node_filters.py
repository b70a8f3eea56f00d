"""The filters that determine why a node cannot take another replica, in the order of Swarm. Each explains itself.

Ready, runtime, resources, GPUs, constraints, platform, host ports, maximum replicas per node: the first filter that
excludes a node is the reason.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

import numpy as np

from ..specs import constraints
from ..specs.service import Placement, ServiceSpec, wanted_runtime
from ..specs.volumes import volumes_in
from ..values.needs import PORT, SLOTS, Needs, needs_of
from ..values.number_runs import Ints, Mask
from ..values.records import NodeRecord
from . import gpus
from .nodes import NodeTable, Room
from .volumes import VolumeTable

TOO_FEW_SLOTS = "too few free slots"
AT_LIMIT = "maximum replicas per node reached"
NO_GPU = "no GPU"
CONSTRAINT = "constraint"
NO_VOLUME = "without its volume"
NO_RUNTIME = {"container": "no container engine", "process": "no processes enabled", "simulated": ""}
"""What a node lacks to run a replica, by the runtime of the replica."""


def places_left(volume_table: VolumeTable, spec: ServiceSpec, fits: Ints, held: Callable[[], Ints]) -> Ints:
    """int64[nodes]: how many more replicas of a service each node may take, of as many as fit. `held` counts those that
    each has, and is only called where their number is limited."""
    nodes = volume_table.nodes
    volumes = _held_volumes(spec)
    may = nodes.suitable(spec) & volume_table.with_all(volumes) if volumes else nodes.suitable(spec)
    return within_limit(spec.placement, np.where(may, fits, 0), held)


def _held_volumes(spec: ServiceSpec) -> tuple[str, ...]:
    """The volumes at whose place all replicas run. Members of a database have places of their own."""
    return () if spec.standbys else volumes_in(spec.placement)


def within_limit(placement: Placement, most: Ints, held: Callable[[], Ints]) -> Ints:
    """int64[nodes]: at most `most` more replicas for each node, within `max_replicas_per_node`. `held` counts those
    that each has."""
    limit = placement.max_replicas_per_node
    return np.minimum(most, np.maximum(limit - held(), 0)) if limit else most


class NodeFilters:
    """The filters, applied to all nodes for another replica of a service. `held` counts the replicas that each node
    has, and is only called where their number is limited."""

    def __init__(self, volumes: VolumeTable, room: Room, spec: ServiceSpec, held: Callable[[], Ints]) -> None:
        nodes = volumes.nodes
        self._nodes, self._volumes, self._room = nodes, volumes, room
        self._needs, self._placement = needs_of(spec), spec.where
        self._held = held() if self._placement.max_replicas_per_node else np.zeros(nodes.size, dtype=np.int64)
        self._failed: list[tuple[str, Mask]] = []
        """The kinds of filters, each with the nodes that it is the first to exclude."""
        left = nodes.is_present.copy()
        for kind, is_met in _filters(volumes, room, spec, self._held):
            stopped = left & ~is_met
            if stopped.any():
                self._failed.append((kind, stopped))
                left &= is_met
        self.passed = nodes.count(left)
        """The number of nodes that can take the replica."""

    def counts(self, *, is_recorded: bool = False) -> dict[str, int]:
        """The number of the other nodes for each kind of filter. is_recorded: the kinds are the same in all versions,
        of which earlier ones did not name constraints."""
        counts: dict[str, int] = {}
        for kind, nodes in self._failed:
            kind = "constraints not met" if is_recorded and kind.startswith(CONSTRAINT) else kind
            counts[kind] = counts.get(kind, 0) + self._nodes.count(nodes)
        return counts

    def first_failed(self, node: NodeRecord) -> str:
        """The kind of the first filter that excludes the node. Empty if none does."""
        return next((kind for kind, nodes in self._failed if nodes[node.number]), "")

    def reason(self, node: NodeRecord) -> str:
        """The same with details: how much the node lacks, or which constraint it does not satisfy."""
        nodes, room, number, kind = self._nodes, self._room, node.number, self.first_failed(node)
        needs, placement = self._needs, self._placement
        if kind in ("", TOO_FEW_SLOTS):
            told = f"{int(room.free(SLOTS)[number])} of {node.capacity} slots free"
            return f"{told}, {needs.slots} needed" if kind else told
        if kind.startswith(NO_VOLUME):
            volume = kind.removeprefix(f"{NO_VOLUME} ")
            return f"its volume {volume} is {self._volumes.where(volume)}"
        if kind in NO_RUNTIME.values():
            return f"{kind} (it offers {' and '.join(node.runtimes) or 'simulated replicas only'})"
        if kind in ("down", "broken", "draining", "paused", "different platform"):
            os, arch = node.platform
            return f"different platform: {os or 'unknown'}/{arch or 'unknown'}" if "platform" in kind else kind
        if kind.startswith(CONSTRAINT):
            return "; ".join(_broken(nodes, placement, number))
        if kind == AT_LIMIT:
            return f"{int(self._held[number])} replicas here, at most {placement.max_replicas_per_node} per node"
        if kind.startswith("port "):
            return kind
        if needs.gpus and kind.startswith((NO_GPU, "no whole GPU", "fewer than ")):
            return _gpu_detail(room, needs, number, kind)
        resource, units = next((name, units) for name, units in needs.more if kind == f"too little {name}")
        has = nodes.capacities(node).get(resource, 0)
        return f"{int(room.free(resource)[number])} of {has} {resource} free, {units} needed"


def _filters(volumes: VolumeTable, room: Room, spec: ServiceSpec, held: Ints) -> Iterator[tuple[str, Mask]]:
    """(kind, bool[nodes]: whether the filter accepts the node), one after the other."""
    nodes = volumes.nodes
    needs, placement = needs_of(spec), spec.where
    yield "down", nodes.ready
    yield "broken", ~nodes.with_health("broken")
    stays = volumes.staying(volumes_in(placement))
    yield "draining", ~nodes.draining | stays
    yield "paused", nodes.open | stays
    if nodes.minds_runtime(spec):
        yield NO_RUNTIME[wanted_runtime(spec)], nodes.running(spec)
    for volume in _held_volumes(spec):
        yield f"{NO_VOLUME} {volume}", volumes.holding(volume)
    yield TOO_FEW_SLOTS, room.free(SLOTS) >= needs.slots
    ports = [name for name, _ in needs.more if name.startswith(PORT)]
    for name, units in needs.more:
        if name not in ports:
            yield f"too little {name}", room.free(name) >= units
    if needs.gpus:
        yield from _gpu_filters(room, needs)
    if not nodes.meeting(placement).all():
        for rule in placement.all_constraints:
            yield f"{CONSTRAINT} {rule[:80]} not met", nodes.meeting(Placement(constraints=(rule,)))
    yield "different platform", nodes.on_platform(placement)
    for name in ports:
        yield f"port {_port(name)} in use", room.free(name) >= 1
    if placement.max_replicas_per_node:
        yield AT_LIMIT, held < placement.max_replicas_per_node


def _gpu_filters(room: Room, needs: Needs) -> Iterator[tuple[str, Mask]]:
    devices, free = room.devices, room.gpu_free()
    yield NO_GPU, devices.count > 0
    will_do = devices.will_do(needs)
    if needs.gpu_models:
        yield f"{NO_GPU} of model {' or '.join(needs.gpu_models)}", will_do
    here = free[:, room.open & will_do]
    if needs.gpus == 1:
        most = int(here.max(initial=0))
        size = "no whole GPU" if needs.gpu_milli == gpus.WHOLE else f"{NO_GPU} with {needs.gpu_milli} milli"
        kind = f"{size} free ({most} milli at most)"
    else:
        most = int(np.count_nonzero(here >= needs.gpu_milli, axis=0).max(initial=0))
        size = "whole GPUs free" if needs.gpu_milli == gpus.WHOLE else f"GPUs with {needs.gpu_milli} milli free"
        kind = f"fewer than {needs.gpus} {size} ({most} at most)"
    yield kind, np.count_nonzero(free >= needs.gpu_milli, axis=0) >= needs.gpus


def _gpu_detail(room: Room, needs: Needs, number: int, kind: str) -> str:
    model = room.devices.models[int(room.devices.model[number])] or "unknown"
    if kind == NO_GPU:
        return kind
    if "of model" in kind:
        return f"GPUs of model {model}, {' or '.join(needs.gpu_models)} needed"
    free = sorted(room.gpu_free()[:, number][: int(room.devices.count[number])].tolist(), reverse=True)
    return f"GPUs with {', '.join(map(str, free))} milli free, {needs.gpus} with {needs.gpu_milli} needed"


def _broken(nodes: NodeTable, placement: Placement, number: int) -> Iterator[str]:
    for rule in placement.all_constraints:
        parsed = constraints.parse(rule)
        codes, values = nodes.attribute(parsed.attribute)
        value = values[int(codes[number])]
        if not parsed.is_met(value):
            name = parsed.attribute.removeprefix(constraints.LABELS)
            what = f"the label {name}" if parsed.attribute.startswith(constraints.LABELS) else parsed.attribute
            yield f"{what} is {value or 'not set'} ({rule})"


def _port(resource: str) -> str:
    protocol, number = resource[len(PORT) :].split("/")
    return f"{number}/{protocol}"
