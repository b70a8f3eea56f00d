"""A fault that can be undone, and that may overlap with others."""

from collections.abc import Callable, Iterable
from typing import Any, Self


class Fault:
    """A fault. `undo` ends it, and so does leaving its `with` block."""

    def __init__(self, undo: Callable[[], None], what: str = "", ends_ns: int | None = None) -> None:
        self._undo: Callable[[], None] | None = undo
        self._what = what
        self.ends_ns = ends_ns
        """When it is to end by itself."""

    def undo(self) -> None:
        """End the fault. Further calls have no effect, unless the first one failed."""
        undo = self._undo
        self._undo = None
        if undo is None:
            return
        try:
            undo()
        except BaseException:
            self._undo = undo
            raise

    @property
    def is_mended(self) -> bool:
        return self._undo is None

    def __str__(self) -> str:
        return self._what

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.undo()


def released[Key](held: dict[Key, dict[int, Any]], keys: Iterable[Key], number: int) -> list[Key]:
    """End the fault with this number. Returns the nodes or links that no other fault affects."""
    ended = [key for key in keys if number in held.get(key, {})]
    for key in ended:
        del held[key][number]
    return [key for key in ended if not held[key]]
