"""Lists the history. Without a leader, the nodes of this host answer, because an outage is when people need it."""

from collections.abc import Collection
from functools import partial

import msgspec

from ...leader import VOTERS
from ...leader.answers.history import HISTORY, PastEvent, as_past_event
from ...leader.answers.kinds import Page
from ...messages import Question
from ...messages.history import AskOwnHistory
from ...requests import DescribeHistory
from ...responses import HistoryList, PastEventView
from ...state.history.search import EventSelection, find_entries
from ...state.values.history import HistoryEntry
from ...system import Promise
from ...units import NS_PER_MS
from ..base.machine_names import names_of_machine
from ..base.part import Part, PartContext, handles
from ..base.questions import ANSWER_S, Answers


class HistoryLists(Part):
    """Answers requests for the history. `pending` are the newest entries, which are still on this host."""

    def __init__(self, shared: PartContext, pending: Collection[HistoryEntry]) -> None:
        super().__init__(shared)
        self._pending = pending

    @handles(DescribeHistory)
    def list_events(self, request: DescribeHistory) -> Promise[HistoryList]:
        now_ms = self._door.context.wall_ns() // NS_PER_MS
        selection = EventSelection(
            since_ms=max(request.since_ms, 0 if request.max_age_ms is None else now_ms - request.max_age_ms),
            kinds=request.kinds,
            service=request.service,
            stack=request.stack,
            machines=names_of_machine(self._directory, request.host) if request.host else (),
        )
        pending = [as_past_event(entry) for entry in find_entries(self._pending, selection)]
        newest = pending[request.offset : request.offset + request.limit]
        offset, limit = max(0, request.offset - len(pending)), request.limit - len(newest)
        question = HISTORY(msgspec.json.encode(selection).decode(), offset=offset, limit=limit)
        promise = self._door.context.promise()

        def respond(stored: Page[PastEvent], *, is_complete: bool) -> None:
            events = sorted([*newest, *stored["results"]], key=lambda event: -(event[0] or now_ms))
            response: HistoryList = {
                "metadata": {
                    "count": len(pending) + stored["metadata"]["count"],
                    "is_complete": is_complete,
                    "since_ms": selection.since_ms,
                    "machines": list(selection.machines),
                },
                "results": [_view_event(event, now_ms) for event in events],
            }
            promise.keep(response)

        def answered(answer: Promise) -> None:
            if answer.error is None:
                respond(answer.value, is_complete=True)
            else:
                self._ask_own_nodes(question.message).then(lambda stored: respond(stored, is_complete=False))

        self._questions.ask_leader(question).on_settled(answered)
        return promise

    def _ask_own_nodes(self, question: Question) -> Promise:
        """Get the answer of the node on this host that has applied the most."""
        own = [spec.name for spec in self._directory.here()]
        nodes = tuple([name for name in self._voters() if name in own] or own[:VOTERS])

        def newest(answers: Answers) -> Page[PastEvent]:
            nothing: tuple[int, Page[PastEvent]] = 0, {"metadata": {"count": 0}, "results": []}
            return max([nothing, *[answer.value for answer in answers.values()]], key=lambda value: value[0])[1]

        return self._questions.ask(nodes, partial(AskOwnHistory, question=question), ANSWER_S / 3).then(newest)


def _view_event(event: PastEvent, now_ms: int) -> PastEventView:
    """Decode an event. An event without a time is less than a second old, so it gets the current time."""
    at_ms, kind, encoded = event
    data = msgspec.json.decode(encoded)
    node, term = data.pop("node", None), data.pop("term", None)
    return {"time_ms": at_ms or now_ms, "kind": kind, "node": node, "term": term, "data": data}
