"""The filters that determine why a node cannot take another replica, in the order of Swarm. Each explains itself.

Ready, runtime, resources, GPUs, constraints, platform, host ports, maximum replicas per node: the first filter that
excludes a node is the reason.
"""

from collections.abc import Callable, Iterator

import numpy as np

from ...causes.delays import Filter
from ..specs import constraints
from ..specs.service import Placement, ServiceSpec, wanted_runtime
from ..specs.taken_over import why_stays
from ..specs.volumes import volumes_in
from ..values.needs import PORT, SLOTS, Needs, needs_of
from ..values.number_runs import Ints, Mask
from ..values.records import NodeRecord
from . import gpus
from .nodes import NodeTable, Room
from .volumes import VolumeTable


def places_left(volume_table: VolumeTable, spec: ServiceSpec, fits: Ints, held: Callable[[], Ints]) -> Ints:
    """int64[nodes]: how many more replicas of a service each node may take, but no more than `fits`. `held` counts each
    node's replicas, and is only called if their number is limited."""
    nodes = volume_table.nodes
    volumes = _held_volumes(spec)
    may = nodes.suitable(spec) & volume_table.with_all(volumes) if volumes else nodes.suitable(spec)
    return within_limit(spec.placement, np.where(may, fits, 0), held)


def _held_volumes(spec: ServiceSpec) -> tuple[str, ...]:
    """Return the volumes whose location determines where all replicas run. There are none for a database with standbys,
    whose members are placed individually."""
    return () if spec.standbys else volumes_in(spec.placement)


def within_limit(placement: Placement, most: Ints, held: Callable[[], Ints]) -> Ints:
    """int64[nodes]: how many more replicas each node may take, limited by `most` and by `max_replicas_per_node`. `held`
    counts the replicas that each node already has."""
    limit = placement.max_replicas_per_node
    return np.minimum(most, np.maximum(limit - held(), 0)) if limit else most


class NodeFilters:
    """The filters, applied to all nodes for another replica of a service. `held` counts the replicas that each node
    has, and is only called where their number is limited."""

    def __init__(self, volumes: VolumeTable, room: Room, spec: ServiceSpec, held: Callable[[], Ints]) -> None:
        nodes = volumes.nodes
        self._nodes, self._volumes, self._room = nodes, volumes, room
        self._needs, self._placement = needs_of(spec), spec.where
        self._why_stays = why_stays(spec)
        self._held = held() if self._placement.max_replicas_per_node else np.zeros(nodes.size, dtype=np.int64)
        self._failed: list[tuple[Filter, Mask]] = []
        """The filters, each with the nodes that it is the first to exclude."""
        left = nodes.is_present.copy()
        for node_filter, is_met in _filters(volumes, room, spec, self._held):
            stopped = left & ~is_met
            if stopped.any():
                self._failed.append((node_filter, stopped))
                left &= is_met
        self.passed = nodes.count(left)
        """The number of nodes that can take the replica."""

    def counts(self, *, is_recorded: bool = False) -> dict[Filter, int]:
        """Count the nodes that each filter excludes. With `is_recorded`, all constraints count as one filter, so that
        the result is the same in all versions: earlier versions did not name individual constraints."""
        counts: dict[Filter, int] = {}
        for failed, nodes in self._failed:
            failed = Filter("constraints") if is_recorded and failed.kind == "constraint" else failed
            counts[failed] = counts.get(failed, 0) + self._nodes.count(nodes)
        return counts

    def first_failed(self, node: NodeRecord) -> Filter | None:
        """The first filter that excludes the node."""
        return next((failed for failed, nodes in self._failed if nodes[node.number]), None)

    def reason(self, node: NodeRecord) -> str:
        """Say why a node cannot take the replica: how much it lacks, or which constraint it does not satisfy."""
        nodes, room, number, failed = self._nodes, self._room, node.number, self.first_failed(node)
        needs, placement = self._needs, self._placement
        if failed is None or failed.kind == "slots":
            told = f"{int(room.free(SLOTS)[number])} of {node.capacity} slots free"
            return told if failed is None else f"{told}, {needs.slots} needed"
        match failed.kind:
            case "volume":
                return f"its volume {failed.subject} is {self._volumes.where(failed.subject)}"
            case "runtime":
                return f"{failed} (it offers {' and '.join(node.runtimes) or 'simulated replicas only'})"
            case "platform":
                os, arch = node.platform
                return f"{failed}: {os or 'unknown'}/{arch or 'unknown'}"
            case "constraint":
                return "; ".join(_broken(nodes, placement, number))
            case "tie":
                return f"it is tied to {failed.subject} (placement.tied_to)"
            case "takeover":
                return f"it stays on {failed.subject}: {self._why_stays}"
            case "limit":
                return f"{int(self._held[number])} replicas here, at most {placement.max_replicas_per_node} per node"
            case "gpu-model":
                model = room.devices.models[int(room.devices.model[number])] or "unknown"
                return f"GPUs of model {model}, {failed.subject} needed"
            case "gpu-room":
                return _describe_free_gpus(room, needs, number)
            case "resource":
                resource, has = failed.subject, nodes.capacities(node).get(failed.subject, 0)
                units = dict(needs.more)[resource]
                return f"{int(room.free(resource)[number])} of {has} {resource} free, {units} needed"
        return str(failed)


