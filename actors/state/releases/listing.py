"""The outcome with which a release is listed. It claims no more than what has been seen to work.

That is stricter than `Timeline.judge_release`, by which rollbacks choose: a nightly job that has not run yet is no
reason to go further back.
"""

from typing import Literal

from ..services.starts.first_starts import is_database_starting
from ..values.releases import Release, Version
from .reading import ReleaseOutcome, Timeline

ListedOutcome = ReleaseOutcome | Literal["untested"]
_WORST_FIRST: tuple[ListedOutcome, ...] = ("failed", "in-progress", "worked", "untested")
"""What remains to be said of a release that has worked. It is only untested if none of the services that it has changed
has run. Otherwise, `list_untested` names the services that have not."""


def state_release_outcome(timeline: Timeline, release: Release, now_ms: int) -> ListedOutcome:
    """Return the outcome of a release, and qualify a success that lacks evidence."""
    outcome = timeline.judge_release(release)
    if outcome != "crashing" and any(obstacle.failure for obstacle in release.obstacles.values()):
        return "failed"
    if outcome != "worked":
        return outcome
    if release.obstacles:
        return "in-progress" if release.number == timeline.releases[-1].number else "overtaken"
    changed = timeline.changed_versions(release).items()
    outcomes = [state_version_outcome(timeline, name, version, now_ms) for name, version in changed]
    return min(outcomes, key=_WORST_FIRST.index, default="worked")


def state_version_outcome(timeline: Timeline, name: str, version: Version, now_ms: int) -> ListedOutcome:
    """Return what has become of one version of a service."""
    outcome = timeline.judge_version(name, version)
    if outcome != "worked":
        return outcome
    if version.trial:
        return "untested" if version.trial == "due" else "failed"
    if timeline.is_current(name, version) and is_database_starting(timeline.tables, timeline.services[name], now_ms):
        return "in-progress"
    return "worked"


def list_untested(timeline: Timeline, release: Release) -> list[str]:
    """List the services that a release has changed, and that have had nothing to run."""
    return [name for name, version in timeline.changed_versions(release).items() if version.trial == "due"]
