"""Applies commands about nodes: adding, removing, new addresses, reachability, and settings."""

import msgspec

from ..rules import Rules
from ..services import nested
from ..services.image_lookups import forget_node
from ..tables import gpus
from ..tables.cluster_tables import ClusterTables, Handlers
from ..tables.successors import nodes_of_next
from ..values import commands as c
from ..values.changes import Change
from ..values.needs import SLOTS
from ..values.records import NodeRecord, Outcome, Refused


def add_node(tables: ClusterTables, change: Change, command: c.AddNode) -> Outcome:
    """Add a node with the status `ready`."""
    tables.follow_rules(command.rules)
    nodes = tables.nodes
    known = nodes.find(command.name)
    if known is not None:
        return _add_known_node(known, command)
    taken = nodes.at(command.host, command.port)
    if taken is not None:
        address = f"{command.host}:{command.port}"
        raise Refused("address-taken", f"{address} is {taken.name}'s address; choose another port")
    fault = _fault_of(command.capacity, command.resources)
    if fault:
        raise Refused("invalid", f"{command.name}: {fault}")
    has_nested = tables.rules < Rules.NESTED_CLUSTERS_SPAN_HOSTS and tables.services.nested()
    if has_nested and any(node.host_id != command.host_id for node in nodes.present()):
        raise Refused("invalid", nested.ONE_HOST)
    record = NodeRecord(
        number=len(nodes.records),
        name=command.name,
        host=command.host,
        port=command.port,
        capacity=command.capacity,
        labels=command.labels,
        resources=dict(sorted(command.resources.items())),
        platform=command.platform,
        gpu_model=command.gpu_model,
        host_id=command.host_id,
    )
    tables.add_node(record, change.index)
    change.emit("node-added", name=record.name, capacity=record.capacity)
    return Outcome(nodes=True)


def _add_known_node(known: NodeRecord, command: c.AddNode) -> Outcome:
    same = (known.host, known.port, known.capacity, known.labels, known.host_id)
    if same == (command.host, command.port, command.capacity, command.labels, command.host_id):
        return Outcome(duplicate=True)
    raise Refused("exists", f"node {command.name} already exists; remove it first or choose another name")


def remove_node(tables: ClusterTables, change: Change, command: c.RemoveNode) -> Outcome:
    number = tables.nodes.known(command.name).number
    if len(tables.nodes.present()) == 1:
        raise Refused("last-node", f"{command.name} is the last node; remove the cluster instead")
    lost = tables.remove_node(change, number)
    forget_node(tables, change, number)
    change.emit("node-removed", name=command.name, replicas=lost)
    return Outcome(nodes=True, services=bool(lost))


def move_nodes(tables: ClusterTables, change: Change, command: c.MoveNodes) -> Outcome:
    nodes = tables.nodes
    moved = {
        name: (host, port)
        for name, host, port in command.addresses
        if (record := nodes.find(name)) is not None and (record.host, record.port) != (host, port)
    }
    if not moved:
        return Outcome(duplicate=True)
    after = [moved.get(record.name, (record.host, record.port)) for record in nodes.present()]
    with_port = [address for address in after if address[1] is not None]
    if len(with_port) > len(dict.fromkeys(with_port)):
        raise Refused("address-taken", "two nodes would have the same address; choose another port")
    nodes.move(moved)
    tables.mark_for_recount(tables.services.all)  # Constraints may name addresses.
    for name, (host, port) in moved.items():
        change.emit("node-moved", name=name, host=host, port=port)
    return Outcome(nodes=True)


def set_node_status(tables: ClusterTables, change: Change, command: c.SetNodeStatus) -> Outcome:
    """Record that a node no longer responds, responds again, or has a different health."""
    record = tables.nodes.known(command.name)
    if (record.status, record.health) == (command.status, command.health):
        return Outcome(duplicate=True)
    concerned = tables.set_node(msgspec.structs.replace(record, status=command.status, health=command.health))
    change.touch(nodes_of_next(tables, tables.tasks.of_node(record.number)))
    if command.status == "down" or command.health == "broken":
        forget_node(tables, change, record.number)
    if record.health != command.health and (command.status == "ready" or command.health != "healthy"):
        change.emit(f"node-{command.health}", name=command.name)
    if record.status != command.status:
        change.emit(f"node-{command.status}", name=command.name, replicas=concerned)
    return Outcome(nodes=True, services=bool(concerned))


