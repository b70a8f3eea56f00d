"""Acts on services in the order of their dependencies, and on independent ones at the same time."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

MAX_AT_ONCE = 32


def run_in_order(waits_for: Mapping[str, Collection[str]], act: Callable[[str], None]) -> None:
    """Call `act` for each key of `waits_for`, once the calls for all keys that it waits for have returned."""
    unfinished = dict(waits_for)
    running: dict[str, Future[None]] = {}
    with ThreadPoolExecutor(MAX_AT_ONCE) as pool:
        while unfinished:
            ready = [name for name, others in unfinished.items() if unfinished.keys().isdisjoint(others)]
            # Nothing is ready if containers from different versions of a file form a circle.
            running |= {name: pool.submit(act, name) for name in ready or unfinished if name not in running}
            wait(running.values(), return_when=FIRST_COMPLETED)
            for name in [name for name, future in running.items() if future.done()]:
                running.pop(name).result()
                del unfinished[name]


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
    for name in needed:
        needed.extend([other for other in dict.fromkeys(depends_on(name)) if other not in needed])
    return needed
