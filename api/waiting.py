"""Implements `?wait=5m`: a request makes its change, and is answered when the cluster's verdict on the change is final.

The wait is split into turns, each of which is one question to the cluster. Between turns, the request occupies a thread
for a moment, and its token is checked again.
"""

from contextlib import suppress
from typing import Any

from raftyard.actors import errors, requests as m
from raftyard.actors.rollouts.waiting import drain_error, rollout_error, versions_in

from .access import Caller
from .errors import MAX_ELECTION_S, Conflict, Problem, TimedOut, Unavailable, problem_of, token_has_ended
from .interface import ANSWER_S, Answer, Clusters

TURN_S = 10.0
MAX_OVERTIME_S = 20.0
"""How far a turn may exceed TURN_S, to allow for its last pause and its last question."""

Question = m.DescribeRollout | m.DescribeRemoval | m.DescribeDrains
_QUESTIONS = (m.DescribeRollout, m.DescribeRemoval, m.DescribeDrains)
_CHANGES = (
    m.ChangeService,
    m.RollBackService,
    m.RestartService,
    m.StopService,
    m.StartService,
    m.ResumeUpdate,
    m.ChangeStack,
    m.RollBackStack,
    m.RemoveService,
    m.RemoveStack,
    m.UpdateNodeRequest,
)


def can_wait_for(message_class: object) -> bool:
    """Check whether requests with this message accept `?wait`."""
    return message_class in _QUESTIONS or message_class in _CHANGES


def send_and_wait(clusters: Clusters, cluster: str, message: Any, wait_s: float, caller: Caller) -> Answer:
    """Send a change or a question, and wait for the verdict. For a change, returns its answer with the `verdict` added;
    for a question, returns the verdict.

    Raises a Problem unless the verdict is success. If a change was made, the Problem contains its answer as `change`.
    """
    if isinstance(message, _QUESTIONS):
        return _await_success(clusters, cluster, message, wait_s, caller)
    _await_leader(clusters, cluster, wait_s, caller)
    # A copy, because every pass of this request gets the same object (listening/deferred.py).
    changed: Answer = dict(clusters.ask(cluster, message))
    if (question := _question_about(message, changed)) is None:
        return changed
    try:
        return changed | {"verdict": _await_success(clusters, cluster, question, wait_s, caller)}
    except Problem as problem:
        problem.more["change"] = {name: value for name, value in changed.items() if name != "is_new"}
        if "verdict" not in problem.more:
            problem.detail = f"the change was made, but its result is unknown: {problem.detail}"
        raise


def _await_leader(clusters: Clusters, cluster: str, wait_s: float, caller: Caller) -> None:
    """Wait until the cluster has a leader, because the change that follows is only sent once. The probe asks about a
    service that does not exist, which any leader can answer."""
    question = m.DescribeRollout(services=versions_in([{"name": "?", "version": 0}]))
    with suppress(Conflict, Unavailable):  # The change itself says why it is not possible.
        _await_verdict(clusters, cluster, question, min(wait_s, MAX_ELECTION_S), caller)


def _question_about(change: Any, answer: Answer) -> Question | None:
    """Return the question that asks for the verdict on a change, or None if there is nothing to wait for. `answer`
    lacks versions if the service or stack is already gone."""
    match change:
        case m.RemoveService(service=service):
            return m.DescribeRemoval(service=service)
        case m.RemoveStack(stack=stack):
            return m.DescribeRemoval(stack=stack)
        case m.UpdateNodeRequest():
            is_drained = answer.get("availability", "drain") == "drain"
            return m.DescribeDrains(nodes=(answer["id"],)) if is_drained else None
        case m.ChangeStack(stack=stack) | m.RollBackStack(stack=stack) if not answer.get("services"):
            return m.DescribeRollout(stack=stack)
        case m.ChangeStack() | m.RollBackStack():
            return m.DescribeRollout(services=versions_in([answer]))
    return m.DescribeRollout(services=versions_in([{"name": change.service, "version": 0} | answer]))


def _await_success(clusters: Clusters, cluster: str, question: Question, wait_s: float, caller: Caller) -> Answer:
    verdict = _await_verdict(clusters, cluster, question, wait_s, caller)
    hint = f"to go on waiting, use {_describe_question(cluster, question, wait_s)}"
    if verdict is None:
        raise TimedOut(f"no leader has answered within {wait_s:g} s", hint)
    if verdict["state"] == "in-progress":
        raise TimedOut(f"not done within {wait_s:g} s: {verdict['message']}", f"it continues; {hint}", verdict=verdict)
    if verdict["state"] == "failed":
        error = drain_error(verdict) if isinstance(question, m.DescribeDrains) else rollout_error(verdict)
        more = {"error": type(error).__name__, "causes": error.causes, "verdict": verdict}
        raise Conflict(str(error), error.hint, command=error.command, code="change-failed", **more)
    return dict(verdict)


def _await_verdict(clusters: Clusters, cluster: str, question: Question, wait_s: float, caller: Caller) -> Any:
    """Ask for the verdict until it is final or `wait_s` has passed. Returns the last verdict, or None if there was
    none. This reads no clock, so that every pass of the request asks the same questions."""
    verdict, waited_s = None, 0.0
    while True:
        turn = m.DescribeVerdict(question=question, timeout_s=wait_s, turn_s=TURN_S, waited_s=waited_s)
        within_s = min(TURN_S + MAX_OVERTIME_S, wait_s - waited_s + ANSWER_S)
        try:
            awaited = clusters.ask(cluster, turn, within_s)
        except TimedOut:  # Simulated time may be slow, or paused.
            awaited = {"verdict": None, "waited_s": waited_s + within_s}
        _check_token(caller)
        verdict, waited_s = awaited["verdict"] or verdict, awaited["waited_s"]
        if waited_s >= wait_s or (verdict is not None and verdict["is_final"]):
            return verdict


def _check_token(caller: Caller) -> None:
    try:
        is_valid = caller.is_valid()
    except errors.RaftyardError as error:
        raise problem_of(error) from None
    if not is_valid:
        raise token_has_ended()


def _describe_question(cluster: str, question: Question, wait_s: float) -> str:
    """Describe, for a hint, the HTTP request that waits for the same verdict without changing anything."""
    place, wait = f"/clusters/{cluster}", f"wait={max(wait_s, 60):.0f}s"
    match question:
        case m.DescribeDrains(nodes=nodes):
            return f"GET {place}/drains?{wait}" + (f"&nodes={','.join(nodes)}" if nodes else "")
        case m.DescribeRemoval(service=service, stack=stack):
            return f"GET {place}/{f'services/{service}' if service else f'stacks/{stack}'}/removal?{wait}"
    return f"POST {place}/rollout?{wait} with the name of the stack, or the names and versions of the services"
