"""Serves requests that wait for a verdict, by repeating their question until the verdict on the change is final."""

from functools import partial

from msgspec.structs import replace

from ...errors import QueueFull, Unavailable
from ...requests import DescribeDrains, DescribeRemoval, DescribeRollout, DescribeVerdict
from ...responses import AwaitedVerdict, DrainView, RolloutView
from ...rollouts.waiting import WaitingClock, choose_pause_s
from ...system import Promise
from ..base.part import Part, PartContext, handles, kept
from ..nodes.drains import Drains
from .rollouts import Rollouts

MAX_WAITING = 1_000
MAX_QUESTIONS_PER_S = 100
"""The limit for all waiting requests together. When many are waiting, each asks less often, so that they do not slow
the leader down."""


class AwaitedVerdicts(Part):
    """The requests that wait for a verdict. Each question goes to the current leader, so a request survives
    elections."""

    def __init__(self, shared: PartContext, rollouts: Rollouts, drains: Drains) -> None:
        super().__init__(shared)
        self._rollouts, self._drains = rollouts, drains
        self._waiting = 0

    @handles(DescribeVerdict)
    def wait(self, request: DescribeVerdict) -> Promise[AwaitedVerdict]:
        if self._waiting >= MAX_WAITING and not request.waited_s:
            raise QueueFull(f"{MAX_WAITING:,} requests already wait for verdicts, which is the maximum")
        context = self._door.context
        promise: Promise[AwaitedVerdict] = context.promise()
        clock = WaitingClock(context.now)
        began_s = clock.read() - request.waited_s
        end_s = min(request.timeout_s, request.waited_s + request.turn_s)

        def ask(known: RolloutView | DrainView | None) -> None:
            is_last = clock.read() - began_s >= request.timeout_s - 1e-6
            asked = kept(None).then(lambda _: self._ask(request, is_last=is_last))
            asked.on_settled(partial(answered, known, is_last))

        def answered(known: RolloutView | DrainView | None, is_last: bool, answer: Promise) -> None:
            if answer.error is not None and not isinstance(answer.error, Unavailable):
                promise.fail(answer.error)
                return
            clock.note_verdict(answer.value)
            verdict, waited_s = answer.value or known, clock.read() - began_s
            passed_s = waited_s + clock.skipped_s
            is_turn_over = end_s <= passed_s and waited_s < request.timeout_s
            if is_last or (verdict is not None and verdict["is_final"]) or is_turn_over:
                waited_s = request.timeout_s if is_last else waited_s
                promise.keep(AwaitedVerdict(verdict=verdict, waited_s=waited_s))
                return
            pause_s = max(choose_pause_s(passed_s), self._waiting / MAX_QUESTIONS_PER_S)
            self._questions.later(max(0.0, min(pause_s, request.timeout_s - waited_s)), partial(ask, verdict))

        self._waiting += 1
        promise.on_settled(self._note_end)
        ask(None)
        return promise

    def _note_end(self, _: Promise[AwaitedVerdict]) -> None:
        self._waiting -= 1

    def _ask(self, request: DescribeVerdict, *, is_last: bool) -> Promise:
        """Ask for the verdict once. The last question also ends the monitoring of new services."""
        match replace(request.question, by=request.by):
            case DescribeRollout() as question:
                return self._rollouts.describe(replace(question, max_monitor_s=0.0) if is_last else question)
            case DescribeRemoval() as question:
                return self._rollouts.describe_removal(question)
            case DescribeDrains() as question:
                return self._drains.describe(question)
