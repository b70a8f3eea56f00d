"""Recognises a run of a cron service that hangs. Without a time limit, it would end its schedule unnoticed."""

from __future__ import annotations

from ...responses import ProblemView
from ...state.values.records import CronStatus
from ..kinds import problem
from ..words import counted, span

MIN_AGE_S = 60
OUTLASTS = 3
"""How many times as long as the longest of its predecessors a run may take."""
FIRST_SKIPS = 2
"""A run without predecessors is judged by its schedule alone."""


def find_hanging_run(service: str, cron: CronStatus, now_ms: int) -> ProblemView | None:
    """Judge a run that is in progress, and has no time limit."""
    age_s, longest_s = (now_ms - cron.started_ms) / 1_000, max(cron.durations_ms, default=0) / 1_000
    min_skips = 1 if cron.durations_ms else FIRST_SKIPS
    if cron.blocked < min_skips or age_s < max(MIN_AGE_S, OUTLASTS * longest_s):
        return None
    usual = f" Earlier runs took at most {span(longest_s)}." if cron.durations_ms else ""
    return problem("run-hangs", service=service, time=span(age_s), runs=counted(cron.blocked, "run"), usual=usual)
