"""Decides what the log has to learn from a verdict, so that a release has only one (`state/releases/verdicts.py`).

Most verdicts need no entry, because the log already has their cause, such as a crash.
"""

from collections.abc import Mapping

from ..problems.kinds import kind_of
from ..responses import ProblemView, RolloutView
from ..state.values.commands import RecordVerdict
from ..state.values.releases import ReleaseObstacle
from .facts import RecordedRelease, RolloutFacts

_NO_RESULTS = ("overtaken", "removed", "paused", "unreachable")
"""The causes of failures that say nothing about a release."""


def find_recorded_release(services: Mapping[str, RolloutFacts | None]) -> RecordedRelease | None:
    return next((facts["recorded"] for facts in services.values() if facts and "recorded" in facts), None)


def choose_record(
    view: RolloutView, services: Mapping[str, RolloutFacts | None], hindered: Mapping[str, ProblemView]
) -> RecordVerdict | None:
    """Compare a verdict with the outcome of its release. `hindered` has the obstacles that have yet to last."""
    release = find_recorded_release(services)
    if release is None or any(verdict.get("cause") in _NO_RESULTS for verdict in view["services"]):
        return None
    obstacles, cleared = {}, []
    for verdict in view["services"]:
        name = verdict["name"]
        facts = services.get(name)  # A verdict can also name a service that is leaving.
        if facts is None or facts["service"].get("stack") != release["stack"]:
            continue
        recorded = facts.get("obstacle")
        if verdict["state"] == "succeeded":
            # Stopping a service repairs nothing.
            cleared += [name] if recorded is not None and not facts["service"].get("is_stopped") else []
        elif "problem" in verdict:
            is_known = recorded["failure"] if recorded is not None else facts.get("has_failed")
            if not is_known and (verdict["cause"] == "stuck" or release["outcome"] not in ("failed", "crashing")):
                obstacles[name] = _make_obstacle(verdict["problem"], has_lasted=True)
        elif name in hindered and recorded is None and release["outcome"] in ("worked", "untested"):
            obstacles[name] = _make_obstacle(hindered[name], has_lasted=False)
    if not (obstacles or cleared):
        return None
    return RecordVerdict(stack=release["stack"], release=release["number"], obstacles=obstacles, cleared=tuple(cleared))


def _make_obstacle(problem: ProblemView, *, has_lasted: bool) -> ReleaseObstacle:
    return ReleaseObstacle(
        kind=problem["kind"],
        failure=problem["sentence"] if has_lasted else "",
        spares_version=kind_of(problem).spares_replicas,
    )
