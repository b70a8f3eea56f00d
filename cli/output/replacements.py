"""Says how the replicas of a service are replaced."""

from collections.abc import Iterator

lazy from raftyard.actors.responses import ReplacementView


def describe_replacement(replacement: ReplacementView) -> Iterator[str]:
    """Yield one line for the order of an update, and one for the reaction to a failure."""
    if replacement["order"] == "start-first":
        yield "updates start a new replica first"
    else:
        yield f"updates stop a replica first{_because(replacement.get('why_stops_first', ''))}"
    yield describe_reaction(replacement)


def describe_reaction(replacement: ReplacementView) -> str:
    if replacement["on_failure"] == "rollback":
        return "a failed update is rolled back"
    return f"a failed update is not rolled back{_because(replacement.get('why_not_rolled_back', ''))}"


def _because(reason: str) -> str:
    return f", because {reason}" if reason else ""
