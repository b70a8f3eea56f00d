"""An assignment that changes move by move, with its cost kept up to date.

One call calculates the cost of a task on every node at once, and another the cost of exchanging it with every other
task. This makes numpy fast enough for a search. Amounts are integers in floats, which are exact (see Problem).
"""

from collections.abc import Iterable

import numpy as np
import numpy.typing as npt

from .problem import UNLIMITED, Problem

Floats = npt.NDArray[np.float64]


class Layout:
    """Tracks the node of every task, initially its home, and the exact `cost` of this assignment. A task that has moved
    can only return home."""

    def __init__(self, fleet: Problem) -> None:
        self.fleet = fleet
        self.place = fleet.home.copy()
        self.need = _floats(fleet.requirement.T)
        self.room = _floats(fleet.capacity.T) - self._on_nodes(self.need)
        self._set_levels(-fleet.safety.T, self.need, fleet.resource_weight)
        # Only services with a limit have a row of counts. All others share the last one, which stays 0.
        limited = np.flatnonzero(fleet.max_per_node < UNLIMITED)
        row_of = np.full(fleet.max_per_node.size, limited.size, dtype=np.int64)
        row_of[limited] = np.arange(limited.size)
        self._row = row_of[fleet.service]
        self._limit = np.append(fleet.max_per_node[limited], UNLIMITED)
        self._held = np.zeros((limited.size + 1, fleet.nodes), dtype=np.int32)
        np.add.at(self._held, (self._row, self.place), 1)
        self._held[-1] = 0

    def _set_levels(self, empty: Iterable[object], steps: Iterable[object], weights: Iterable[object]) -> None:
        """Define the levels. A level is a quantity that incurs a cost when it is above 0, such as the load of a
        resource beyond its safety level. For each level, `empty` is its value on each node without tasks, `steps` is
        how much each task raises it, and `weights` is the cost of a unit."""
        self._step = _floats(steps)
        self._level = _floats(empty) + self._on_nodes(self._step)
        self._weight = _floats(weights)
        self.node_cost = self._weight @ np.maximum(self._level, 0.0)
        self.cost = float(self.node_cost.sum())

    def _on_nodes(self, amounts: Floats) -> Floats:
        """float64[rows, N]: the sums of these amounts of each task on each node."""
        return _floats([np.bincount(self.place, weights=row, minlength=self.fleet.nodes) for row in amounts])

    def prices(self, task: int) -> Floats:
        """float64[N]: how much the cost would change if the task moved to each node. Infinite if it may not."""
        here, row, step = int(self.place[task]), self._row[task], self._step[:, task]
        price: Floats = self._weight @ np.maximum(self._level + step[:, None], 0.0) - self.node_cost
        price += self._weight @ np.maximum(self._level[:, here] - step, 0.0) - self.node_cost[here]
        price += self.fleet.task_move_cost[task]
        barred = (self.room < self.need[:, task, None]).any(axis=0)
        barred |= ~self.fleet.eligible[self.fleet.kind[task]]
        barred |= self._held[row] >= self._limit[row]
        barred[here] = True
        price[barred] = np.inf
        return price

    def exchange_prices(self, task: int) -> Floats:
        """float64[T]: how much the cost would change if the task were exchanged with each other one. Infinite if that
        is not allowed."""
        fleet, here, there, row = self.fleet, int(self.place[task]), self.place, self._row[task]
        change = self._step - self._step[:, task, None]
        price: Floats = self._weight @ np.maximum(self._level[:, here, None] + change, 0.0)
        price += self._weight @ np.maximum(self._level[:, there] - change, 0.0)
        price += fleet.task_move_cost + fleet.task_move_cost[task]
        price -= self.node_cost[there] + self.node_cost[here]
        more = self.need - self.need[:, task, None]
        barred = (more > self.room[:, here, None]).any(axis=0)
        barred |= (-more > self.room[:, there]).any(axis=0)
        crowded = (self._held[row] >= self._limit[row])[there]
        crowded |= (self._held[:, here] >= self._limit)[self._row]
        barred |= crowded & (self._row != row)  # an exchange within a service does not change its counts
        barred |= ~fleet.eligible[fleet.kind[task]][there]
        barred |= ~fleet.eligible[fleet.kind, here]
        barred |= there == here
        price[barred] = np.inf
        return price

    def move(self, task: int, node: int) -> None:
        """Move a task, which `prices` must allow, or return it to its home."""
        here, home, row = int(self.place[task]), int(self.fleet.home[task]), self._row[task]
        self.place[task] = node
        self.cost += float(self.fleet.task_move_cost[task]) * ((node != home) - (here != home))
        if row < self._limit.size - 1:
            self._held[row, here] -= 1
            self._held[row, node] += 1
        for changed, sign in ((here, -1), (node, 1)):
            self.room[:, changed] -= sign * self.need[:, task]
            self._level[:, changed] += sign * self._step[:, task]
            now = float(self._weight @ np.maximum(self._level[:, changed], 0.0))
            self.cost += now - float(self.node_cost[changed])
            self.node_cost[changed] = now


def _floats(rows: Iterable[object]) -> Floats:
    return np.ascontiguousarray(rows, dtype=np.float64)