def _filters(volumes: VolumeTable, room: Room, spec: ServiceSpec, held: Ints) -> Iterator[tuple[Filter, Mask]]:
    """(filter, bool[nodes]: whether it accepts the node), one after the other."""
    nodes = volumes.nodes
    needs, placement = needs_of(spec), spec.where
    yield Filter("down"), nodes.ready
    yield Filter("broken"), ~nodes.with_health("broken")
    stays = volumes.staying(volumes_in(placement)) | nodes.keeping(placement)
    yield Filter("draining"), ~nodes.draining | stays
    yield Filter("paused"), nodes.open | stays
    if nodes.minds_runtime(spec):
        yield Filter("runtime", wanted_runtime(spec)), nodes.running(spec)
    for volume in _held_volumes(spec):
        yield Filter("volume", volume), volumes.holding(volume)
    yield Filter("slots"), room.free(SLOTS) >= needs.slots
    ports = [name for name, _ in needs.more if name.startswith(PORT)]
    for name, units in needs.more:
        if name not in ports:
            yield Filter("resource", name), room.free(name) >= units
    if needs.gpus:
        yield from _gpu_filters(room, needs)
    if spec.engine_options.shares_gpus:
        yield Filter("gpu"), nodes.likely_with_gpus()
    if not nodes.meeting(placement).all():
        for rule in placement.constraints:
            yield Filter("constraint", rule[:80]), nodes.meeting(Placement(constraints=(rule,)))
        if placement.tied_to:
            yield Filter("tie", ", ".join(placement.tied_to)[:80]), nodes.meeting(Placement(tied_to=placement.tied_to))
        for names in placement.nodes_of_docker:
            yield Filter("takeover", ", ".join(names)[:80]), nodes.meeting(Placement(tied_to=names))
    yield Filter("platform"), nodes.on_platform(placement)
    for name in ports:
        yield Filter("port", _port(name)), room.free(name) >= 1
    if placement.max_replicas_per_node:
        yield Filter("limit"), held < placement.max_replicas_per_node


def _gpu_filters(room: Room, needs: Needs) -> Iterator[tuple[Filter, Mask]]:
    devices, free = room.devices, room.gpu_free()
    yield Filter("gpu"), devices.count > 0
    has_model = devices.has_model(needs)
    if needs.gpu_models:
        yield Filter("gpu-model", " or ".join(needs.gpu_models)), has_model
    here = free[:, room.open & has_model]
    if needs.gpus == 1:
        most = int(here.max(initial=0))
        size = "no whole GPU" if needs.gpu_milli == gpus.WHOLE else f"no GPU with {needs.gpu_milli} milli"
        lack = f"{size} free ({most} milli at most)"
    else:
        most = int(np.count_nonzero(here >= needs.gpu_milli, axis=0).max(initial=0))
        size = "whole GPUs free" if needs.gpu_milli == gpus.WHOLE else f"GPUs with {needs.gpu_milli} milli free"
        lack = f"fewer than {needs.gpus} {size} ({most} at most)"
    yield Filter("gpu-room", lack), np.count_nonzero(free >= needs.gpu_milli, axis=0) >= needs.gpus


def _describe_free_gpus(room: Room, needs: Needs, number: int) -> str:
    free = sorted(room.gpu_free()[:, number][: int(room.devices.count[number])].tolist(), reverse=True)
    return f"GPUs with {', '.join(map(str, free))} milli free, {needs.gpus} with {needs.gpu_milli} needed"


def _broken(nodes: NodeTable, placement: Placement, number: int) -> Iterator[str]:
    for rule in placement.constraints:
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
