"""Rebalances a fleet that a program describes, with more rules and costs than a cluster has. The result is an ordered
list of moves, each of which is possible when its turn comes. Clusters do not use this module.

The model comes from Google's machine reassignment challenge (ROADEF/EURO 2012), whose machines, processes and services
are our nodes, tasks and services. It adds these to `problem.py`:

- A transient resource, such as disk space, is also used at the home of a task that has moved, because both copies exist
  during the move.
- A service can require tasks in a minimum number of locations, and tasks of another service in each of its
  neighborhoods.
- Free resources in unbalanced proportions can have a cost.
- The cost of a move can depend on both nodes, and the service with the most moves can have an additional cost.
"""

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec
import numpy as np

from ...state.values.number_runs import Ints, Mask
from .layout import Floats, Layout
from .problem import FINENESS, UNLIMITED, Problem, at_least_held
from .search import Search

EXACT = 2**53  # up to this number, floats represent all integers


class Move(msgspec.Struct, frozen=True, kw_only=True):
    """Start the task on `target`, then stop it on `source`. The gain of a single move may be negative."""

    task: int
    source: int
    target: int
    gain: int


class RebalancePlan(msgspec.Struct, frozen=True, kw_only=True):
    """Moves to be carried out one after the other. The fleet satisfies its rules after each of them."""

    moves: tuple[Move, ...]
    cost_before: int
    cost_after: int

    @property
    def gain(self) -> int:
        return self.cost_before - self.cost_after


Budget = Callable[[], float]
"""Returns the used fraction of the budget before each step. The search ends at 1.0."""


def steps(count: int) -> Budget:
    """A budget in steps, for results that are the same on every machine."""
    done = -1

    def used() -> float:
        nonlocal done
        done += 1
        return min(done / count, 1.0) if count > 0 else 1.0

    return used


def plan_rebalance(fleet: Reassignment, chance: object, budget: Budget, *, move_limit: int) -> RebalancePlan:
    """Plan at most `move_limit` moves, each with its benefit. The plan is empty if no move helps. `chance` is no longer
    used."""
    if move_limit < 0:
        raise ValueError(f"move_limit is {move_limit}; expected 0 or more moves")
    search = Search(ReassignmentLayout(fleet), np.ones(fleet.tasks, dtype=bool), move_limit)
    while fleet.tasks and budget() < 1.0 and search.step():
        pass
    layout, moves = ReassignmentLayout(fleet), []
    before = int(layout.cost)
    for task, source, target in search.made:
        cost = int(layout.cost)
        layout.move(task, target)
        moves.append(Move(task=task, source=source, target=target, gain=cost - int(layout.cost)))
    return RebalancePlan(moves=tuple(moves), cost_before=before, cost_after=int(layout.cost))


