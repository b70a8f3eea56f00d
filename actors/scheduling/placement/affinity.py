"""Ranks nodes by the affinities of a service, in groups with the same sum of weights, best first."""

from collections.abc import Iterator, Mapping

import numpy as np

from ...state.machine import ClusterState
from ...state.specs import constraints
from ...state.specs.service import Placement
from ...state.values.number_runs import Ints, Mask

Started = Mapping[str, Ints]
"""The replicas that a plan starts on each node, by service. The state does not contain them yet."""


def weights(state: ClusterState, placement: Placement, started: Started) -> Ints:
    """int64[nodes]: the sum of the weights of all affinities that each node satisfies."""
    table = state.node_table()
    total = np.zeros(table.size, dtype=np.int64)
    for affinity in placement.affinities:
        if affinity.service:
            held = state.held_by_node(affinity.service)
            if affinity.service in started:
                held = held + started[affinity.service]
            total += affinity.weight * (held > 0)
        else:
            rule = constraints.parse(affinity.constraint)
            total += affinity.weight * table.having(rule.attribute, rule.is_met)
    return total


def tiers(weight: Ints, among: Mask) -> Iterator[Mask]:
    """bool[nodes] for each sum of weights, the highest first."""
    for value in np.unique(weight[among])[::-1].tolist():
        yield among & (weight == value)
