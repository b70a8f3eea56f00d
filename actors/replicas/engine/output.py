"""Answers `ReadOutput` with the pages that a worker reads (`runtimes/output_reading.py`), one page ahead."""

from collections.abc import Callable
from functools import partial

import msgspec
from msgspec.structs import replace

from ...messages import Message, NodeAnswer, ReadOutput
from ...messages.replicas import OutputPage, empty_output_page
from ...runtimes.interface import DesiredReplica, ObservedReplica, OutputLine, OutputSources, ReplicaKey, Runtime
from ...runtimes.last_output import LastOutput, is_asked_for
from ...system import Context, Timer
from ...units import ns_from_s
from ..engine_messages import CallResult
from ..listing import Listing
from ..replica_table import ReplicaTable
from ..runtime_calls import Lane, RuntimeCalls

MAX_READINGS = 100
PATIENCE_S = 3.0
"""If a page takes longer than this, an empty page is sent to tell the front door that this engine is still reading."""
IDLE_S = 120.0
"""A reading ends if nobody asks for its next page for this long."""
STORED_S = 30.0
"""Output that was stored when its container stopped is not read again if `down` removes the container this soon."""


class _Late(Message, frozen=True, kw_only=True, gc=False):
    """A timer: the worker or the client of a reading has taken too long."""

    reading: str


class _Reading(msgspec.Struct, kw_only=True):
    """One client's progress through the output. While `page` is None, a worker is reading the next page, and a
    `question` may be waiting for it."""

    name: str
    number: int
    lane: Lane
    page: OutputPage | None = None
    question: ReadOutput | None = None
    timer: Timer | None = None


