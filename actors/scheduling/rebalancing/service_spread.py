"""Moves that spread each service more evenly: over the groups of nodes that it prefers, and over the nodes in them.

The load may be even although all replicas of a service are in one zone, or on one node, whose loss would take them all.
A replica only leaves a group or node that exceeds its even share by more than half a replica, and only if the move
brings both the source and the target closer to their shares.
"""

from collections.abc import Iterator

import msgspec
import numpy as np
import numpy.typing as npt

from ...state.values.number_runs import Ints, Mask

Floats = npt.NDArray[np.float64]


class ServiceSpread(msgspec.Struct, frozen=True, kw_only=True):
    """A service on the relevant nodes, in columns.

    held: int64[nodes], its replicas; may: bool[nodes], where more can go; movable: int64[nodes], how many could
    leave. levels: the group of every node for each preference, the coarsest first. Each finer group is within a
    single coarser one. weight: int64[nodes], the proportions in which replicas are spread over the nodes of a group.
    """

    held: Ints
    may: Mask
    movable: Ints
    levels: tuple[Ints, ...]
    weight: Ints
    load: Floats


def next_move(service: ServiceSpread, *, between_nodes: bool = True) -> tuple[int, int] | None:
    """(source, target) of the best move for the spread of the service, or None if it cannot be improved.

    between_nodes: also consider moves between the nodes of a group.
    """
    above = np.zeros(service.held.size, dtype=np.int64)
    for groups in service.levels:
        found = _between(service, above, groups, None)
        if found is not None:
            return found
        above = groups
    if not between_nodes:
        return None
    return _between(service, above, np.arange(service.held.size), service.weight)


def _between(service: ServiceSpread, above: Ints, groups: Ints, weight_of: Ints | None) -> tuple[int, int] | None:
    """A move between two groups within the same coarser group. They should have equal numbers, or numbers in
    proportion to their weights."""
    is_used = service.may | (service.held > 0)
    for parent in np.unique(above[service.held > 0]).tolist():
        here = np.flatnonzero((above == parent) & is_used)
        names, which = np.unique(groups[here], return_inverse=True)
        if names.size < 2:
            continue
        held = np.bincount(which, weights=service.held[here], minlength=names.size)
        weight = np.ones(names.size) if weight_of is None else weight_of[names].astype(np.float64)
        share = held.sum() * weight / max(float(weight.sum()), 1.0)
        for source, target in _pairs(held - share):
            leaves = here[(which == source) & (service.movable[here] > 0)]
            comes = here[(which == target) & service.may[here]]
            if leaves.size and comes.size:
                return (
                    int(leaves[np.lexsort((-service.load[leaves], -service.held[leaves]))[0]]),
                    int(comes[np.lexsort((service.load[comes], service.held[comes]))[0]]),
                )
    return None


MOST_GROUPS = 8
"""The most groups to examine on each side: with too many replicas, and with too few."""


def _pairs(over: Floats) -> Iterator[tuple[int, int]]:
    """(a group above its share, one that can take more), starting with the largest differences."""
    order = np.argsort(-over, kind="stable").tolist()
    for source in order[:MOST_GROUPS]:
        for target in reversed(order[-MOST_GROUPS:]):
            if over[source] > 0.5 and over[source] - over[target] > 1 + 1e-9:
                yield source, target
