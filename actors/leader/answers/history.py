"""The history of the cluster, and the problems whose end it does not contain yet."""

from itertools import chain

import msgspec

from ...messages import Question
from ...state.history.search import EventSelection, find_entries
from ...state.machine import ClusterState
from ...state.values.history import HistoryEntry
from .kinds import Page, QuestionKind, Source, select_page

PastEvent = tuple[int, str, str]
"""The time in ms since 1970 or 0, the kind, and the data as JSON."""


def as_past_event(entry: HistoryEntry) -> PastEvent:
    return entry.at_ms, entry.kind, entry.data.decode()


def list_history(state: ClusterState, question: Question) -> Page[PastEvent]:
    """List events, newest first. The name in the question is an `EventSelection` as JSON."""
    try:
        selection = msgspec.json.decode(question.name or "", type=EventSelection)
    except msgspec.DecodeError:
        return select_page([], question, as_past_event)
    return select_page(find_entries(chain(*state.event_history.sections.values()), selection), question, as_past_event)


def _list_open_problems(source: Source, _: Question) -> list[str]:
    return list(source.state.event_history.problems)


HISTORY = QuestionKind("history", lambda source, question: list_history(source.state, question))
OPEN_PROBLEMS = QuestionKind("open-problems", _list_open_problems)
