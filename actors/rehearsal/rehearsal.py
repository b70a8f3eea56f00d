"""Rehearses events with several seeds, and then once more with the changes that might help."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import closing
from functools import partial

import msgspec
from msgspec.structs import replace

from ..scenarios.format import Scenario
from .advice import (
    Advice,
    confirm_advice,
    propose_against_losses,
    propose_against_releases,
    propose_copies,
    select_valid,
)
from .branches import can_branch, run_in_branch
from .events import Event
from .performance import Observation, Performance
from .project import Project, change_project
from .verdicts import Verdicts, judge_event, select_worst

_ADVISERS = (
    (("lose",), propose_against_losses),
    (("lose",), propose_copies),
    (("good-release", "bad-release"), propose_against_releases),
)
"""The kinds of events that reveal a weakness, and who proposes changes. Each group is tried on its own."""


class Report(msgspec.Struct, frozen=True, kw_only=True):
    """The result of a rehearsal. Its `project` knows where the services ran."""

    project: Project
    seeds: tuple[int, ...]
    rows: tuple[Verdicts, ...]
    scenarios: dict[str, Scenario]
    """For each event, the run with the longest downtime."""
    absent: tuple[str, ...]
    """The services and domains that were not served even before the events."""
    problems: tuple[str, ...]
    """What the status said about them."""
    advice: tuple[Advice, ...]


class Rehearsal:
    """`on_progress` receives the number of finished runs, their expected total, and the name of the next event."""

    def __init__(
        self,
        project: Project,
        events: Sequence[Event],
        seeds: Sequence[int],
        *,
        with_advice: bool = True,
        on_progress: Callable[[int, int, str], None] = lambda *_: None,
    ) -> None:
        self._project = project
        self._events = events
        self._seeds = seeds
        self._advisers = _ADVISERS if with_advice else ()
        self._on_progress = on_progress
        self._done = 0
        trials = sum(event.kind in kinds for kinds, _ in self._advisers for event in events)
        self._total = len(events) * len(seeds) + trials

    def run(self) -> Report:
        """Play everything. Raises StepFailed if the simulated cluster refuses the stack."""
        project, absent, problems = self._project, frozenset[str](), tuple[str, ...]()
        runs: dict[Event, list[tuple[Verdicts, Scenario]]] = {event: [] for event in self._events}
        for seed in self._seeds:
            with closing(Performance(project, seed)) as prepared:
                preparation, places = prepared.describe_preparation(), prepared.find_places()
                absent, problems = absent | prepared.absent, problems or prepared.problems
                for event, seen in self._play_events(project, seed, prepared, self._events):
                    title = f"{project.stack}: {event.name}"
                    scenario = replace(preparation, title=title, steps=preparation.steps + seen.steps)
                    runs[event].append((judge_event(project, event, seen), scenario))
            if seed == self._seeds[0]:
                # Rows name hosts, so the other seeds must not place the services differently.
                project = replace(project, surroundings=replace(project.surroundings, places=places))
        rows = [select_worst([verdicts for verdicts, _ in played]) for played in runs.values()]
        return Report(
            project=project,
            seeds=tuple(self._seeds),
            rows=tuple(rows),
            scenarios={event.name: max(played, key=_rank_run)[1] for event, played in runs.items()},
            absent=tuple(sorted(absent)),
            problems=problems,
            advice=tuple(self._find_advice(project, rows, absent)),
        )

    def _find_advice(self, project: Project, rows: Sequence[Verdicts], absent: frozenset[str]) -> Iterator[Advice]:
        for kinds, propose in self._advisers:
            before = [row for row in rows if row.event.kind in kinds]
            proposals = select_valid(project, propose(project, before))
            if not proposals:
                self._total -= len(before)
                continue
            # A second replica must be free to go to another host.
            doubled = {advice.service for advice in proposals if advice.remedy == "replicas"}
            places = {name: hosts for name, hosts in project.surroundings.places.items() if name not in doubled}
            changed = change_project(project, [advice.change for advice in proposals])
            changed = replace(changed, surroundings=replace(changed.surroundings, places=places))
            with closing(Performance(changed, self._seeds[0])) as prepared:
                # What does not start has no downtime either.
                proposals = [advice for advice in proposals if advice.service not in prepared.absent | absent]
                played = self._play_events(changed, self._seeds[0], prepared, [row.event for row in before])
                after = [judge_event(changed, event, seen) for event, seen in played]
            yield from confirm_advice(project, proposals, before, after)

    def _play_events(
        self, project: Project, seed: int, prepared: Performance, events: Sequence[Event]
    ) -> Iterator[tuple[Event, Observation]]:
        """Play each event on a stack that has just been deployed. The last one may use up `prepared`."""
        for event in events:
            self._on_progress(self._done, self._total, event.name)
            self._done += 1
            if event is events[-1]:
                yield event, prepared.play_event(event)
            elif can_branch():
                yield event, run_in_branch(partial(prepared.play_event, event))
            else:
                with closing(Performance(project, seed)) as again:
                    yield event, again.play_event(event)


def _rank_run(run: tuple[Verdicts, Scenario]) -> list[float]:
    return sorted([down.down_s for down in run[0].downtimes.values()], reverse=True)
