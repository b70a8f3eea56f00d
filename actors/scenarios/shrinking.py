"""Reduces a scenario that fails, by omitting steps and kinds of random faults as long as the same property is
violated."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec

from ..causes.kinds import ChaosFault
from ..causes.stored import decode
from ..parsing.yaml_document import dump
from .document import WrongScenario
from .format import Scenario, Step
from .parsing import read_scenario
from .running import Failure, Outcome, play


def shrink(
    scenario: Scenario,
    seed: int,
    *,
    most_runs: int = 200,
    progress: Callable[[int, int], None] = lambda *_: None,
) -> tuple[Scenario, Outcome]:
    """The smallest scenario that was found to violate the same property with this seed, and how it fails.

    First kinds of random faults are omitted, then single ones, and then steps, in smaller and smaller groups.
    `progress` is called with the number of runs so far and the number of steps left. On the live clock, the scenario
    may not fail again. In this case, it is returned unchanged, with a successful result.
    """
    outcome = play(scenario, seed=seed)
    if outcome.failure is None:
        return scenario, outcome
    shrinker = _Shrinker(seed, _cause(outcome.failure), most_runs, progress)
    candidates = _fewer_faults(scenario)
    while candidates and shrinker.may_try:
        candidate = candidates.pop(0)
        if (found := shrinker.fails(candidate)) is not None:
            scenario, outcome = candidate, found
            candidates = _fewer_faults(scenario)
    if scenario.chaos is not None:
        kept, at_once = struck(outcome), scenario

        def with_only(numbers: list[int]) -> Scenario:
            assert at_once.chaos is not None, "steps are left out later"
            chaos = msgspec.structs.replace(at_once.chaos, only=numbers)
            return msgspec.structs.replace(at_once, chaos=chaos)

        numbers, found = shrinker.fewest(kept, with_only)
        if found is not None:
            scenario, outcome = with_only(numbers), found
    whole = scenario
    steps, found = shrinker.fewest(list(scenario.steps), lambda left: _with_steps(whole, left))
    if found is not None:
        scenario, outcome = _with_steps(whole, steps), found
    return scenario, outcome


class _Shrinker:
    """Runs candidates, and counts the runs."""

    def __init__(
        self, seed: int, cause: tuple[object, ...], most_runs: int, progress: Callable[[int, int], None]
    ) -> None:
        self._seed = seed
        self._cause = cause
        self._most_runs = most_runs
        self._progress = progress
        self._runs = 0

    @property
    def may_try(self) -> bool:
        return self._runs < self._most_runs

    def fails(self, candidate: Scenario) -> Outcome | None:
        """Run the candidate. Return its outcome if it violates the same property, and otherwise None."""
        if not candidate.steps and candidate.chaos is None:
            return None
        try:
            # The result is written to a file, so a candidate must also be valid there.
            read_scenario(as_yaml(candidate, self._seed))
        except WrongScenario:
            return None
        self._runs += 1
        found = play(candidate, seed=self._seed)
        self._progress(self._runs, len(candidate.steps))
        return found if found.failure is not None and _cause(found.failure) == self._cause else None

    def fewest[Item](
        self, items: list[Item], scenario_of: Callable[[list[Item]], Scenario]
    ) -> tuple[list[Item], Outcome | None]:
        """Return the smallest subset of the items with which the scenario still fails, and the outcome of that run. The
        outcome is None if all items are needed."""
        outcome, many = None, max(1, len(items) // 2)
        while self.may_try and items:
            at, before = 0, len(items)
            while at < len(items) and self.may_try:
                fewer = items[:at] + items[at + many :]
                found = self.fails(scenario_of(fewer))
                if found is not None:
                    items, outcome = fewer, found
                else:
                    at += many
            if many == 1 and len(items) == before:
                break
            many = max(1, many // 2)
        return items, outcome


def _cause(failure: Failure) -> tuple[object, ...]:
    """Return a key that tells whether two runs failed for the same reason. It contains the violated property, or else
    the failed step without its number, which changes when other steps are left out. It also contains the values that a
    condition saw, because an `expect` fails just as well once the steps before it are gone."""
    return failure.action or failure.promise, *failure.seen, failure.is_vacuous


def _with_steps(scenario: Scenario, left: list[Step]) -> Scenario:
    """Return a copy of the scenario with only these steps. They are renumbered as they would be in a file, because the
    random choices of a step depend on its number."""
    steps = tuple(msgspec.structs.replace(step, number=number) for number, step in enumerate(left, start=1))
    return msgspec.structs.replace(scenario, steps=steps)


def struck(outcome: Outcome) -> list[int]:
    """The numbers of the random faults before the failure."""
    shown = [str(event.data["what"]) for event in outcome.events if event.kind == "scenario-step"]
    return [fault.number for what in shown if (fault := decode(what, ChaosFault))]


def _fewer_faults(scenario: Scenario) -> list[Scenario]:
    """Copies of the scenario: one without random faults, and one without each kind of them."""
    if scenario.chaos is None:
        return []
    found = [msgspec.structs.replace(scenario, chaos=None)] if scenario.steps else []
    for verb in scenario.chaos.faults:
        faults = {name: weight for name, weight in scenario.chaos.faults.items() if name != verb}
        if faults:
            chaos = msgspec.structs.replace(scenario.chaos, faults=faults)
            found.append(msgspec.structs.replace(scenario, chaos=chaos))
    return found


def as_yaml(scenario: Scenario, seed: int) -> str:
    """The scenario as a file that can be run again."""
    head: dict[str, Any] = {"scenario": scenario.title, "version": 1, "seed": seed, "clock": scenario.clock}
    if scenario.about:
        head["about"] = scenario.about
    cluster = msgspec.to_builtins(scenario.cluster)
    if cluster:
        head["cluster"] = cluster
    if scenario.always or scenario.conditions:
        head["always"] = [*scenario.always, *(condition.text for condition in scenario.conditions)]
    if scenario.steps:
        head["steps"] = [_step(step, Path(scenario.file).parent) for step in scenario.steps]
    if scenario.chaos is not None:
        head["chaos"] = msgspec.to_builtins(scenario.chaos)
    return dump(head)


def _step(step: Step, folder: Path) -> dict[str, Any]:
    words = msgspec.to_builtins(msgspec.structs.replace(step, condition=None, project=None))
    kept = {word: words[word] for word in ("at", "for", "within", "name", "repeat", "in") if word in words}
    argument = words["argument"]
    if step.project is not None:
        # The file may be saved in another directory.
        argument |= {key: _make_absolute(argument[key], folder) for key in ("path", "env_files") if key in argument}
    return {step.verb: argument} | kept


def _make_absolute(paths: str | list[str], folder: Path) -> str | list[str]:
    if isinstance(paths, str):
        return os.path.abspath(folder / paths)
    return [os.path.abspath(folder / path) for path in paths]
