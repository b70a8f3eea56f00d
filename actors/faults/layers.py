"""Faults of one kind that overlap: each is a numbered layer of settings on some links or members."""

from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from threading import RLock
from typing import Any

from ..system import NoSuchActor, Promise
from .targets import list_affected_alike


class Layers:
    """Tracks overlapping faults. `apply` is called with a link or member and the merged settings of all its faults, or
    with None if it has no faults. `apply` must not block, and may return a promise of confirmation. This class is
    thread-safe."""

    def __init__(self, apply: Callable[[Any, dict[str, Any] | None], Promise | None]) -> None:
        self._faults: defaultdict[Any, dict[int, dict[str, Any]]] = defaultdict(dict)
        self._apply = apply
        self._lock = RLock()

    def add(self, keys: Sequence[Any], number: int, settings: dict[str, Any]) -> list[Promise]:
        with self._lock:
            for key in keys:
                self._faults[key][number] = settings
            return self._update(keys)

    def remove(self, number: int) -> list[Promise]:
        with self._lock:
            return self._update([key for key, faults in self._faults.items() if faults.pop(number, None) is not None])

    def clear(self, keys: Sequence[Any]) -> list[Promise]:
        """End all faults of these links or members."""
        with self._lock:
            for key in keys:
                self._faults.pop(key, None)
            return self._update(keys)

    def affected(self, among: Sequence[Any] | None = None) -> list[Any]:
        """List the links or members that have a fault."""
        with self._lock:
            return [key for key, faults in self._faults.items() if faults and (among is None or key in among)]

    def affected_alike(self, settings: Collection[str]) -> list[Any]:
        """List the links or members that have a fault that changes any of these settings."""
        with self._lock:
            return list_affected_alike(self._faults, settings)

    def list_numbers(self) -> dict[Any, list[int]]:
        """List the numbers of the faults of each link or member."""
        with self._lock:
            return {key: list(faults) for key, faults in self._faults.items()}

    def forget(self) -> None:
        """Drop all faults without undoing them."""
        with self._lock:
            self._faults.clear()

    def _update(self, keys: Sequence[Any]) -> list[Promise]:
        answers = []
        for key in keys:
            faults = self._faults[key].values()
            merged = {name: value for settings in faults for name, value in settings.items()}
            with suppress(NoSuchActor):  # The member is down, or has been removed.
                answers.append(self._apply(key, merged if faults else None))
        return [answer for answer in answers if answer is not None]
