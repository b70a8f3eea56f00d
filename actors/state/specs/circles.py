"""Finds services that wait for each other, and describes them."""

import itertools
from collections.abc import Callable, Iterable, Sequence

CIRCLE_HINT = "remove one of them from depends_on"


def find_circle(name: str, depends_on: Callable[[str], Iterable[str]], most: int | None = None) -> tuple[str, ...]:
    """The shortest circular dependency of a service, `("a", "b", "a")`. Empty if there is none.

    most: the maximum number of services to search, None = all.
    """
    came_from: dict[str, str] = {}
    line = [name]
    for at in line:
        if most is not None and len(came_from) > most:
            break
        for other in depends_on(at):
            if other == name:
                way = [name, at]
                while way[-1] != name:
                    way.append(came_from[way[-1]])
                return tuple(reversed(way))
            if other not in came_from:
                came_from[other] = at
                line.append(other)
    return ()


def in_words(circle: Sequence[str]) -> str:
    """The error message: `web waits for db, db waits for web: none of them could ever start`."""
    if len(circle) == 2:
        return f"{circle[0]} waits for itself: it could never start"
    waits = ", ".join(f"{name} waits for {other}" for name, other in itertools.pairwise(circle))
    return f"{waits}: none of them could ever start"
