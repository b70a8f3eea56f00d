"""Formats problems for notifications: as text for chats and email, and as JSON for webhooks."""

from collections.abc import Callable
from typing import Any

import msgspec

from ..responses import ProblemView
from ..state.values.notifications import Notification, ToldProblem, sentence_of, title_of

MOST_TEXT = 2_000
"""The maximum number of characters of each text."""
MOST_SHOWN = 20
"""The maximum number of problems in a text."""
_SHOWN = ("kind", "severity", "cluster", "name", "reason", "output", "command")


def told_problem(subject: str, problem: ProblemView, cleaned: Callable[[str], str]) -> ToldProblem:
    """Convert a problem to the form that notifications use. `cleaned` removes secrets from a text. It is applied before
    texts are shortened, because a truncated secret is harder to recognize."""
    cluster, _, name = f"{subject}//".split("/", 3)[:3]
    return ToldProblem(
        subject=subject,
        name=name,
        cluster=cluster,
        kind=problem["kind"],
        severity=problem["severity"],
        sentence=cleaned(problem["sentence"])[:MOST_TEXT],
        reason=cleaned(problem["reason"])[:MOST_TEXT],
        output=cleaned(problem.get("output", ""))[-MOST_TEXT:],
        command=problem["command"][:MOST_TEXT],
    )


def text_of(notification: Notification) -> str:
    """The text below the title."""
    if notification.state == "test":
        return "Problems of your services will be reported here."
    shown = notification.problems[:MOST_SHOWN]
    parts = list(
        dict.fromkeys([_described(problem, notification, len(notification.problems) > 1) for problem in shown])
    )
    if len(notification.problems) > MOST_SHOWN:
        parts.append(f"and {len(notification.problems) - MOST_SHOWN} more")
    return "\n\n".join(filter(None, parts))


def _described(problem: ToldProblem, notification: Notification, has_sentence: bool) -> str:
    """The reason, the last output, and the command that helps. The sentence is usually the title."""
    lines = [sentence_of(problem, notification.state)] if has_sentence else []
    if notification.state == "problem":
        lines += [problem.reason, *[f"| {line}" for line in problem.output.splitlines()], problem.command]
    elif problem.name and not has_sentence and not problem.has_others:
        lines.append(f"It was: {problem.sentence}")
    return "\n".join(filter(None, lines))


def json_of(notification: Notification) -> bytes:
    """The body for webhooks."""
    problems: list[dict[str, Any]] = [
        {"sentence": sentence_of(problem, notification.state)} | {name: getattr(problem, name) for name in _SHOWN}
        for problem in notification.problems
    ]
    body = {
        "id": notification.id,
        "state": notification.state,
        "time_ms": notification.at_ms,
        "title": title_of(notification),
        "text": text_of(notification),
        "problems": problems,
    }
    return msgspec.json.encode(body)
