"""Distributes replicas over free slots, and removes them from the fullest nodes, with closed formulas.

The results are the same as when placing one replica at a time. The level of free slots at which the last replica is
placed is found by binary search, so a hundred thousand replicas on five thousand nodes take a millisecond.
"""

from collections.abc import Callable, Sequence

import numpy as np

from ...state.values.number_runs import Ints

Leaf = Callable[[int, Ints], Ints]
"""(count, maximum for each node) -> int64[nodes], the number of replicas for each."""


def spread(free: Ints, count: int, slots_per_replica: int = 1, most: Ints | None = None) -> Ints:
    """int64[nodes]: how many of `count` replicas each node gets. The sum is lower if some do not fit.

    free: int64[nodes], slots. Each replica goes to the node that currently has the most free slots, and ties go to the
    first node. most: int64[nodes], the maximum for each node, or None for as many as there are slots.
    """
    size = slots_per_replica
    limit = np.maximum(free, 0) // size
    if most is not None:
        limit = np.minimum(limit, most)
    count = min(count, int(limit.sum()))
    if count <= 0:
        return np.zeros(free.size, dtype=np.int64)
    if count == 1:
        alone = np.zeros(free.size, dtype=np.int64)
        alone[np.argmax(np.where(limit > 0, free, np.int64(-1)))] = 1
        return alone

    def taken(level: int) -> Ints:
        """The replicas that each node gets while it has at least `-level` free slots."""
        landed: Ints = np.minimum(np.where(free >= -level, (free + level) // size + 1, 0), limit)
        return landed

    return _up_to(count, taken, -int(free.max()), -size)


def take_away(free: Ints, held: Ints, count: int, slots_per_replica: int = 1) -> Ints:
    """int64[nodes]: how many of `count` replicas leave each node, the exact reverse of `spread`.

    free: int64[nodes], slots; held: int64[nodes], the service's replicas. Each replica leaves the node with the fewest
    free slots that still has a replica, and ties go to the last node.
    """
    size = slots_per_replica
    count = min(count, int(held.sum()))
    if count <= 0:
        return np.zeros(free.size, dtype=np.int64)

    def taken(level: int) -> Ints:
        """The replicas that leave each node while it has at most `level` free slots."""
        return np.where(free <= level, np.minimum((level - free) // size + 1, held), 0)

    holders = held > 0
    low, high = int(free[holders].min()), int((free + held * size)[holders].max())
    return _up_to(count, taken, low, high, from_end=True)


def _up_to(count: int, taken: Callable[[int], Ints], low: int, high: int, *, from_end: bool = False) -> Ints:
    """Find the lowest level from `low` to `high` at which `taken` adds up to `count`, and return what is taken there.
    `taken` increases with the level. If the last level adds too many, only the first of its nodes count, or the last
    with `from_end`."""
    while low < high:
        middle = (low + high) // 2
        if int(taken(middle).sum()) >= count:
            high = middle
        else:
            low = middle + 1
    below = taken(low - 1)
    last = np.flatnonzero(taken(low) - below)
    below[(last[::-1] if from_end else last)[: count - int(below.sum())]] += 1
    return below


def spread_over(levels: Sequence[Ints], free: Ints, count: int, slots_per_replica: int, most: Ints, held: Ints) -> Ints:
    """Like `spread`, but first evenly over groups of nodes, including the replicas that the service already has
    (`held`).

    levels: int64[nodes] each, the number of a node's group, the coarsest level first. Without levels, this is the
    same as `spread`. Full groups leave their share to the others.
    """
    if not levels:
        return spread(free, count, slots_per_replica, most)
    groups, finer = levels[0], levels[1:]
    limit = np.minimum(np.maximum(free, 0) // slots_per_replica, most)
    shares = _fill(_sums(groups, held), _sums(groups, limit), count)
    placed = np.zeros(free.size, dtype=np.int64)
    for group in np.flatnonzero(shares).tolist():
        of = groups == group
        within = [level[of] for level in finer]
        share = int(shares[group])
        placed[of] = spread_over(within, free[of], share, slots_per_replica, most[of], held[of])
    return placed


def take_away_over(levels: Sequence[Ints], free: Ints, held: Ints, count: int, slots_per_replica: int = 1) -> Ints:
    """Like `take_away`, but from the fullest groups first, so that the remaining replicas are spread over groups as
    evenly as possible."""
    if not levels:
        return take_away(free, held, count, slots_per_replica)
    groups, finer = levels[0], levels[1:]
    shares = _drain(_sums(groups, held), count)
    taken = np.zeros(free.size, dtype=np.int64)
    for group in np.flatnonzero(shares).tolist():
        of = groups == group
        within = [level[of] for level in finer]
        taken[of] = take_away_over(within, free[of], held[of], int(shares[group]), slots_per_replica)
    return taken


def over_groups(levels: Sequence[Ints], count: int, most: Ints, held: Ints, within: Leaf) -> Ints:
    """Like `spread_over`, but `within(count, most)` selects the nodes within a group."""
    if not levels:
        return within(count, most)
    groups, finer = levels[0], levels[1:]
    shares = _fill(_sums(groups, held), _sums(groups, most), count)
    placed = np.zeros(most.size, dtype=np.int64)
    for group in np.flatnonzero(shares).tolist():
        of = groups == group
        placed += over_groups(finer, int(shares[group]), np.where(of, most, 0), np.where(of, held, 0), within)
    return placed


def from_groups(levels: Sequence[Ints], count: int, held: Ints, within: Leaf) -> Ints:
    """Like `take_away_over`, but `within(count, held)` selects the nodes within a group."""
    if not levels:
        return within(count, held)
    groups, finer = levels[0], levels[1:]
    shares = _drain(_sums(groups, held), count)
    taken = np.zeros(held.size, dtype=np.int64)
    for group in np.flatnonzero(shares).tolist():
        taken += from_groups(finer, int(shares[group]), np.where(groups == group, held, 0), within)
    return taken


def _sums(groups: Ints, numbers: Ints) -> Ints:
    return np.bincount(groups, weights=numbers).astype(np.int64)


def _fill(held: Ints, most: Ints, count: int) -> Ints:
    """Return how many replicas each group gets, if each replica goes to the group with the fewest. Ties go to the first
    group."""
    count = min(count, int(most.sum()))
    if count <= 0:
        return np.zeros(held.size, dtype=np.int64)

    def added(level: int) -> Ints:
        return np.clip(level - held, 0, most)

    return _up_to(count, added, 0, int((held + most).max()))


def _drain(held: Ints, count: int) -> Ints:
    """Return how many replicas leave each group, if each replica leaves the group with the most. Ties go to the last
    group."""
    count = min(count, int(held.sum()))
    if count <= 0:
        return np.zeros(held.size, dtype=np.int64)

    def removed(level: int) -> Ints:
        return np.maximum(held + level, 0)

    return _up_to(count, removed, -int(held.max()), 0, from_end=True)
