"""The usage of each node, as last measured and including replicas placed since, for the profile `usage`.

Usage is measured in rounds, so between two of them, a node would look idle no matter what has been placed on it. A
replica that was placed after the last measurement therefore counts with the average usage of its service, until the
node answers in a later round. If the service was not measured, the replica's reservation counts or, if it reserves
nothing, the average usage of a measured service.
"""

from collections.abc import Iterable, Mapping

import numpy as np

from ...state.machine import ClusterState
from ...state.values.needs import UNLIMITED, Needs
from ...state.values.number_runs import Ints
from .gpu_demand import Floats

METRICS = ("cpu_milli", "memory_mib")
"""The metrics by which nodes are compared if no node declares a capacity for any measured resource."""


class Measured:
    """The measurements of a leader, in memory only. Empty at first."""

    def __init__(self) -> None:
        self._round = 0
        self._reported: dict[str, Mapping[str, float]] = {}
        self._of_one: dict[str, Mapping[str, float]] = {}
        self._mean: dict[str, float] | None = None
        """The average usage of a replica over all measured services, by metric. None until `_average` has computed
        it."""
        # By node, and the round in which replicas were placed.
        self._since: dict[str, dict[int, dict[str, float]]] = {}

    def __bool__(self) -> bool:
        """Whether any node has answered."""
        return bool(self._reported)

    def copy(self) -> Measured:
        """An independent copy, for plans that are not carried out."""
        other = Measured()
        other._round = self._round
        other._reported, other._of_one = dict(self._reported), dict(self._of_one)
        other._since = {
            node: {placed: dict(used) for placed, used in rounds.items()} for node, rounds in self._since.items()
        }
        return other

    def clear(self) -> None:
        self._reported, self._of_one, self._since, self._mean = {}, {}, {}, None

    # input

    def begin(self, round: int, services: Iterable[str]) -> None:
        """Start a new round. Earlier measurements do not include the replicas that are placed from now on. `services`
        were measured in the last round, and all others are forgotten."""
        self._round = round
        self._of_one = {name: self._of_one[name] for name in services if name in self._of_one}
        self._mean = None

    def node_uses(self, node: str, totals: Mapping[str, float]) -> None:
        """Record a node's total usage in this round, by metric. It includes all replicas that were placed before the
        round."""
        self._reported[node] = totals
        since = self._since.get(node)
        if since is not None:
            self._since[node] = {placed: used for placed, used in since.items() if placed >= self._round}

    def forget(self, node: str) -> None:
        """Forget the usage of a node that no longer runs anything that is measured."""
        self._reported.pop(node, None)
        self._since.pop(node, None)

    def one_uses(self, service: str, means: Mapping[str, float]) -> None:
        """Record the measured usage of one replica of a service, by metric."""
        self._of_one[service] = means
        self._mean = None

    def placed(self, state: ClusterState, nodes: Mapping[int, int], service: str, needs: Needs) -> None:
        """Count replicas of a service that start on these nodes, given by number. As long as there are no measurements,
        they are ignored, because no later round would clear them."""
        for metric, units in self.expected(service, needs).items():
            for node, count in nodes.items():
                rounds = self._since.setdefault(state.node_table().records[node].name, {})
                placed = rounds.setdefault(self._round, {})
                placed[metric] = placed.get(metric, 0.0) + units * count

    # results

    def expected(self, service: str, needs: Needs) -> Mapping[str, float]:
        """The expected usage of another replica, by metric. The best guess is the service's measured usage, then its
        reservation, and then the usage of other services."""
        known = self._of_one.get(service)
        if known is None and needs.more:
            known = {name: float(units) for name, units in needs.more}
        return self._average() if known is None else known

    def _average(self) -> Mapping[str, float]:
        if self._mean is None:
            self._mean = {}
            for means in self._of_one.values():
                for metric, units in means.items():
                    self._mean[metric] = self._mean.get(metric, 0.0) + units / len(self._of_one)
        return self._mean

    def metrics(self, state: ClusterState) -> dict[str, Floats]:
        """float64[nodes] for each metric by which nodes are compared: the capacity of each node.

        These are the measured metrics for which any node declares a capacity. For other nodes, the median is assumed.
        If no node declares any, the node with the highest usage counts as full.
        """
        table = state.node_table()
        measured = dict.fromkeys(metric for reported in self._reported.values() for metric in reported)
        found: dict[str, Floats] = {}
        for metric in table.declared_resources():
            if metric in measured:
                has = table.capacity_of(metric)
                says = (has < UNLIMITED) & (has > 0) & table.is_present
                if says.any():
                    found[metric] = np.where(says, has, np.median(has[says])).astype(np.float64)
        if not found:
            for metric in METRICS:
                if metric in measured:
                    found[metric] = np.full(table.size, max(1e-9, float(self.used(state, metric).max())))
        return found

    def used(self, state: ClusterState, metric: str) -> Floats:
        """float64[nodes]: the usage for one metric, including replicas placed since the last measurement."""
        records = state.node_table().records
        used = np.zeros(len(records))
        for number in np.flatnonzero(state.node_table().is_present).tolist():
            name = records[number].name
            reported = self._reported.get(name)
            used[number] = 0.0 if reported is None else reported.get(metric, 0.0)
            for placed in self._since.get(name, {}).values():
                used[number] += placed.get(metric, 0.0)
        return used


class Loads:
    """The load of nodes during a plan, which `placed` and `left` update."""

    def __init__(self, state: ClusterState, measured: Measured) -> None:
        self._measured = measured
        self._has = measured.metrics(state)
        self._used = {metric: measured.used(state, metric) for metric in self._has}
        self._size = state.node_table().size

    def percent(self) -> Ints:
        """int64[nodes]: the usage in percent of the capacity, for the most heavily used metric. May exceed 100."""
        level = np.zeros(self._size)
        for metric, units in self._used.items():
            np.maximum(level, units / self._has[metric], out=level)
        return np.floor(level * 100.0 + 1e-9).astype(np.int64)

    def add(self, service: str, needs: Needs, counts: Ints) -> None:
        """Add replicas of a service on each node, or remove them."""
        for metric, units in self._measured.expected(service, needs).items():
            if metric in self._used:
                self._used[metric] = self._used[metric] + units * counts

    def after(self, service: str, needs: Needs, node: int, count: int) -> int:
        """A node's percentage after adding replicas of a service, or removing them if the number is negative."""
        expected = self._measured.expected(service, needs)
        level = max(
            (
                (float(used[node]) + count * expected.get(metric, 0.0)) / float(self._has[metric][node])
                for metric, used in self._used.items()
            ),
            default=0.0,
        )
        return int(np.floor(level * 100.0 + 1e-9))