class EngineOutput:
    """The part of an Engine that reads and stores the output of replicas."""

    def __init__(self, context: Context, table: ReplicaTable, calls: RuntimeCalls) -> None:
        self._context = context
        self._table = table
        self._calls = calls
        self._last_output = LastOutput()
        self._replicas: tuple[ObservedReplica, ...] = ()
        self._wanted: dict[str, DesiredReplica] = {}
        """The last task of each replica, by the engine's ID. A replica that has ended is still named after that
        task."""
        self._readings: dict[str, _Reading] = {}
        self._last_number = 0
        self._stored_until_ns: dict[ReplicaKey, int] = {}

    def listed(self, listing: Listing) -> None:
        now_ns = self._context.now_ns()
        self._stored_until_ns = {key: until_ns for key, until_ns in self._stored_until_ns.items() if until_ns > now_ns}
        if len(self._wanted) > len(listing.replicas):
            self._wanted = {seen.id: self._wanted[seen.id] for seen in listing.replicas if seen.id in self._wanted}
        self._replicas, wanted = listing.replicas, self._table.wanted
        self._wanted |= {seen.id: wanted[seen.key] for seen in listing.known if seen.key in wanted}

    def _complete(self, replica: ObservedReplica) -> ObservedReplica:
        """Add what the engine's list may not say about a replica."""
        if (wanted := self._wanted.get(replica.id)) is None:
            return replica
        return replace(replica, number=wanted.name_number, version=wanted.version, stack=wanted.stack)

    def store(self, replica: ObservedReplica, then: Callable[[], None]) -> None:
        """Store the last output of a replica that has ended, and call back."""
        if replica.key in self._stored_until_ns:
            then()
            return
        replica = self._complete(replica)

        def stored(result: CallResult[tuple[OutputLine, ...]]) -> None:
            if not result.problem:
                self._stored_until_ns[replica.key] = self._context.now_ns() + ns_from_s(STORED_S)
                self._last_output.keep(replica, result.value, self._context.now_ns())
            then()

        self._calls.run(Runtime.keep_output, replica, lane="save", then=stored)

    def receive(self, message: object) -> bool:
        """Handle a message about output. Returns False for all others."""
        match message:
            case ReadOutput(step="begin"):
                self._begin(message)
            case ReadOutput() if message.reading not in self._readings:
                self._answer(message, empty_output_page("a server has restarted while its logs were being read"))
            case ReadOutput(step="continue"):
                self._await_page(self._readings[message.reading], message)
            case ReadOutput():
                self._end(self._readings[message.reading])
                self._answer(message, empty_output_page())
            case _Late():
                if message.reading in self._readings:
                    self._stop_waiting(self._readings[message.reading])
            case _:
                return False
        return True

    def _begin(self, question: ReadOutput) -> None:
        if len(self._readings) >= MAX_READINGS:
            self._answer(question, empty_output_page(f"a host is already reading {MAX_READINGS} logs; try again"))
            return
        self._last_number += 1
        name = question.reading or str(self._last_number)
        reading = _Reading(name=name, number=self._last_number, lane="scan" if question.with_ended else "read")
        self._readings[name] = reading
        sources, take = self._find_sources(question), partial(self._take_page, reading)
        self._calls.run(Runtime.begin_reading, reading.number, question, sources, lane=reading.lane, then=take)
        self._await_page(reading, question)

    def _find_sources(self, question: ReadOutput) -> OutputSources:
        replicas = [self._complete(replica) for replica in self._replicas if replica.has_run]
        present = [replica for replica in replicas if is_asked_for(replica, question)]
        remembered = self._last_output.asked_for(question, self._context.now_ns())
        return OutputSources(present=tuple(present), remembered=tuple(remembered))

    def _await_page(self, reading: _Reading, question: ReadOutput) -> None:
        reading.question = question
        self._set_timer(reading, PATIENCE_S)
        self._deliver(reading)

    def _take_page(self, reading: _Reading, result: CallResult[OutputPage]) -> None:
        reading.page = empty_output_page(result.reason) if result.problem else result.value
        if self._readings.get(reading.name) is reading:
            self._deliver(reading)
        else:
            self._release(reading)

    def _deliver(self, reading: _Reading) -> None:
        """Answer if there is both a page and a question, and begin to read the next page."""
        page, question = reading.page, reading.question
        if page is None or question is None:
            return
        if page["has_more"] and question.reading:
            reading.page = reading.question = None
            self._set_timer(reading, IDLE_S)
            take = partial(self._take_page, reading)
            self._calls.run(Runtime.continue_reading, reading.number, lane=reading.lane, then=take)
        else:
            self._end(reading)
        self._answer(question, page)

    def _stop_waiting(self, reading: _Reading) -> None:
        question, reading.question = reading.question, None
        if question is None:
            self._end(reading)
        elif self._table.away or not question.reading:
            self._end(reading)
            self._answer(question, empty_output_page(self._table.away or "an engine has not answered in time"))
        else:
            self._set_timer(reading, IDLE_S)
            self._answer(question, {**empty_output_page(), "has_more": True})

    def _set_timer(self, reading: _Reading, delay_s: float) -> None:
        if reading.timer is not None:
            reading.timer.cancel()
        reading.timer = self._context.after(delay_s, _Late(reading=reading.name))

    def _end(self, reading: _Reading) -> None:
        del self._readings[reading.name]
        if reading.timer is not None:
            reading.timer.cancel()
        self._release(reading)

    def _release(self, reading: _Reading) -> None:
        """Have the runtime close a reading. If a worker is busy with it, that happens when its page arrives."""
        if reading.page is not None and reading.page["has_more"]:
            self._calls.run(Runtime.end_reading, reading.number, lane="read", then=lambda _: None)

    def _answer(self, question: ReadOutput, page: OutputPage) -> None:
        if page["has_more"] and not question.reading:
            page["has_more"] = False
            page["omitted"].append("the later lines do not fit into one answer")
        page["is_complete"] = not page["omitted"]
        self._context.send(question.reply_to, NodeAnswer(ref=question.ref, node=self._context.name, value=page))
