"""Spreads containers and processes over hosts, so that the loss of one takes as few replicas of a service as possible.

This is the default. A profile in the spec replaces it, and preferences come before it.
"""

import numpy as np

from ...state.machine import ClusterState
from ...state.specs.placeholders import names_slot
from ...state.specs.service import ServiceSpec, wanted_runtime
from ...state.specs.volumes import may_overlap
from ...state.tables.node_filters import places_left
from ...state.tables.nodes import ENGINE, NodeTable
from ...state.values.needs import needs_of
from ...state.values.number_runs import Ints, Mask
from ...state.values.records import ServiceRecord


def spreads_over_hosts(table: NodeTable, spec: ServiceSpec) -> bool:
    """Whether the replicas of this spec are spread over hosts first, and by load second."""
    is_real = table.has_real and wanted_runtime(spec) != "simulated"
    return is_real and not spec.placement.profile and len(table.attribute(ENGINE)[1]) > 1


def hosts_by_load(table: NodeTable, free: Ints) -> Ints:
    """int64[nodes]: the rank of each node's host. The host of the node with the most free slots has the lowest rank. A
    remotely controlled engine counts as a host."""
    hosts, names = table.attribute(ENGINE)
    most = np.zeros(len(names), dtype=np.int64)
    np.maximum.at(most, hosts, free)
    ranks: Ints = np.argsort(np.argsort(-most, kind="stable"))[hosts]
    return ranks


def may_move(state: ClusterState, record: ServiceRecord) -> bool:
    """Whether the service's replicas may be moved automatically. This requires that all of them run, that the spec
    states no placement preferences, and that no replica has data or an identity that its successor would lack."""
    spec, table = record.located, state.node_table()
    if record.replicas < 2 or not spreads_over_hosts(table, spec) or not may_overlap(spec):
        return False
    if spec.placement.preferences or spec.placement.affinities or spec.reservations.gpus:
        return False
    if names_slot(spec) or spec.engine_options.endpoint_mode == "dnsrr":
        return False
    if state.is_unsettled(record.number) or (record.update is not None and record.update.completed_ms is None):
        return False
    return len(state.desired_tasks(record.name).on(table.open).running()) == record.replicas


def better_node(state: ClusterState, record: ServiceRecord, among: Mask, *, evens_out: bool) -> int | None:
    """Select a node to move a replica to, on a host that has at least two replicas fewer than the fullest host. Unless
    `evens_out` is set, the new host must have no replica yet."""
    table, spec, room = state.node_table(), record.located, state.room_for(record)
    held = state.held_by_node(record.name)
    hosts = table.attribute(ENGINE)[0]
    on_host = np.bincount(hosts, weights=held)[hosts]
    fits = places_left(state.volume_table(), spec, room.fits(needs_of(spec)), lambda: held) > 0
    most = on_host.max() - 2
    nodes = np.flatnonzero(among & fits & (on_host <= (most if evens_out else min(most, 0))))
    return int(nodes[np.lexsort((-room.slots[nodes], on_host[nodes]))[0]]) if nodes.size else None
