"""Long work as generators that yield every few ms, so that a node can do other things in between."""

from collections.abc import Generator


def finished[T](slices: Generator[None, None, T]) -> T:
    """Run such a generator to its end without pausing, and return its result."""
    while True:
        try:
            next(slices)
        except StopIteration as end:
            made: T = end.value
            return made
