"""Draws which services of a stack depend on which, and follows such dependencies."""

from collections.abc import Collection, Iterable
from random import Random
from typing import NamedTuple

from .roles import JOBS

_RANKS = {
    "db": (0, 0),
    "cache": (0, 1),
    "migration": (1, 3),
    "import": (1, 6),
    "assets": (1, 8),
    "api": (2, 6),
    "site": (3, 8),
    "worker": (3, 9),
    "report": (10, 10),
}
"""Each role gets a place in its range, and only depends on those before it. So a job may also come after a server."""
_USUAL = {("migration", "db"): 0.8, ("site", "migration"): 0.5, ("site", "db"): 0.3}
"""The share of the stacks that have each of these dependencies in addition."""


class Dependency(NamedTuple):
    """`dependent` waits until `needed` is `started`, `healthy` or `completed`. Both are roles, or both services."""

    dependent: str
    needed: str
    condition: str

    def __str__(self) -> str:
        return f"{self.dependent} needs {self.needed} {self.condition}"


def draw_graph(chance: Random, present: Collection[str]) -> tuple[Dependency, ...]:
    """Draw the dependencies of all roles, mostly on the `present` ones. Later edits may add the others to the file."""
    order = sorted(_RANKS, key=lambda role: chance.uniform(*_RANKS[role]))
    pairs = [pair for pair, share in _USUAL.items() if chance.random() < share]
    for position, role in enumerate(order):
        earlier = [other for other in order[:position] if other in present or chance.random() < 0.15]
        if earlier and role != "cache":
            nearer_first = [2**number for number in range(len(earlier))]  # That makes long chains.
            chosen = chance.choices(earlier, nearer_first, k=chance.choice([0, 1, 1, 1, 1, 2, 2]))
            pairs += [(role, other) for other in chosen]
    return tuple([Dependency(role, other, _draw_condition(chance, other)) for role, other in dict.fromkeys(pairs)])


def _draw_condition(chance: Random, needed: str) -> str:
    if needed in JOBS:
        return "completed" if chance.random() < 0.93 else "started"
    return chance.choice(["started", "healthy"])


def follow_dependencies(graph: Iterable[Dependency], dependent: str) -> list[Dependency]:
    """List the dependencies of a role or service, followed by those of all that it needs."""
    edges, reached = list(graph), [dependent]
    followed: list[Dependency] = []
    for name in reached:
        own = [edge for edge in edges if edge.dependent == name]
        followed += own
        reached += [edge.needed for edge in own if edge.needed not in reached]
    return followed
