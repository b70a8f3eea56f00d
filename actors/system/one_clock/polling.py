"""Lets time pass while a program polls. Work takes no virtual time, so a loop without a sleep would stop the clock.

Polling cannot be told from a long calculation, so the first rounds of a loop are free. Further ones get pauses, which
begin about as short as a real round, and grow, so that an hour takes seconds.
"""

from __future__ import annotations

import sys
from collections.abc import Callable
from functools import partial
from threading import local
from typing import TYPE_CHECKING

from .notices import Notices

if TYPE_CHECKING:
    from ..virtual import Virtual

FREE_ROUNDS, FREE_ROUNDS_ON_ONE_CLOCK = 50_000, 5_000
MIN_PAUSE_NS, MAX_PAUSE_NS = 10_000, 100_000_000
MAX_ACTORS_IN_LOOP = 1_000
Visits = dict[str, int]
"""How often the chain of messages that has led to a message has reached each actor, without any time passing."""


class _Loop(local):
    """What the current handler, or thread, has done since time has last passed for another reason than its pauses."""

    at_ns = -1
    began_ns = 0
    rounds = 0
    visits: Visits = {}


class Polling:
    """The loops in one system: those made of messages, and those within a function."""

    def __init__(self, system: Virtual, notices: Notices) -> None:
        self._system, self._notices = system, notices
        self._free_rounds = FREE_ROUNDS_ON_ONE_CLOCK if system.one_clock else FREE_ROUNDS
        self._loop = _Loop()
        self._held: list[Callable[[], None]] = []
        self._hurried_ns = 0
        self.has_paused = False

    def begin_handler(self, visits: Visits) -> None:
        loop = self._loop
        loop.at_ns = loop.began_ns = self._system.clock_ns
        loop.rounds, loop.visits = 0, visits

    def _current_loop(self) -> _Loop:
        if self._loop.at_ns != self._system.clock_ns:
            self.begin_handler({})
        return self._loop

    # -- loops of messages

    def send(self, to: str, deliver: Callable[[Visits], None]) -> None:
        """Deliver a message now or, if it continues a loop, after a pause. Meanwhile, the actor handles others."""
        visits = self._current_loop().visits.copy()
        visits[to] = visits.pop(to, 0) + 1
        if len(visits) > MAX_ACTORS_IN_LOOP:
            del visits[next(iter(visits))]
        if visits[to] <= self._free_rounds:
            deliver(visits)
            return
        self._note_polling(to)
        if not self._held:
            now_ns = self._system.clock_ns
            pause_ns = _limit_pause((now_ns - self._hurried_ns) // 10)
            self._system.schedule(now_ns + pause_ns, partial(self._deliver_held, self._held))
        self._held.append(partial(deliver, visits))

    def hurry(self) -> None:
        """Begin with short pauses again. The test is about to wait, perhaps for a loop to notice what it has done."""
        self._hurried_ns = self._system.clock_ns
        self._deliver_held(self._held)

    def _deliver_held(self, held: list[Callable[[], None]]) -> None:
        if held is self._held:  # Otherwise, `hurry` has delivered them.
            self._held = []
            for deliver in held:
                deliver()

    # -- loops within a function

    def count_round(self, sleep_ns: Callable[[int], None]) -> None:
        """The caller reads a clock, or is about to wait. If it keeps doing so at one instant, let it sleep."""
        loop = self._current_loop()
        loop.rounds += 1
        if loop.rounds > self._free_rounds:
            self._note_polling("a loop")
            sleep_ns(_limit_pause((loop.at_ns - loop.began_ns) // 1_000))
            loop.at_ns = self._system.clock_ns

    def _note_polling(self, name: str) -> None:
        if not self.has_paused and self._system.one_clock is None:
            advice = "pass one_clock=True to notice that sooner"
            self._notices.warn(f"{name} seems to poll, so its rounds now take virtual time; {advice}", sys._getframe())
        self.has_paused = True


def _limit_pause(pause_ns: int) -> int:
    return min(max(pause_ns, MIN_PAUSE_NS), MAX_PAUSE_NS)
