"""Plays seeds, counts the situations that they reach, and reduces the histories that break a promise."""

import traceback
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

from raftyard.actors.scenarios.campaign import Campaign

from .history import FAULTS, OperatorHistory, draw_history
from .player import CHECKERS, OUTCOMES, OperatorPlayer
from .promises.promise import BrokenPromise, PromiseChecker

SOMETIMES = (
    *[f"{outcome}, then {fault}" for outcome in OUTCOMES for fault in FAULTS],
    "a backup is restored",
    "a cluster is removed",
    "a deployment is rolled back on failure",
)
"""What a campaign has to reach in at least one seed, or it proves nothing about that."""


class Played(NamedTuple):
    """The `history` ends with the step that has failed. `kind` is the broken promise, or the class of an error."""

    history: OperatorHistory
    sometimes: set[str]
    kind: str = ""
    failure: str = ""


def play_history(
    history: OperatorHistory,
    checkers: tuple[type[PromiseChecker], ...] = CHECKERS,
    say: Callable[[str], None] = lambda _: None,
) -> Played:
    player = OperatorPlayer(history, checkers, say)
    try:
        player.play()
    except BrokenPromise as error:
        kind, failure = error.promise, str(error)
    except Exception as error:  # An actor may have crashed, which deserves a reduced history, too.
        kind, failure = type(error).__name__, traceback.format_exc(limit=-4)
    else:
        return Played(history, player.sometimes)
    return Played(history._replace(steps=history.steps[: player.played]), player.sometimes, kind, failure)


def reduce_history(failed: Played) -> Played:
    """Leave out steps, edits, options and dependencies, one at a time, while the same promise breaks."""
    for shorten in (_without_step, _without_edit, _without_option, _without_dependency):
        position = 0
        while position < len(candidates := [*shorten(failed.history)]):
            played = play_history(candidates[position])
            if played.kind == failed.kind:
                failed = played
            else:
                position += 1
    return failed


def _without_step(history: OperatorHistory) -> Iterator[OperatorHistory]:
    steps = history.steps
    for at in range(1, len(steps)):
        yield history._replace(steps=steps[:at] + steps[at + 1 :])


def _without_edit(history: OperatorHistory) -> Iterator[OperatorHistory]:
    steps = history.steps
    for at, step in enumerate(steps):
        for edit in range(len(step.edits)):
            shorter = step._replace(edits=step.edits[:edit] + step.edits[edit + 1 :])
            yield history._replace(steps=(*steps[:at], shorter, *steps[at + 1 :]))


def _without_option(history: OperatorHistory) -> Iterator[OperatorHistory]:
    for option in history.options:
        if option != "like compose":
            yield history._replace(options=tuple([other for other in history.options if other != option]))


def _without_dependency(history: OperatorHistory) -> Iterator[OperatorHistory]:
    for edge in history.list_used_dependencies():
        yield history._replace(graph=tuple([other for other in history.graph if other != edge]))


def describe_failure(failed: Played) -> str:
    lines = [f"seed {failed.history.seed}: {failed.failure}", *str(failed.history).splitlines()]
    return "\n    ".join(lines)


def play_seeds(seeds: Sequence[int], report: Callable[[Played], None]) -> Campaign:
    """Play the histories of these seeds, and `report` each that fails."""
    campaign = Campaign(seeds=len(seeds), sometimes=dict.fromkeys(SOMETIMES, 0))
    for seed in seeds:
        played = play_history(draw_history(seed))
        campaign.done += 1
        for situation in played.sometimes:
            campaign.sometimes[situation] += 1
        if played.kind:
            campaign.failures.append((seed, played.kind, played.failure))
            report(played)
    return campaign
