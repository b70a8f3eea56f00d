"""Determines which volumes have to move together, and whether the replicas that use them could run on another
engine."""

from collections.abc import Collection, Iterator

import msgspec

from ..specs.volumes import SLOT, Located, of_slot
from ..tables.node_filters import NodeFilters, places_left
from ..tables.nodes import Room
from ..tables.versions import older_templates
from ..tables.volume_places import volumes_at
from ..values.records import NodeRecord
lazy from ..tables.cluster_tables import ClusterTables
lazy from ..tables.services import Service


def connected(tables: ClusterTables, volume: str) -> tuple[str, ...]:
    """List this volume, and all others with data that replicas use together with it, directly or through others."""
    known = {name: None for name in tables.volumes.known_volumes() if tables.volumes.copies(name)}
    groups = [group for service in tables.services for _, group in _used_together(service, known)]
    groups += [pool.volumes for pool in tables.volumes.pools.values()]
    found, before = {volume: None}, 0
    while len(found) > before:
        before = len(found)
        for group in groups:
            if any(name in found for name in group):
                found |= dict.fromkeys(group)
    return tuple(sorted(found))


def _used_together(service: Service, known: Collection[str]) -> Iterator[tuple[int, tuple[str, ...]]]:
    """Yield each slot with the `known` volumes that its replica mounts. Slot 0 stands for all slots if they mount the
    same volumes."""
    for version in dict.fromkeys([service.template, *older_templates(service)]):
        volumes = volumes_at(service, version)
        slots = [0]
        if any(SLOT in name for name in volumes):
            slots = sorted(dict.fromkeys([slot for name in known for slot in _slots(name, volumes)]))
        for slot in slots:
            mounted = of_slot(volumes, slot)
            yield slot, tuple([name for name in mounted if name in known])


def _slots(name: str, volumes: tuple[str, ...]) -> Iterator[int]:
    """The slots whose replicas mount the volume with this name."""
    for volume in volumes:
        first, slot, last = volume.partition(SLOT)
        number = name.removeprefix(first).removesuffix(last)
        if slot and number.isdecimal() and name == f"{first}{number}{last}":
            yield int(number)


def why_not_there(tables: ClusterTables, volumes: tuple[str, ...], node: NodeRecord) -> str:
    """Why the replicas that use these volumes could not all run on the engine of this node. Empty if they could."""
    nodes = tables.nodes
    there = nodes.using(nodes.engine_of(node.number)) & nodes.is_present
    if not (there & nodes.open).any():
        states = {"drain": "is being drained", "pause": "is paused"}
        state = "is down" if node.status == "down" else states.get(node.availability, "is not available")
        return f"{node.name} {state}"
    room = nodes.room()
    room.open = room.open & there
    for service in tables.services:
        count = _replicas_with(service, volumes)
        if count:
            why = _why_no_room(tables, room, service, count, node)
            if why:
                return why
    return ""


def _replicas_with(service: Service, volumes: tuple[str, ...]) -> int:
    """The number of replicas that use any of these volumes."""
    slots = dict.fromkeys([slot for slot, group in _used_together(service, volumes) if group])
    return service.replicas if 0 in slots else len([slot for slot in slots if slot <= service.replicas])


def _why_no_room(tables: ClusterTables, room: Room, service: Service, count: int, node: NodeRecord) -> str:
    """Subtract the resources of these replicas from `room` and return an empty string, or explain why they do not
    fit."""
    nodes, volumes, spec = tables.nodes, tables.volumes, service.located
    if isinstance(spec.placement, Located):
        spec = msgspec.structs.replace(spec, placement=msgspec.structs.replace(spec.placement, volumes=()))
    held = tables.replicas_of(service).per_node(nodes.size)
    fits = places_left(volumes, spec, room.fits(service.needs), lambda: held)
    if int(fits.sum()) >= count:
        room.take_first(service.needs, count, fits)
        return ""
    filters = NodeFilters(volumes, room, spec, lambda: held)
    if filters.first_failed(node):
        return f"{service.name} cannot run on {node.name}: {filters.reason(node)}"
    return f"{node.name} has room for {int(fits.sum())} of {count} replicas of {service.name}"
