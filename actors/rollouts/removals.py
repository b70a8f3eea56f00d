"""Decides whether the replicas of a removed or stopped service have ended."""

from typing import TypedDict

from ..problems.words import counted, some
from ..responses import ProblemView, ServiceRollout


class Ending(TypedDict):
    """The replicas of a service that have not reported their end. Hosts exchange this, so fields are only added."""

    stopping: int
    """How many are on nodes that respond."""
    down_nodes: list[str]
    """The nodes that do not respond, and may still run one."""


class RemovalFacts(TypedDict):
    """What is left of a service. Hosts exchange this, so fields are only added."""

    name: str
    stack: str
    exists: bool
    ending: Ending


def judge_removed_service(facts: RemovalFacts) -> ServiceRollout:
    name = facts["name"]
    if facts["exists"]:
        return _fail(name, "overtaken", "exists", f"{name} was not removed, or has been deployed again.")
    return judge_ending(name, facts["ending"]) or {"name": name, "state": "succeeded", "progress": "removed"}


def judge_ending(name: str, ending: Ending) -> ServiceRollout | None:
    """Return the verdict on a service whose replicas should end, or None if they have."""
    if ending["stopping"]:
        return {"name": name, "state": "in-progress", "progress": f"{counted(ending['stopping'], 'replica')} stopping"}
    if not ending["down_nodes"]:
        return None
    where = some(ending["down_nodes"])
    sentence = f"Replicas of {name} may still be running on {where}. They end as soon as their hosts respond."
    return _fail(name, "unreachable", f"no answer from {where}", sentence)


def _fail(name: str, cause: str, progress: str, sentence: str) -> ServiceRollout:
    problem = ProblemView(kind=cause, severity="error", sentence=sentence, reason="", command="", service=name)
    return {"name": name, "state": "failed", "progress": progress, "cause": cause, "problem": problem}
