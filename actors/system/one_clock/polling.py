"""Lets time pass while a program polls. Work takes no virtual time, so a loop without a sleep would stop the clock.

Polling cannot be distinguished from a long batch of work, so a loop goes through three phases. Its first rounds take no
virtual time. The next rounds take about as long as real ones, which suits both polling and batch work, until they add
up to a virtual second. A loop that is still running then counts as polling: its pauses grow, so that a virtual hour
takes only seconds.
"""

import sys
from collections.abc import Callable
from functools import partial
from threading import current_thread, local

from .notices import Notices
lazy from ..virtual import Virtual

FREE_ROUNDS, FREE_ROUNDS_ON_ONE_CLOCK = 50_000, 5_000
CHECK_NS, CALL_NS = 5_000, 20_000
"""The virtual duration of a round in the second phase: CHECK_NS for checking a clock or a queue, and CALL_NS for
sending a message or waiting for its answer."""
SECOND_PHASE_NS = 1_000_000_000
MIN_PAUSE_NS, MAX_PAUSE_NS = 10_000, 100_000_000
MAX_ACTORS_IN_LOOP = 1_000
Visits = dict[str, int]
"""For the chain of messages that caused a message: how often it has reached each actor without any time passing."""


class _Loop(local):
    """The rounds of the current handler or thread, counted since time last advanced for any reason other than its own
    pauses."""

    at_ns = -1
    began_ns = 0
    rounds = 0
    owed_ns = 0
    """The time of the rounds since its last pause."""
    visits: Visits = {}


class Polling:
    """The loops in one system: those made of messages, and those within a function."""

    def __init__(self, system: Virtual, notices: Notices) -> None:
        self._system, self._notices = system, notices
        self._free_rounds = FREE_ROUNDS_ON_ONE_CLOCK if system.one_clock else FREE_ROUNDS
        self._loop = _Loop()
        self._held: list[Callable[[], None]] = []
        self._hurried_ns = 0
        self._last_paused = ""
        self._last_pause_ends_ns = -1

    @property
    def has_paused(self) -> bool:
        """Whether any loop has used up its free rounds."""
        return bool(self._last_paused)

    def begin_handler(self, visits: Visits) -> None:
        loop = self._loop
        loop.at_ns = loop.began_ns = self._system.clock_ns
        loop.rounds, loop.owed_ns, loop.visits = 0, 0, visits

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
        paid_rounds = visits[to] - self._free_rounds
        if paid_rounds <= 0:
            deliver(visits)
            return
        now_ns = self._system.clock_ns
        if paid_rounds * CALL_NS <= SECOND_PHASE_NS:
            self._note_pause(to, CALL_NS)
            self._system.schedule(now_ns + CALL_NS, partial(deliver, visits))
            return
        if not self._held:
            pause_ns = _limit_pause((now_ns - self._hurried_ns) // 10)
            self._note_pause(to, pause_ns)
            self._system.schedule(now_ns + pause_ns, partial(self._deliver_held, self._held))
        self._held.append(partial(deliver, visits))

    def hurry(self) -> None:
        """Reset the pauses to their shortest length, because the test is about to wait, perhaps for a loop to notice
        what the test has done."""
        self._hurried_ns = self._system.clock_ns
        self._deliver_held(self._held)

    def _deliver_held(self, held: list[Callable[[], None]]) -> None:
        if held is self._held:  # Otherwise, `hurry` has delivered them.
            self._held = []
            for deliver in held:
                deliver()

    # -- loops within a function

    def count_round(self, round_ns: int, pause: Callable[[int], None]) -> None:
        """Count a round in which the caller reads a clock or is about to wait. If it keeps doing so at the same
        instant, make it pause."""
        loop = self._current_loop()
        loop.rounds += 1
        if loop.rounds <= self._free_rounds:
            return
        spent_ns = loop.at_ns - loop.began_ns
        if spent_ns < SECOND_PHASE_NS:
            loop.owed_ns += round_ns
            # A pause switches threads, which is slow, so one pays for many rounds.
            if loop.owed_ns < max(MIN_PAUSE_NS, spent_ns // 100):
                return
            pause_ns, loop.owed_ns = loop.owed_ns, 0
        else:
            pause_ns = _limit_pause(spent_ns // 1_000)
        self._note_pause(current_thread().name.removeprefix("raftyard-"), pause_ns)
        pause(pause_ns)
        loop.at_ns = self._system.clock_ns

    # -- reporting

    def explain_timeout(self, timeout_s: float) -> str:
        """Return a further clause for a timeout that has just expired, if a loop has paused during it."""
        began_ns = self._system.clock_ns - timeout_s * 1e9
        if not self.has_paused or self._last_pause_ends_ns <= began_ns:
            return ""
        return (
            f"; {self._last_paused} has not slept for thousands of rounds, so it counts as polling, and each round "
            "takes virtual time; if that is finite work, let it call time.sleep(0.001) every thousand rounds"
        )

    def _note_pause(self, name: str, pause_ns: int) -> None:
        if not self.has_paused and self._system.one_clock is None:
            advice = "pass one_clock=True to notice that sooner"
            self._notices.warn(f"{name} seems to poll, so its rounds now take virtual time; {advice}", sys._getframe())
        self._last_paused = name
        self._last_pause_ends_ns = self._system.clock_ns + pause_ns


def _limit_pause(pause_ns: int) -> int:
    return min(max(pause_ns, MIN_PAUSE_NS), MAX_PAUSE_NS)
