"""How verbs wait for the cluster's verdict on a change."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from typing import Any

from ...errors import RolloutFailed, Unavailable
from ...rollouts.waiting import poll_rollout
from ..quantities import ns_of
from ..stage import Stage, StepFailed

ANSWER_S = 2.0
"""How long the last question may take."""


def await_verdict(
    stage: Stage,
    verb: str,
    question: Callable[[float | None], object],
    error_of: Callable[[Any], RolloutFailed],
    end_ns: int,
) -> str:
    """Repeat `question(max_monitor_s)` until the change has succeeded, or until `end_ns`. Returns what it still waits
    for, or nothing. Raises StepFailed if it fails."""

    def ask(max_monitor_s: float | None) -> Any:
        answer = stage.look_up(question(max_monitor_s), max(end_ns, stage.now_ns + ns_of(ANSWER_S)))
        if answer is None:
            raise Unavailable("the cluster does not answer")
        return answer

    try:
        [verdict] = deque(poll_rollout(ask, lambda: stage.now, stage.wait, (end_ns - stage.now_ns) / 1e9), maxlen=1)
    except Unavailable as error:
        return str(error)
    if verdict["state"] == "failed":
        raise StepFailed(f"{verb}: {verdict['message']}") from error_of(verdict)
    return str(verdict["message"])


def require_success(
    stage: Stage, verb: str, questions: list[Any], error_of: Callable[[Any], RolloutFailed], within: str | float | None
) -> None:
    """With `within`, wait for the verdicts on all these questions. Raises StepFailed unless they succeed in time."""
    if within is None:
        return
    end_ns = stage.now_ns + ns_of(within)

    def wait_for(question: object) -> str:
        return await_verdict(stage, verb, lambda _: question, error_of, end_ns)

    if late := next(filter(None, map(wait_for, questions)), ""):
        raise StepFailed(f"{verb}: not done within {ns_of(within) / 1e9:g} s: {late}")
