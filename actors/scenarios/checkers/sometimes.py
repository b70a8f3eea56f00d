"""Conditions that have to hold at some moment of at least one seed, which proves that a campaign has reached the
situation that it is meant to test.

A run only records whether each of them has held. The verdict belongs to whatever runs all the seeds: `run_campaign`,
or the pytest plugin.
"""

from collections.abc import Callable

from ...faults.fault import Fault


class Sometimes(Fault):
    """The result of `sometimes`. Its condition is watched until this is undone, or its `with` block ends."""

    def __init__(self, undo: Callable[[], None], name: str, has_held: Callable[[], bool]) -> None:
        super().__init__(undo, name)
        self._has_held = has_held

    @property
    def has_held(self) -> bool:
        """Whether the condition has been true at any moment so far."""
        return self._has_held()


def describe_run(name: str, *, has_held: bool) -> str:
    """Say whether a condition has held in a single run."""
    return f"{name} {'held' if has_held else 'did not hold'} with this seed"


def describe_count(name: str, held: int, seeds: int) -> str:
    """Say for how many seeds a condition has held."""
    return f"{name} held for {held} of {seeds} seeds"


UNMET_ADVICE = "no seed has met this situation; try more seeds, or change the steps so that they can cause it"
