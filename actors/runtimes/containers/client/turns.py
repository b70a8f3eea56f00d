"""Keeps two calls about one container from running at the same time."""

from collections.abc import Iterator
from contextlib import contextmanager
from threading import Condition


class ContainerTurns:
    """A lock for each container.

    When Docker renames a container, it writes into the container's folder. If it is deleting that folder at the same
    time, the removal fails, and the container stays listed as "Removal In Progress".
    """

    def __init__(self) -> None:
        self._taken: set[str] = set()
        self._changed = Condition()

    @contextmanager
    def take(self, id: str) -> Iterator[None]:
        """Wait until no other thread holds this container's lock, and hold it during the block."""
        with self._changed:
            self._changed.wait_for(lambda: id not in self._taken)
            self._taken.add(id)
        try:
            yield
        finally:
            with self._changed:
                self._taken.remove(id)
                self._changed.notify_all()
