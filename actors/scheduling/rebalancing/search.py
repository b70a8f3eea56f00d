"""Searches for moves that make an assignment cheaper. Each step makes one move or exchange for the node with the
highest cost."""

import numpy as np

from ...state.values.number_runs import Ints, Mask
from .layout import Layout

EXCHANGES = 8
"""The number of exchanges to try for one node, best first."""


class Search:
    """Reduces the cost step by step from the current assignment. Each task moves at most once."""

    def __init__(self, layout: Layout, movable: Mask, max_moves: int) -> None:
        self.layout = layout
        self.made: list[tuple[int, int, int]] = []
        """(task, source, target) in order: every one fits when its turn comes."""
        self._may = movable.copy()
        self._left = max_moves
        self._cannot = np.bincount(layout.fleet.home[movable], minlength=layout.fleet.nodes) == 0
        self._given_up = self._cannot.copy()
        self._has_gained = False

    def cost(self) -> float:
        """The load of nodes above their fair share. Moves have no cost here."""
        return float(self.layout.node_cost.sum())

    def step(self) -> bool:
        """Find a move for the node with the highest cost. Returns False when nothing more can be gained."""
        layout = self.layout
        cost = np.where(self._given_up, 0.0, layout.node_cost)
        node = int(cost.argmax())
        if cost[node] <= 0 or not self._left:
            # Nodes without a useful move may have one now that others have moved.
            if not self._has_gained or not self._left:
                return False
            self._given_up[:] = self._cannot
            self._has_gained = False
            return True
        if self._move_one(node) or self._exchange(node):
            self._has_gained = True
        else:
            self._given_up[node] = True
        return True

    def _candidates(self, node: int) -> list[int]:
        """The newest task of each kind on the node. All others of that kind are equivalent."""
        fleet, here = self.layout.fleet, np.flatnonzero((self.layout.place == node) & self._may)
        sorts = np.column_stack((fleet.service[here], fleet.kind[here], fleet.requirement[here])).tolist()
        newest = {tuple(sort): task for sort, task in zip(sorts, here.tolist(), strict=True)}
        return list(newest.values())

    def _move_one(self, node: int) -> bool:
        """Make the best move away from the node, and return whether there was one. Ties go to the move that spreads a
        service most evenly over nodes."""
        best, chosen = (0.0, 0), (-1, -1)
        for task in self._candidates(node):
            price = self.layout.prices(task)
            lowest = float(price.min())
            if lowest >= 0 or lowest > best[0]:
                continue
            held = self._held(task)
            targets = np.flatnonzero(price == lowest)
            target = int(targets[held[targets].argmin()])
            rank = (lowest, int(held[target] - held[node]))
            if rank < best:
                best, chosen = rank, (task, target)
        if best[0] < 0:
            self.make(chosen[0], node, chosen[1])
        return best[0] < 0

    def _held(self, task: int) -> Ints:
        """int64[nodes]: the tasks of the same service."""
        fleet = self.layout.fleet
        return np.bincount(self.layout.place[fleet.service == fleet.service[task]], minlength=fleet.nodes)

    def _exchange(self, node: int) -> bool:
        """Exchange two tasks, one after the other, if there is room for that."""
        if self._left < 2:
            return False
        layout = self.layout
        found: list[tuple[float, int, int]] = []
        for task in self._candidates(node):
            price = np.where(self._may, layout.exchange_prices(task), np.inf)
            other = int(price.argmin())
            if price[other] < 0:
                found.append((float(price[other]), task, other))
        for _, task, other in sorted(found)[:EXCHANGES]:
            there = int(layout.place[other])
            moves = ((task, node, there), (other, there, node))
            if self._do_both(moves) or self._do_both(moves[::-1]):
                return True
        return False

    def _do_both(self, moves: tuple[tuple[int, int, int], ...]) -> bool:
        layout, before = self.layout, self.layout.cost
        made: list[tuple[int, int, int]] = []
        for task, source, target in moves:
            if np.isfinite(layout.prices(task)[target]):
                layout.move(task, target)
                made.append((task, source, target))
        if len(made) == len(moves) and layout.cost < before:
            for move in made:
                self._note(move)
            return True
        for task, source, _ in reversed(made):
            layout.move(task, source)
        return False

    def make(self, task: int, source: int, target: int) -> None:
        """Make this move, which must be possible."""
        self.layout.move(task, target)
        self._note((task, source, target))

    def _note(self, move: tuple[int, int, int]) -> None:
        self.made.append(move)
        self._may[move[0]] = False
        self._left -= 1
