"""Counts for how many seeds of each pytest test a `sometimes` has held. Every seed is a test of its own, possibly in
another process, so the results arrive with pytest's reports."""

from collections import Counter
from collections.abc import Mapping

from ..checkers.sometimes import UNMET_ADVICE, describe_count, describe_run


class SeedTally:
    """The results of one test, of which `seeds` runs were collected."""

    def __init__(self, seeds: int) -> None:
        self._seeds = seeds
        self._held: Counter[str] = Counter()

    def add_seed(self, results: Mapping[str, bool]) -> None:
        for name, has_held in results.items():
            self._held[name] += int(has_held)

    def describe(self, done: int) -> list[str]:
        """Describe each condition, after `done` seeds have run."""
        if done == 1:
            return [describe_run(name, has_held=held > 0) for name, held in self._held.items()]
        return [describe_count(name, held, done) for name, held in self._held.items()]

    def why_failed(self, passed: int) -> str | None:
        """Name the conditions that have never held, once the runs of all seeds have passed. Return None if only a
        single seed or a subset of the seeds has run, because that proves nothing."""
        if self._seeds == 1 or passed < self._seeds:
            return None
        unmet = [describe_count(name, 0, passed) for name, held in self._held.items() if not held]
        return "\n".join([*unmet, UNMET_ADVICE]) if unmet else None