def even_fleet(
    *, capacity: Ints, requirement: Ints, home: Ints, service: Ints, worth: float = 0.001, **rules: Any
) -> Reassignment:
    """A fleet whose cost is the load of nodes above their fair share, with equal weights for all resources.

    capacity: int64[nodes, resources], all of them limited; requirement: int64[tasks, resources]. A move has to gain
    more than `worth` of an average node's capacity. `rules` are other fields of Reassignment. Where the current
    assignment already breaks `max_per_node` or `spread`, for example because they were changed, it sets the limit.
    """
    held = requirement.sum(axis=0)
    total = np.maximum(capacity.sum(axis=0), 1)
    mean = total / max(len(capacity), 1)
    scale = FINENESS * float(mean.max(initial=1.0))
    columns: dict[str, Any] = {
        "capacity": capacity,
        "safety": -((-capacity * held) // total),
        "requirement": requirement,
        "home": home,
        "service": service,
        "resource_weight": np.maximum(np.rint(scale / mean), 1).astype(np.int64),
        "task_move_weight": int(scale * worth),
    }
    fleet = Reassignment(**columns, **{name: rule for name, rule in rules.items() if rule is not None})
    places = np.unique(np.stack((fleet.service, fleet.location[fleet.home])), axis=1)[0]
    return replace(
        fleet,
        max_per_node=at_least_held(fleet.max_per_node, service, home),
        spread=np.minimum(fleet.spread, np.bincount(places, minlength=fleet.services)),
    )


@dataclass(frozen=True, kw_only=True)
class Balance:
    """For each free unit of `first` on a node, `target` units of `second` should be free as well. `weight` is the
    cost per unit."""

    first: int
    second: int
    target: int
    weight: int


def _unset() -> Any:
    return np.zeros((0, 0), dtype=np.int64)


@dataclass(frozen=True, kw_only=True)
class Reassignment:
    """A fleet with N nodes, T tasks, S services and R resources. Amounts and costs are integers in the caller's units.

    Raises ValueError if the columns do not fit together, or if costs could exceed 2^53, where sums would be rounded.
    """

    capacity: Ints  # [N, R]
    safety: Ints  # [N, R]: the load above this has a cost
    requirement: Ints  # [T, R]
    home: Ints  # [T]: the node on which a task runs
    service: Ints  # [T]
    resource_weight: Ints  # [R]: the cost of a unit beyond the safety level
    transient: Mask = field(default_factory=_unset)  # [R]; default: none
    balances: tuple[Balance, ...] = ()
    location: Ints = field(default_factory=_unset)  # [N]; default: each node has its own
    neighborhood: Ints = field(default_factory=_unset)  # [N]; default: a single one
    max_per_node: Ints = field(default_factory=_unset)  # [S]: tasks on one node; default: UNLIMITED
    spread: Ints = field(default_factory=_unset)  # [S]: the minimum number of locations; default: 0
    depends: tuple[tuple[int, int], ...] = ()  # (service, the one that it needs in its neighborhoods)
    eligible: Mask = field(default_factory=_unset)  # [kinds, N]: where tasks can move; default: anywhere
    kind: Ints = field(default_factory=_unset)  # [T]: the row in `eligible`; default: 0
    task_move_cost: Ints = field(default_factory=_unset)  # [T]; default: 1
    node_move_cost: Ints = field(default_factory=_unset)  # [N, N], from home; default: 0
    task_move_weight: int | None = None
    """The weight of `task_move_cost`. It defaults to 1, or to 0 if `transient` is given, for compatibility with the
    releases in which `transient` was required."""
    service_move_weight: int = 0
    """Multiplied by the highest number of moved tasks of any service."""
    node_move_weight: int = 0

    def __post_init__(self) -> None:
        defaults = {
            "task_move_weight": 0 if self.transient.size else 1,
            "transient": np.zeros(self.capacity.shape[1], dtype=bool),
            "location": np.arange(self.nodes),
            "neighborhood": np.zeros(self.nodes, dtype=np.int64),
            "max_per_node": np.full(self.services, UNLIMITED, dtype=np.int64),
            "spread": np.zeros(self.services, dtype=np.int64),
            "eligible": np.ones((1, self.nodes), dtype=bool),
            "kind": np.zeros(self.tasks, dtype=np.int64),
            "task_move_cost": np.ones(self.tasks, dtype=np.int64),
            "node_move_cost": np.zeros((self.nodes, self.nodes), dtype=np.int64),
        }
        for name, default in defaults.items():
            value = getattr(self, name)
            if value is None or (isinstance(value, np.ndarray) and value.size == 0):
                object.__setattr__(self, name, default)
        self._check_shapes()
        self._check_numbers()

    @property
    def nodes(self) -> int:
        return len(self.capacity)

    @property
    def tasks(self) -> int:
        return len(self.requirement)

    @property
    def services(self) -> int:
        """One more than the highest number of a service."""
        highest = max(int(self.service.max(initial=-1)), *(max(pair) for pair in self.depends), -1)
        return max(highest + 1, self.max_per_node.size, self.spread.size)

    def from_here(self, assignment: Ints, **changes: Any) -> Reassignment:
        """This fleet after its tasks have moved. `assignment` is int64[T], the new homes."""
        return replace(self, home=assignment.copy(), **changes)

    def problem(self) -> Problem:
        """The part that the search knows. ReassignmentLayout adds the other rules and costs."""
        return Problem(
            capacity=self.capacity,
            safety=self.safety,
            requirement=self.requirement,
            home=self.home,
            service=self.service,
            resource_weight=self.resource_weight,
            max_per_node=self.max_per_node,
            task_move_cost=self.task_move_cost * (self.task_move_weight or 0),
            eligible=self.eligible,
            kind=self.kind,
        )

    def _check_shapes(self) -> None:
        n, t, s, r = self.nodes, self.tasks, self.services, self.capacity.shape[1]
        expected = {
            **dict.fromkeys(("capacity", "safety"), (n, r)),
            **dict.fromkeys(("resource_weight", "transient"), (r,)),
            **dict.fromkeys(("home", "service", "kind", "task_move_cost"), (t,)),
            **dict.fromkeys(("location", "neighborhood"), (n,)),
            **dict.fromkeys(("max_per_node", "spread"), (s,)),
            "requirement": (t, r),
            "eligible": (len(self.eligible), n),
            "node_move_cost": (n, n),
        }
        for name, shape in expected.items():
            if getattr(self, name).shape != shape:
                raise ValueError(f"{name} has shape {getattr(self, name).shape}; expected {shape}")

    def _check_numbers(self) -> None:
        for name, end in (("home", self.nodes), ("kind", len(self.eligible)), ("service", self.services)):
            numbers = getattr(self, name)
            if numbers.size and not (numbers.min() >= 0 and numbers.max() < end):
                raise ValueError(f"{name} has numbers outside 0 to {end - 1}")
        if self.requirement.size and self.requirement.min() < 0:
            raise ValueError("requirement has negative amounts; a task takes 0 or more of each resource")
        resources = self.capacity.shape[1]
        for number in (number for balance in self.balances for number in (balance.first, balance.second)):
            if not 0 <= number < resources:
                raise ValueError(f"a balance names resource {number}; there are {resources}")
        for number in (number for pair in self.depends for number in pair if number < 0):
            raise ValueError(f"depends names service {number}; services are numbered from 0")
        if self._highest_cost() >= EXACT:
            raise ValueError("costs could exceed 2^53; use larger units or smaller weights")

    def _highest_cost(self) -> float:
        """An upper bound for the cost of any assignment."""
        capacity, need = self.capacity.astype(np.float64), self.requirement.sum(axis=0, dtype=np.float64)
        load = np.maximum(-self.safety.astype(np.float64), 0).sum(axis=0) + need
        cost = float((load * self.resource_weight).sum())
        for balance in self.balances:
            free = np.maximum(balance.target * capacity[:, balance.first] - capacity[:, balance.second], 0).sum()
            cost += balance.weight * float(free + need[balance.second] + abs(balance.target) * need[balance.first])
        cost += float(self.task_move_cost.sum(dtype=np.float64)) * (self.task_move_weight or 0)
        each = self.service_move_weight + self.node_move_weight * float(self.node_move_cost.max(initial=0))
        return cost + self.tasks * each


class ReassignmentLayout(Layout):
    """A layout that also follows a reassignment's additional rules, and includes its additional costs."""

    def __init__(self, fleet: Reassignment) -> None:
        super().__init__(fleet.problem())
        need, capacity, balances = fleet.requirement.T, fleet.capacity.T, fleet.balances
        self._set_levels(
            [
                *-fleet.safety.T,
                *(balance.target * capacity[balance.first] - capacity[balance.second] for balance in balances),
            ],
            [*need, *(need[balance.second] - balance.target * need[balance.first] for balance in balances)],
            [*fleet.resource_weight, *(balance.weight for balance in balances)],
        )
        self._spread = fleet.spread
        self._needs: list[list[int]] = [[] for _ in range(fleet.services)]
        self._needed_by: list[list[int]] = [[] for _ in range(fleet.services)]
        for service, on in ((service, on) for service, on in fleet.depends if service != on):
            self._needs[service].append(on)
            self._needed_by[on].append(service)
        self._left_behind = self.need * fleet.transient[:, None]
        _, locations = np.unique(fleet.location, return_inverse=True)
        _, neighborhoods = np.unique(fleet.neighborhood, return_inverse=True)
        self._areas = np.stack((locations, neighborhoods))
        self._there = np.zeros((2, fleet.services, int(self._areas.max(initial=-1)) + 1), dtype=np.int64)
        """The number of tasks that each service has in each location, and in each neighborhood."""
        for kind in (0, 1):
            np.add.at(self._there[kind], (fleet.service, self._areas[kind][self.place]), 1)
        self._node_price = (fleet.node_move_cost * fleet.node_move_weight).astype(np.float64)
        np.fill_diagonal(self._node_price, 0.0)
        self._service_price = fleet.service_move_weight
        self._moved = np.zeros(fleet.services + 1, dtype=np.int64)
        """How many tasks of each service are not at home."""

    def prices(self, task: int) -> Floats:
        price: Floats = super().prices(task) + self._node_price[self.place[task]]
        moved = int(self._moved[self.fleet.service[task]])
        price += self._service_price * max(0, moved + 1 - int(self._moved.max()))
        price[~self._allowed(task)] = np.inf
        return price

    def _allowed(self, task: int) -> Mask:
        """bool[N]: where the task can be according to the rules about locations and neighborhoods."""
        service, here = int(self.fleet.service[task]), int(self.place[task])
        locations, neighborhoods = self._there[:, service].copy()
        locations[self._areas[0, here]] -= 1
        neighborhoods[self._areas[1, here]] -= 1
        spread = np.count_nonzero(locations) + (locations[self._areas[0]] == 0)
        allowed: Mask = spread >= self._spread[service]
        for on in self._needs[service]:
            allowed &= self._there[1, on][self._areas[1]] > 0
        left = self._areas[1, here]
        if not neighborhoods[left] and self._there[1, self._needed_by[service], left].any():
            allowed &= self._areas[1] == left
        return allowed

    def move(self, task: int, node: int) -> None:
        here, home, service = int(self.place[task]), int(self.fleet.home[task]), self.fleet.service[task]
        super().move(task, node)
        away = (node != home) - (here != home)
        self.room[:, home] -= self._left_behind[:, task] * away
        self.cost += float(self._node_price[home, node] - self._node_price[home, here])
        most = int(self._moved.max())
        self._moved[service] += away
        self.cost += self._service_price * (int(self._moved.max()) - most)
        for kind in (0, 1):
            there = self._there[kind, service]
            there[self._areas[kind, here]] -= 1
            there[self._areas[kind, node]] += 1
