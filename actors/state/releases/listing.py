"""The outcome with which a release is listed. It claims no more than what has been seen to work.

That is stricter than `Timeline.judge_release`, by which rollbacks choose: a nightly job that has not run yet is no
reason to go further back.
"""

from __future__ import annotations

from typing import Literal

from ..services.starts.first_starts import is_database_starting
from ..values.releases import Release, Version
from .reading import ReleaseOutcome, Timeline

ListedOutcome = ReleaseOutcome | Literal["untested"]
_WORST_FIRST: tuple[ListedOutcome, ...] = ("failed", "crashing", "overtaken", "in-progress", "worked", "untested")
"""The outcomes, worst first. A release is only untested if none of the services that it has changed has run. Otherwise,
`list_untested` names the services that have not."""


def state_release_outcome(timeline: Timeline, release: Release, now_ms: int) -> ListedOutcome:
    """Return the worst outcome among the services that a release is responsible for."""
    if release.lost_failure:
        return "failed"
    changed = timeline.changed_versions(release)
    outcomes = [state_version_outcome(timeline, name, version, now_ms) for name, version in changed.items()]
    if release.restores is not None and not release.restores_one_service:
        # A rollback has also failed if it has left a service broken.
        left = {name: version for name, version in timeline.versions_in(release).items() if name not in changed}
        outcomes += [timeline.judge_version(name, version) for name, version in left.items() if version.has_failed]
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
