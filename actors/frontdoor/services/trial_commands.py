"""Turns the judgement of a new version into the commands that fail, hold or record it."""

from msgspec.structs import replace

from ...errors import command_line
from ...rollouts.judgements import Judgement
from ...rollouts.progress import MONITOR_S
from ...rollouts.request_failures import advise_on_failures
from ...rollouts.trials import Trial
from ...state.values.commands import Command, FailUpdate, HoldUpdate, JudgeHandover, RecordServing

HOLD_MS, RENEW_MS = 3_000, 2_000
"""How long a hold lasts, and how little of it must be left before it is renewed. A hold expires by itself, so that no
update depends on the host that judges it."""
END_HOLD_MS = 10_000
"""A hold of only the end is longer, because a busy host must not miss the one moment that it is for."""


def make_failure(trial: Trial, judgement: Judgement, cluster: str) -> Command:
    """Make the command that fails an update."""
    name, template = trial["service"], trial["new"]
    reason = _explain_failure(trial, judgement, cluster)
    if "predecessor" in trial:
        return JudgeHandover(name=trial["predecessor"][0], heir=name, template=template, failure=reason)
    return FailUpdate(name=name, template=template, reason=reason, may_continue=True)


def choose_hold(trial: Trial, judgement: Judgement, *, is_complete: bool) -> Command | None:
    """Hold an update that is in doubt, or end its hold. `is_complete`: whether all hosts have sent their samples."""
    held_ms = trial["held_until_ms"] - trial["now_ms"]
    _, stage = trial.get("recorded", (0, ""))
    if judgement.state == "in-doubt" and stage != "confirmed":
        is_held = held_ms >= RENEW_MS and not trial.get("holds_only_end")
        return None if is_held else _make_hold(trial, trial["now_ms"] + HOLD_MS)
    return _make_hold(trial, 0) if held_ms > 0 and is_complete else None


def choose_end_hold(trial: Trial) -> Command | None:
    """Keep the update of a backend from ending as soon as its old replica stops. Until then, the pages of a site may
    come from either replica, so they say nothing."""
    if trial.get("holds_only_end") and trial["held_until_ms"] - trial["now_ms"] > END_HOLD_MS / 2:
        return None
    until_ms = trial["now_ms"] + END_HOLD_MS
    return HoldUpdate(name=trial["service"], template=trial["new"], until_ms=until_ms, holds_only_end=True)


def choose_record(trial: Trial, judgement: Judgement, *, began_s: float, is_complete: bool) -> Command | None:
    """Record that a version serves nobody, or that it does so no longer. The trial was first seen `began_s` ago."""
    index, stage = trial.get("recorded", (0, ""))
    state = judgement.state
    unrecorded = RecordServing(name=trial["service"], template=trial["new"], replaces=index)
    if state == "worked":
        return unrecorded if stage else None
    if not is_complete:
        return None  # It may be serving on the host that has not answered.
    if state == "no-evidence":
        # Silence does not disprove a failure, but another deployment gets the same chance as any on a quiet site.
        has_passed = stage == "retried" and min(began_s, trial["running_s"]) >= MONITOR_S
        return unrecorded if stage == "suspected" or has_passed else None
    recorded = replace(unrecorded, serves_nobody=True)
    if state == "suspected" and not stage:
        return recorded
    if state == "down" and stage != "confirmed":
        return replace(recorded, failure=judgement.reason)
    return None


def _explain_failure(trial: Trial, judgement: Judgement, cluster: str) -> str:
    sentences = [f"{judgement.reason}."]
    if judgement.is_about_some_paths:
        visited = trial["site"]["name"] if "site" in trial else trial["service"]
        command = command_line("logs", "--requests", "--errors", visited, cluster=cluster)
        sentences.append(f"If they came through a domain, `{command}` shows their paths.")
    sentences.append(advise_on_failures(is_in_stack=trial["is_in_stack"]))
    return " ".join(sentences)


def _make_hold(trial: Trial, until_ms: int) -> Command:
    name, template = trial["service"], trial["new"]
    if "predecessor" in trial:
        return JudgeHandover(name=trial["predecessor"][0], heir=name, template=template, held_until_ms=until_ms)
    return HoldUpdate(name=name, template=template, until_ms=until_ms)
