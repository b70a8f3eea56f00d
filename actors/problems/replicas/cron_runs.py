"""Recognises a run of a cron service that hangs. Without a time limit, it would block all later runs unnoticed."""

from ...responses import ProblemView
from ...state.values.records import CronStatus
from ..kinds import problem
from ..words import counted, span

MIN_AGE_S = 60
OUTLASTS = 3
"""A run counts as hanging once it has taken this many times as long as the longest earlier run."""
FIRST_SKIPS = 2
"""Without earlier runs to compare with, a run counts as hanging once it has caused this many runs to be skipped."""


def find_hanging_run(service: str, cron: CronStatus, now_ms: int) -> ProblemView | None:
    """Judge a run that is in progress, and has no time limit."""
    age_s, longest_s = (now_ms - cron.started_ms) / 1_000, max(cron.durations_ms, default=0) / 1_000
    min_skips = 1 if cron.durations_ms else FIRST_SKIPS
    if cron.blocked < min_skips or age_s < max(MIN_AGE_S, OUTLASTS * longest_s):
        return None
    usual = f" Earlier runs took at most {span(longest_s)}." if cron.durations_ms else ""
    return problem("run-hangs", service=service, time=span(age_s), runs=counted(cron.blocked, "run"), usual=usual)
