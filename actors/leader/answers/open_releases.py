"""Says what is recorded of the verdict on a stack's newest release (`state/releases/verdicts.py`)."""

from ...messages import Question
from ...rollouts.facts import RolloutFacts
from ...state.releases.listing import state_release_outcome
from .kinds import QuestionKind, Source


def add_recorded_verdict(
    source: Source, services: dict[str, RolloutFacts | None], changes: dict[str, tuple[int, int]], *, is_own: bool
) -> None:
    """Add the newest release of the services' stack, if the verdict on this change is also the verdict on that release.
    It is if the change `is_own`, has made the release, or retries it. Later trouble does not count against a release
    that has worked."""
    first = next((facts for facts in services.values() if facts is not None), None)
    stack = first["service"].get("stack", "") if first else ""
    release = source.state.newest_release(stack) if stack else None
    if first is None or release is None:
        return
    indexes = [log_index for _, log_index in changes.values()]
    if any(0 < log_index < release.origin.index for log_index in indexes):
        return
    timeline = source.state.read_releases(stack)
    outcome = state_release_outcome(timeline, release, source.now_ms)
    if outcome in ("worked", "untested") and not (is_own or release.origin.index in indexes):
        return
    first["recorded"] = {"stack": stack, "number": release.number, "outcome": outcome}
    for name, version in timeline.judged_versions(release).items():
        if version.has_failed and (facts := services.get(name)):
            facts["has_failed"] = True
    for name, obstacle in release.obstacles.items():
        if facts := services.get(name):
            changed_index = max(changes[name][1], timeline.tables.services.known(name).updated_index)
            is_retried = obstacle.index < changed_index
            facts["obstacle"] = {"kind": obstacle.kind, "failure": obstacle.failure, "is_retried": is_retried}


def may_be_open(source: Source, stack: str) -> bool:
    """Check whether a stack's newest release is its last deployment, or has not worked."""
    timeline = source.state.read_releases(stack)
    release = timeline.releases[-1]
    is_last_change = release.origin.index == timeline.last_change.index
    return is_last_change or state_release_outcome(timeline, release, source.now_ms) not in ("worked", "untested")


def _list_stacks_to_follow(source: Source, question: Question) -> list[str]:
    """List the stacks in which these services have just made a release. Without any services, list the stacks whose
    newest releases are in progress or have obstacles."""
    state, table = source.state, source.state.service_table()
    if question.names:
        changed = [service for name in question.names if (service := table.find(name)) and service.stack]
        releases = [(service, state.newest_release(service.stack)) for service in changed]
        return [
            service.stack for service, newest in releases if newest and newest.origin.index == service.updated_index
        ]
    stacks = []
    for stack in dict.fromkeys([service.stack for service in table if service.stack]):
        release = state.newest_release(stack)
        if release and (release.obstacles or state.read_releases(stack).judge_release(release) == "in-progress"):
            stacks.append(stack)
    return stacks


STACKS_TO_FOLLOW = QuestionKind("stacks-to-follow", _list_stacks_to_follow)
