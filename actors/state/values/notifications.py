"""Who is notified of problems, which problems were reported to them, and what they have not received yet. Only cluster
0 has any of this."""

from typing import Literal

import msgspec

State = Literal["problem", "resolved", "test"]
CALM_S = 60
"""How long a problem must be absent before it counts as resolved, unless it has recurred before."""
GRADES = ("warning", "error", "outage")
"""How bad a problem is, the worst last."""


class ToldProblem(msgspec.Struct, frozen=True, kw_only=True):
    """A problem as receivers get it, which is without secrets.

    subject: what has the problem and how bad it is, as `CLUSTER/service/NAME/GRADE`, `CLUSTER/node/NAME/GRADE` or
    `CLUSTER/KIND//GRADE`. Old entries omit the grade. name: the service's or node's name. The other fields are as in
    `ProblemView`.
    """

    subject: str
    sentence: str
    name: str = ""
    cluster: str = "0"
    kind: str = ""
    severity: str = ""
    reason: str = ""
    output: str = ""
    command: str = ""
    since_ms: int = 0
    """When receivers were notified of it, in ms since 1970."""
    is_removed: bool = False
    """Whether it is over because the service or node was removed."""
    calm_s: int = CALM_S
    """How long the problem must be absent before it counts as resolved."""
    has_others: bool = False
    """Whether the service or node still has another problem when this one is resolved."""


class PastProblem(msgspec.Struct, frozen=True, kw_only=True):
    """A problem that was over at `ended_ms`, in ms since 1970."""

    subject: str
    ended_ms: int
    calm_s: int


class Receiver(msgspec.Struct, frozen=True, kw_only=True):
    """Where notifications go. `url` contains secrets. problem: why they have not arrived for some time.
    is_heartbeat: it gets no notifications, but regular requests while all is well."""

    name: str
    url: str
    problem: str = ""
    is_heartbeat: bool = False


class Notification(msgspec.Struct, frozen=True, kw_only=True):
    """A notification that some receivers have not received yet. It keeps its ID when it is sent again."""

    id: str
    state: State
    at_ms: int
    problems: tuple[ToldProblem, ...]
    receivers: tuple[str, ...]


class Notifying(msgspec.Struct, frozen=True, kw_only=True):
    """Everything about notifications."""

    receivers: tuple[Receiver, ...] = ()
    """In the order of their names."""
    told: tuple[ToldProblem, ...] = ()
    """The problems that are not over, without reasons and output."""
    waiting: tuple[Notification, ...] = ()
    """The oldest first."""
    past: tuple[PastProblem, ...] = ()
    """The problems that have ended in the last hour, oldest first."""

    @property
    def readers(self) -> tuple[Receiver, ...]:
        """The receivers that get notifications."""
        return tuple([receiver for receiver in self.receivers if not receiver.is_heartbeat])


def divide_subject(problem: ToldProblem) -> tuple[str, int]:
    """Split a problem's subject into the thing that has the problem, and the position of its grade in `GRADES`."""
    cluster, what, name, grade = f"{problem.subject}///".split("/")[:4]
    if grade not in GRADES:
        grade = "warning" if problem.severity == "warning" else "error"
    return f"{cluster}/{what}/{name}", GRADES.index(grade)


def title_of(notification: Notification) -> str:
    """What has happened, in one line. An event contains it, so it is part of the replicated state."""
    if notification.state == "test":
        return "This is a test of Raftyard's notifications."
    lines = list(dict.fromkeys([sentence_of(problem, notification.state) for problem in notification.problems]))
    return lines[0] if len(lines) == 1 else f"{lines[0]} And {len(lines) - 1} more."


def sentence_of(problem: ToldProblem, state: State) -> str:
    """Write a problem's sentence: `web keeps crashing.`, or `web is well again.`"""
    where = "" if problem.cluster == "0" else f"Cluster {problem.cluster}: "
    if state == "problem":
        return where + problem.sentence
    if not problem.name or (problem.has_others and not problem.is_removed):
        return f"{where}Resolved: {problem.sentence}"
    return f"{where}{problem.name} {'was removed' if problem.is_removed else 'is well again'}."
