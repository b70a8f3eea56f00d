"""The problem that rebalancing solves, in columns: which node runs which task, and what that costs.

Every task has a home, the node on which it currently runs. It can move to an eligible node that has room for it, and
that has fewer than the maximum number of tasks of its service. The cost consists of the load of nodes above their
safety levels, and moves.
"""

from dataclasses import dataclass

import numpy as np

from ...state.values.number_runs import Ints, Mask

UNLIMITED = 2**31 - 1
FINENESS = 16  # scales weights, which are integers, to reduce rounding errors


@dataclass(frozen=True, kw_only=True)
class Problem:
    """A fleet with N nodes, T tasks, S services and R resources. Amounts and costs are integers in the caller's
    units, and their totals must stay below 2^53, up to which floats are exact."""

    capacity: Ints  # [N, R]
    safety: Ints  # [N, R]: the load above this has a cost
    requirement: Ints  # [T, R]
    home: Ints  # [T]: the node on which a task runs
    service: Ints  # [T]
    resource_weight: Ints  # [R]: the cost of a unit beyond the safety level
    max_per_node: Ints  # [S]: the maximum number of tasks on one node
    task_move_cost: Ints  # [T]
    eligible: Mask  # [kinds, N]: the nodes to which tasks of each kind can move
    kind: Ints  # [T]: the row in `eligible`

    @property
    def nodes(self) -> int:
        return len(self.capacity)

    @property
    def tasks(self) -> int:
        return len(self.requirement)


def at_least_held(max_per_node: Ints, service: Ints, home: Ints) -> Ints:
    """int64[services]: the maximum number of tasks per node, or the existing number if that is higher."""
    most = max_per_node.copy()
    pairs, counts = np.unique(np.stack((service, home)), axis=1, return_counts=True)
    np.maximum.at(most, pairs[0], counts)
    return most
