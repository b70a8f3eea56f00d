"""The kinds of questions that a leader answers, each with the type of its answer."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple, TypedDict

from ...messages import Question
from ...responses import Metadata
from ...scheduling.preview.plan_requests import PlanRequest
from ...state.machine import ClusterState
from ..loop import ControlLoop

Address = Callable[[str | None], Any]
Value = dict[str, Any]


class Source(NamedTuple):
    """What answers are made from. `loop` adds what only a leader knows. `now_ms` is the time on the cluster clock."""

    state: ClusterState
    address: Address
    loop: ControlLoop | None
    cluster: str
    now_ms: int


class TypedQuestion[Answer]:
    """A question whose type tells mypy what it is answered with."""

    def __init__(self, message: Question) -> None:
        self.message = message


class QuestionKind[Answer]:
    """A kind of question to the leader. `about` is its name in messages between hosts, and so must never change.
    `answer` returns plain values that are ready for JSON, or None if nothing has the requested name. Kinds without an
    `answer` function are answered later, such as plans (`previews/plans.py`)."""

    def __init__(self, about: str, answer: Callable[[Source, Question], Answer] | None = None) -> None:
        self.about = about
        self.answer = answer

    def __call__(
        self,
        name: str | None = None,
        *,
        offset: int = 0,
        limit: int = 100,
        names: tuple[str, ...] = (),
        of: PlanRequest | None = None,
    ) -> TypedQuestion[Answer]:
        return TypedQuestion(Question(about=self.about, name=name, offset=offset, limit=limit, names=names, of=of))


class Page[Shown](TypedDict):
    """A part of a list, and the length of the whole."""

    metadata: Metadata
    results: list[Shown]


def select_page[Item, Shown](items: Sequence[Item], question: Question, show: Callable[[Item], Shown]) -> Page[Shown]:
    """Return the items within the question's offset and limit, and count all items."""
    selected = items[question.offset : question.offset + question.limit]
    return {"metadata": {"count": len(items)}, "results": [show(item) for item in selected]}
