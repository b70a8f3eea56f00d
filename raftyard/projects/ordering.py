"""Orders services by their dependencies."""

from collections.abc import Callable, Collection, Iterable, Mapping


class WaitingLine:
    """Hands out the keys of `waits_for`, each once all keys that it waits for are finished."""

    def __init__(self, waits_for: Mapping[str, Collection[str]]) -> None:
        self._blocked = {name: {other for other in others if other in waits_for} for name, others in waits_for.items()}
        self._followers = find_dependents(self._blocked)
        self._ready = [name for name, others in self._blocked.items() if not others]
        self._unfinished = len(waits_for)

    def __bool__(self) -> bool:
        return bool(self._unfinished)

    def take_ready(self) -> list[str]:
        """Return the keys whose turn has come since the last call."""
        # Containers from different versions of a file can form a circle.
        is_circle = not self._ready and len(self._blocked) == self._unfinished
        ready = list(self._blocked) if is_circle else self._ready
        self._ready = []
        for name in ready:
            del self._blocked[name]
        return ready

    def finish(self, name: str) -> None:
        self._unfinished -= 1
        for follower in self._followers[name]:
            if follower in self._blocked:
                self._blocked[follower].remove(name)
                if not self._blocked[follower]:
                    self._ready.append(follower)


def find_dependents(depends_on: Mapping[str, Collection[str]]) -> dict[str, list[str]]:
    """Reverse the dependencies, which gives the order for stopping."""
    dependents: dict[str, list[str]] = {name: [] for name in depends_on}
    for name, others in depends_on.items():
        for other in others:
            if other in dependents:
                dependents[other].append(name)
    return dependents


def add_dependencies(names: Iterable[str], depends_on: Callable[[str], Iterable[str]]) -> list[str]:
    """Return these services, followed by all that they need directly or indirectly."""
    needed = list(dict.fromkeys(names))
    known = set(needed)
    for name in needed:
        new = [other for other in dict.fromkeys(depends_on(name)) if other not in known]
        known.update(new)
        needed.extend(new)
    return needed