def announce_restart(tables: ClusterTables, change: Change, command: c.AnnounceRestart) -> Outcome:
    for record in [tables.nodes.known(name) for name in command.nodes]:
        tables.nodes.set(msgspec.structs.replace(record, is_restarting=True))
    return Outcome(nodes=True)


def update_node(tables: ClusterTables, change: Change, command: c.UpdateNode) -> Outcome:
    record = tables.nodes.known(command.name)
    capacity = record.capacity if command.capacity is None else command.capacity
    resources = record.resources if command.resources is None else command.resources
    fault = _fault_of(capacity, resources) or _below_load(tables, record, capacity, resources)
    if fault:
        raise Refused("invalid", f"{command.name}: {fault}")
    new = msgspec.structs.replace(
        record,
        labels=record.labels if command.labels is None else tuple(sorted(command.labels)),
        capacity=capacity,
        resources=dict(sorted(resources.items())),
        platform=record.platform if command.platform is None else command.platform,
        gpu_model=record.gpu_model if command.gpu_model is None else command.gpu_model,
    )
    if command.availability is not None:
        is_gentle = command.availability == "drain"
        new = msgspec.structs.replace(
            new,
            availability=command.availability,
            drain_parallel=command.drain_parallel if is_gentle else 0,
            drain_deadline_s=command.drain_deadline_s if is_gentle else None,
            drain_ms=None,
            moves_volumes=is_gentle and command.moves_volumes,
            displaced=_list_displaced(tables, record) if is_gentle else (),
        )
    tries_again = command.moves_volumes and tables.volumes.moving.forget_failed(tables.nodes.engine_of(record.number))
    if new == record and not tries_again:
        return Outcome(duplicate=True)
    concerned = tables.set_node(new)
    change.emit(
        "node-updated",
        name=new.name,
        availability=new.availability,
        labels=dict(new.labels),
        replicas=concerned,
    )
    return Outcome(nodes=True, services=bool(concerned))


def _list_displaced(tables: ClusterTables, record: NodeRecord) -> tuple[tuple[str, int], ...]:
    """List the services whose successors a drain waits for. A repeated drain still lists the services that have left
    the node."""
    if tables.rules < Rules.DRAINS_ARE_RECORDED:
        return ()
    displaced = dict(record.displaced)
    for number in tables.tasks.of_node(record.number).desired().service_numbers():
        service, running = tables.services.all[number], tables.running.get(number, 0)
        if service.spec.mode == "replicated" and running > displaced.get(service.name, 0):
            displaced[service.name] = running
    return tuple(displaced.items())


def _fault_of(capacity: int, resources: dict[str, int]) -> str:
    for name, units in {SLOTS: capacity, **resources}.items():
        if not 0 <= units <= c.MAX_CAPACITY:
            what = "capacity" if name == SLOTS else name
            return f"{what} {units}; use 0 to {c.MAX_CAPACITY}"
    return ""


def _below_load(tables: ClusterTables, record: NodeRecord, capacity: int, resources: dict[str, int]) -> str:
    """Say which resource would be exceeded with this capacity, or return "". A node cannot have less than its replicas
    use."""
    if (capacity, resources) == (record.capacity, record.resources):
        return ""
    after = tables.nodes.capacities(msgspec.structs.replace(record, capacity=capacity, resources=resources))
    taken = tables.nodes.taken(record.number)
    touched = [name for name in taken if name.startswith(gpus.DEVICE)]
    for name, units in taken.items():
        if units > after[name] and name not in touched:
            return f"{units} {name} are taken, more than {after[name]}; drain the node first"
    if any(not after[name] for name in touched):
        return f"tasks hold devices beyond the first {after[gpus.GPUS]}; drain the node first"
    return ""


def set_deadlines(tables: ClusterTables) -> None:
    """Set the deadlines of new drains. That waits until the cluster clock next advances, because users' requests
    contain no reliable time."""
    if not tables.nodes.has_draining:
        return
    for record in tables.nodes.present():
        if record.availability == "drain" and record.drain_deadline_s is not None and record.drain_ms is None:
            until = tables.clock_ms + round(record.drain_deadline_s * 1_000)
            tables.nodes.set(msgspec.structs.replace(record, drain_ms=until))


HANDLERS: Handlers = {
    c.AddNode: add_node,
    c.UpdateNode: update_node,
    c.RemoveNode: remove_node,
    c.MoveNodes: move_nodes,
    c.SetNodeStatus: set_node_status,
    c.AnnounceRestart: announce_restart,
}
