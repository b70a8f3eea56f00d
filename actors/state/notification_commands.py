"""Applies commands about notifications.

Each problem is reported once, whichever node leads, because the log records the report. It is forgotten when it is
over.
"""

from msgspec.structs import replace

from .rules import Rules
from .tables.cluster_tables import ClusterTables, Handlers
from .values import commands as c
from .values.changes import Change
from .values.notifications import (
    CALM_S,
    Notification,
    Notifying,
    PastProblem,
    Receiver,
    State,
    ToldProblem,
    divide_subject,
    title_of,
)
from .values.records import Outcome, Refused

MOST_RECEIVERS = 20
MOST_TOLD = 200
MOST_WAITING = 50
"""The maximum number of notifications that have not reached all receivers. Beyond that, the oldest is dropped."""
RETURNS_MS = 3_600_000
LONGEST_CALM_S = 3_600
"""The upper limit for how long a problem must be gone before it counts as over. That time doubles whenever the problem
comes back within an hour, so a flapping problem causes a few notifications instead of a whole night of them."""
EXPLAINED = 10
"""The maximum number of problems in a notification that have their reason and output."""


def add_receiver(tables: ClusterTables, change: Change, command: c.AddReceiver) -> Outcome:
    """Add a receiver, which is notified of problems from now on."""
    known = tables.notifying.receivers
    if any(known_receiver.name == command.name for known_receiver in known):
        raise Refused("exists", f"there is already a receiver {command.name}; remove it, or choose another name")
    if len(known) >= MOST_RECEIVERS:
        raise Refused("exists", f"there are {MOST_RECEIVERS} receivers, which is the maximum; remove some of them")
    new = Receiver(name=command.name, url=command.url, is_heartbeat=command.is_heartbeat)
    receivers = sorted([*known, new], key=lambda receiver: receiver.name)
    tables.notifying = replace(tables.notifying, receivers=tuple(receivers))
    change.emit("receiver-added", receiver=command.name)
    return Outcome()


def remove_receiver(tables: ClusterTables, change: Change, command: c.RemoveReceiver) -> Outcome:
    """Remove a receiver. Removing the last one also forgets what was reported, so the next receiver learns of all
    current problems."""
    notifying = tables.notifying
    rest = tuple([receiver for receiver in notifying.receivers if receiver.name != command.name])
    if rest == notifying.receivers:
        raise Refused("unknown-receiver", f"there is no receiver {command.name}")
    waiting = [_without(notification, command.name) for notification in notifying.waiting]
    after = replace(
        notifying, receivers=rest, waiting=tuple([notification for notification in waiting if notification.receivers])
    )
    tables.notifying = after if after.readers else Notifying(receivers=rest)
    change.emit("receiver-removed", receiver=command.name)
    return Outcome()


def tell(tables: ClusterTables, change: Change, command: c.TellProblems) -> Outcome:
    """Notify all receivers of problems that have begun or ended. Whatever they already know, perhaps from an earlier
    leader, is left out."""
    notifying = tables.notifying
    told = {problem.subject: problem for problem in notifying.told}
    ended = [told[subject] for subject in command.over if subject in told]
    over = [replace(problem, is_removed=_is_removed(tables, problem.subject)) for problem in ended]
    past = {problem.subject: problem for problem in notifying.past if change.at_ms - problem.ended_ms < RETURNS_MS}
    began = [
        replace(problem, since_ms=change.at_ms, calm_s=_calm_s(past.pop(problem.subject, None)))
        for problem in command.began
        if problem.subject not in told
    ]
    began = began[: MOST_TOLD - len(told)]
    if not notifying.readers or not (began or over):
        return Outcome(duplicate=True)
    began = [problem if place < EXPLAINED else _short(problem) for place, problem in enumerate(began)]
    for problem in over:
        del told[problem.subject]
        past[problem.subject] = PastProblem(subject=problem.subject, ended_ms=change.at_ms, calm_s=problem.calm_s)
    told |= {problem.subject: _short(problem) for problem in began}
    if tables.rules >= Rules.PROBLEMS_HAVE_GRADES:
        affected = {divide_subject(problem)[0] for problem in told.values()}
        over = [replace(problem, has_others=divide_subject(problem)[0] in affected) for problem in over]
    receivers = tuple([receiver.name for receiver in notifying.readers])
    new = [_new(change, "problem", began, receivers), _new(change, "resolved", over, receivers)]
    new = [notification for notification in new if notification.problems]
    for notification in new:
        change.emit("notification", id=notification.id, text=title_of(notification))
    tables.notifying = replace(
        notifying,
        told=tuple([told[subject] for subject in sorted(told)]),
        waiting=(*notifying.waiting, *new)[-MOST_WAITING:],
        past=tuple(past.values())[-MOST_TOLD:],
    )
    return Outcome()


def take_delivery(tables: ClusterTables, change: Change, command: c.ReportDelivery) -> Outcome:
    """Record that a receiver has got a notification, or has not answered for some time."""
    notifying = tables.notifying
    known = next((receiver for receiver in notifying.receivers if receiver.name == command.receiver), None)
    if known is None:
        return Outcome(duplicate=True)
    receivers = [
        replace(receiver, problem=command.problem) if receiver is known else receiver
        for receiver in notifying.receivers
    ]
    waiting = [
        _without(notification, command.receiver) if notification.id == command.notification else notification
        for notification in notifying.waiting
    ]
    after = replace(
        notifying,
        receivers=tuple(receivers),
        waiting=tuple([notification for notification in waiting if notification.receivers]),
    )
    if after == notifying:
        return Outcome(duplicate=True)
    tables.notifying = after
    if command.problem and not known.problem:
        change.emit("notification-failed", receiver=known.name, reason=command.problem)
    return Outcome()


def _new(change: Change, state: State, problems: list[ToldProblem], receivers: tuple[str, ...]) -> Notification:
    id = f"{change.at_ms}-{change.index}-{state}"
    return Notification(id=id, state=state, at_ms=change.at_ms, problems=tuple(problems), receivers=receivers)


def _calm_s(past: PastProblem | None) -> int:
    return CALM_S if past is None else min(2 * past.calm_s, LONGEST_CALM_S)


def _short(problem: ToldProblem) -> ToldProblem:
    return replace(problem, reason="", output="", command="")


def _without(notification: Notification, receiver: str) -> Notification:
    return replace(notification, receivers=tuple([name for name in notification.receivers if name != receiver]))


def _is_removed(tables: ClusterTables, subject: str) -> bool:
    """Whether a service or node of this cluster does not exist any more."""
    cluster, what, name = f"{subject}//".split("/", 3)[:3]
    if cluster != "0" or not name:
        return False
    return tables.services.find(name) is None if what == "service" else tables.nodes.find(name) is None


HANDLERS: Handlers = {
    c.AddReceiver: add_receiver,
    c.RemoveReceiver: remove_receiver,
    c.TellProblems: tell,
    c.ReportDelivery: take_delivery,
}
