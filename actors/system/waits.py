"""Lets ordinary Pykka actors wait in virtual time: turns on their stacks, timeouts, faults and deadlocks.

A handler that waits suspends its stack, and its cell leaves its mailbox alone. The end of the wait is a turn like any
other, so the seed decides who continues first.
"""

import logging
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from enum import Enum
from functools import partial
from heapq import heapify
from math import inf
from random import Random
from threading import Lock, RLock, Thread, Timer, current_thread, get_ident
from typing import Any

from ..crashes import record_crash
from .actor import Actor
from .cell import Cell, Control, State
from .errors import Deadlock, Interrupted, OnPurpose
from .messages import Restart
from .one_clock.callers import is_debugged
from .one_clock.notices import Notices
from .one_clock.polling import CALL_NS, CHECK_NS, FREE_ROUNDS_ON_ONE_CLOCK, Polling
from .one_clock.watchdog import Watchdog
from .other_threads import OtherThreads, sleep_briefly
from .promise import Promise
from .pykka_bridge import FromPykka
from .stack import Blockage, Stack, ThreadStack, current_stack, is_at_lock, is_at_socket, real_join
lazy from .virtual import Virtual

_logger = logging.getLogger("raftyard")

MAX_IGNORED_INTERRUPTIONS = 100
MAX_STEPS_OF_WAIT = 300_000
"""A wait without a timeout fails after this many steps and one virtual hour. Timers and polling would otherwise keep it
going forever."""
TIMER_LATENESS_NS = 1_000
"""How far each expiring timer advances the program's clocks. Real timers are never exactly on time, and programs rely
on `now > deadline`."""
_HOUR_NS = 3600 * 10**9


class Awaited(Enum):
    """What somebody waits for, if it is not the answer of a certain actor."""

    FUTURE = "a future"
    CONDITION = "an event, a lock, a queue or a condition"
    THREAD = "the end of a thread"
    SLEEP = "the end of a sleep"
    NEXT_ROUND = "the next round of its loop"


@dataclass(eq=False)
class _Wait:
    promise: Promise
    awaited: Cell | Awaited
    has_timeout: bool
    has_expired: bool = False

    @property
    def is_over(self) -> bool:
        return self.promise.kept or self.has_expired

    @property
    def is_for_time(self) -> bool:
        """Whether only the clock can end it."""
        return self.awaited is Awaited.SLEEP or self.awaited is Awaited.NEXT_ROUND


@dataclass(eq=False)
class _Runner:
    """The state of a cell that has a stack: an actor, or a thread of the program."""

    cell: Cell
    stack: Stack
    wait: _Wait | None = None
    is_paused: bool = False
    missed_turns: int = 0
    ignored_interruptions: int = 0


class Waits:
    """The part of a `Virtual` that only exists once it has an ordinary Pykka actor, or one clock."""

    def __init__(self, system: Virtual, older_threads: Sequence[Thread]) -> None:
        self.system = system
        self._runners: dict[Cell, _Runner] = {}
        self._by_stack: dict[Stack | None, _Runner] = {}
        self._abandoned: list[Stack] = []
        self._open_waits: dict[_Wait, None] = {}  # the waits that a real thread could end
        self._threads = OtherThreads(older_threads, one_clock=bool(system.one_clock))
        self._deadlock: Deadlock | None = None
        self._driver: int | None = None  # the thread that is running the system
        self._driving = Lock()
        self._releasing = RLock()  # A thread must not begin a wait while it is being released.
        self._started_threads = self._lateness_ns = 0
        self._handling: Cell | None = None  # the cell whose handler began last
        self._readings = 0  # how often that handler has read a clock
        self.test = get_ident()
        self.runs = 0
        """How often anybody has run the system."""
        self.random = Random(f"program/{system.seed}")
        self.uuid_random = Random(f"uuid/{system.seed}")
        self.notices = Notices(system.one_clock)
        self.polling = Polling(system, self.notices)
        self.watchdog = Watchdog(self)

    # -- who runs

    def begin_driving(self) -> None:
        """Wait until no other thread runs the system, and take over. The program's threads run the system while they
        wait for answers."""
        self._driving.acquire()
        self._driver = get_ident()
        self.runs += 1

    def end_driving(self) -> None:
        """Let other threads run the system."""
        self._driver = None
        self._driving.release()

    @property
    def is_on_stack(self) -> bool:
        """Whether the caller is an actor that may wait."""
        return (stack := current_stack()) in self._by_stack or stack in self._abandoned

    @property
    def is_inside(self) -> bool:
        """Whether the caller is running inside the system."""
        return self._driver == get_ident() or self.is_on_stack

    @property
    def can_wait(self) -> bool:
        """Whether the caller is outside of the system, or on a stack. Other handlers, and observers, cannot wait."""
        return self._driver != get_ident() or self.is_on_stack

    @property
    def is_held_up(self) -> bool:
        """Whether the program has something to do, but nobody runs the system."""
        return self._driver is None and bool(self._runners) and bool(self.system.ready or self.system.heap)

    # -- turns

    def add_thread(self, stack: ThreadStack) -> None:
        """Give a thread of the program turns. Its cell has neither an actor nor messages."""
        self._started_threads += 1
        cell = Cell(stack.thread.name, -self._started_threads, Actor, (), {}, Restart.never(), None, False)
        cell.stack = stack
        self._runners[cell] = self._by_stack[stack] = _Runner(cell, stack)
        self._threads.simulated.add(stack.thread)
        self.system._wake(cell)

    def add_stack(self, cell: Cell) -> None:
        """Give a cell its stack, whose thread starts with the first turn."""
        cell.stack = stack = Stack(cell.name)
        self._runners[cell] = self._by_stack[stack] = _Runner(cell, stack)

    def take_turn(self, cell: Cell) -> bool:
        """Continue the cell's waiting handler, or handle its next item. Returns False if it can do neither."""
        runner = self._runners[cell]
        wait = runner.wait
        if wait is None and not isinstance(runner.stack, ThreadStack):
            if not cell.mailbox:
                return False
            self._run(runner, partial(self._handle_next, cell))
        elif wait is None or runner.stack.interruption is not None or (wait.is_over and not runner.is_paused):
            self.system._mark_continuation(cell)
            self._run(runner, None)
        else:
            runner.missed_turns += 1
            return False
        return True

    def _handle_next(self, cell: Cell) -> None:
        message = cell.mailbox[0][0]
        self.polling.begin_handler(message.visits if type(message) is FromPykka else {})
        self.system._handle_next(cell)

    def note_handler(self, cell: Cell) -> None:
        """A handler of this cell begins."""
        self._handling, self._readings = cell, 0

    def _run(self, runner: _Runner, work: Callable[[], object] | None) -> None:
        try:
            error = runner.stack.call(work, partial(self._examine_blockage, runner))
        except BaseException:  # also Ctrl-C, or the timeout of a test
            self._abandon(runner)
            raise
        if runner.ignored_interruptions > MAX_IGNORED_INTERRUPTIONS:
            self._abandon(runner)
        elif runner.wait is None and runner.cell.stack is not None:
            self._end_turn(runner)
        deadlock, self._deadlock = self._deadlock, None
        if failure := deadlock or error:
            raise failure

    def _end_turn(self, runner: _Runner) -> None:
        self.system.ready.extend([runner.cell] * runner.missed_turns)
        runner.missed_turns = runner.ignored_interruptions = 0
        if runner.cell.state is State.ENDED or isinstance(runner.stack, ThreadStack):
            runner.stack.end()
            self._forget(runner)

    def _forget(self, runner: _Runner) -> None:
        runner.cell.stack = None
        del self._runners[runner.cell], self._by_stack[runner.stack]
        if isinstance(runner.stack, ThreadStack):
            self._threads.simulated.discard(runner.stack.thread)

    def _abandon(self, runner: _Runner) -> None:
        """Kill an actor whose handler does not return, on a new stack."""
        cell = runner.cell
        runner.stack.abandon()
        self._abandoned.append(runner.stack)
        self._forget(runner)
        if isinstance(runner.stack, ThreadStack):
            return
        self.add_stack(cell)
        cell.restart = Restart.never()
        if cell.state is State.RUNNING:
            self.system._post_control(cell, Control.CRASH, OnPurpose(f"{cell.name!r} was abandoned"), first=True)
        else:
            cell.state = State.ENDING
            self.system._post_control(cell, Control.WIND_DOWN, first=True)

    # -- waiting

    def wait(self, promise: Promise, timeout_s: float | None, awaited: Cell | Awaited) -> bool:
        """Wait in a handler or outside of actors, and return whether the promise is resolved. Raises Deadlock."""
        self.polling.count_round(CALL_NS, self._pause_loop)
        if timeout_s is None or timeout_s == inf:
            return self._wait(promise, None, awaited)
        is_resolved = self._wait(promise, _to_ns(timeout_s), awaited)
        expires_silently = awaited is Awaited.CONDITION or awaited is Awaited.THREAD
        if expires_silently and not is_resolved and not self.is_on_stack:
            self._warn_if_polling_took(timeout_s)
        return is_resolved

    def wait_until(self, predicate: Callable[[], bool], timeout_ns: int, systems: Sequence[Virtual]) -> bool:
        """On a stack: wait while somebody else runs these systems, until `predicate` is true after a message."""
        promise: Promise[None] = Promise()

        def check(*_: object) -> None:
            try:
                if not promise.kept and predicate():
                    promise.keep()
            except Exception as error:  # It is meant for the caller, not for whoever runs the system.
                promise.fail(error)

        if predicate():
            return True
        for system in systems:
            system.observers.append(check)
        try:
            self.wait(promise, timeout_ns / 1e9, Awaited.SLEEP)
        finally:
            for system in systems:
                system.observers.remove(check)
        if promise.error is not None:
            raise promise.error
        return promise.kept or predicate()

    def _warn_if_polling_took(self, timeout_s: float) -> None:
        """Warn if a polling loop has used up the time of a wait. Timeouts of events, queues and threads raise no error
        of ours whose message could explain this."""
        if timeout_s > 0 and (explanation := self.polling.explain_timeout(timeout_s)):
            self.notices.warn(f"a wait of the test has timed out{explanation}", sys._getframe())

    def count_check(self) -> None:
        """Count a check of a clock, a queue or the like, which may be a round of a polling loop."""
        if self.can_wait:
            self.polling.count_round(CHECK_NS, self._pause_loop)

    def read_clock_ns(self) -> int:
        """Return the time on the caller's clock."""
        if self.can_wait:
            self.count_check()
            runner = self._by_stack.get(current_stack())
            cell = None if runner is None else runner.cell
        else:
            cell = self._handling
            self._readings += 1
            if self._readings > FREE_ROUNDS_ON_ONE_CLOCK:
                self._lateness_ns += CHECK_NS  # Otherwise, a loop that waits for a deadline would never end.
        clock = None if cell is None else self.system._wrong_clocks.get(cell.name)
        return self._lateness_ns + (self.system.clock_ns if clock is None else clock.at(self.system.clock_ns))

    def note_real_sleep(self, seconds: float) -> None:
        """A handler that cannot wait has slept. The program's clocks show that, so that its deadlines pass."""
        self._lateness_ns += _to_ns(seconds)
        message = "time.sleep in a subclass of Actor blocks all actors, and takes real time; use self.context.after"
        self.notices.warn(message, sys._getframe())

    def _pause_loop(self, pause_ns: int) -> None:
        self._wait(Promise(), pause_ns, Awaited.NEXT_ROUND)

    def _wait(self, promise: Promise, timeout_ns: int | None, awaited: Cell | Awaited) -> bool:
        if current_stack() in self._abandoned:
            raise Interrupted(None)
        wait = _Wait(promise, awaited, has_timeout=timeout_ns is not None)
        if isinstance(awaited, Awaited):
            self._open_waits[wait] = None
            promise.on_settled(self._note_thread)
        with self._releasing:
            if (runner := self._by_stack.get(current_stack())) is not None:
                runner.wait = wait
        try:
            if runner is not None:
                self._wait_on_stack(runner, wait, timeout_ns)
            else:
                self._wait_outside(wait, timeout_ns)
        finally:
            self._open_waits.pop(wait, None)
            if runner is not None:
                runner.wait = None
        return promise.kept

    def _wait_on_stack(self, runner: _Runner, wait: _Wait, timeout_ns: int | None) -> None:
        system, cell, stack = self.system, runner.cell, runner.stack
        if stack.interruption is not None:
            self._repeat_interruption(runner, stack.interruption)

        def wake(_: object = None) -> None:
            if runner.wait is wait:
                system._wake(cell)

        def expire() -> None:
            wait.has_expired = True
            wake()

        if timeout_ns is None:
            self._refuse_cycle(runner)
        else:
            clock = system._wrong_clocks.get(cell.name)
            system.schedule(system.clock_ns + (timeout_ns if clock is None else clock.really(timeout_ns)), expire)
        wait.promise.on_settled(wake)
        stack.suspend()
        if wait.has_expired and isinstance(current_thread(), Timer):
            self._lateness_ns += TIMER_LATENESS_NS
        if wait.has_timeout and not wait.has_expired:
            system.heap[:] = [entry for entry in system.heap if entry[2] is not expire]
            heapify(system.heap)
        if stack.interruption is not None:
            raise stack.interruption

    def _wait_outside(self, wait: _Wait, timeout_ns: int | None) -> None:
        system = self.system
        end_ns = None if timeout_ns is None else system.clock_ns + timeout_ns
        began_ns, first_run = system.clock_ns, self.runs
        if self._driver is None and get_ident() == self.test:
            self.polling.hurry()
        while not wait.promise.kept and (end_ns is None or system.clock_ns <= end_ns):
            if end_ns is None and self.runs - first_run > MAX_STEPS_OF_WAIT:
                self._refuse_endless_wait(wait, system.clock_ns - began_ns)
            if self._driver is not None:
                sleep_briefly()
            elif not system._step(end_ns) and not wait.promise.kept:
                if end_ns is not None:
                    system.clock_ns = max(system.clock_ns, end_ns)
                elif isinstance(wait.awaited, Awaited) or self._list_waiting():
                    what = f"the program waits for {_name(wait.awaited)}, and nothing is left to happen"
                    raise _report_deadlock(what + self.describe_waiting())
                return

    def hold_clock(self, end_ns: int | None) -> bool:
        """Wait for a moment in real time, if a thread may be about to end a wait. Returns False if the clock can
        advance."""
        if not self._open_waits:
            return False
        system = self.system
        times_ns = [t_ns for t_ns in (end_ns, system.heap[0][0] if system.heap else None) if t_ns is not None]
        with_older = any(not wait.is_for_time for wait in tuple(self._open_waits))
        is_held = self._threads.hold_clock(system.clock_ns, min(times_ns, default=None), with_older=with_older)
        return is_held or bool(system.ready)

    def _note_thread(self, _: Promise) -> None:
        if not self.is_inside and get_ident() != self.test and current_thread() not in self._threads.simulated:
            self._threads.note_activity()

    # -- deadlocks

    def describe_waiting(self) -> str:
        """Return who waits for whom, as further clauses of a sentence."""
        return "".join(f"; {_describe_wait(runner)}" for runner in self._list_waiting())

    def _list_waiting(self) -> list[_Runner]:
        return [runner for runner in self._runners.values() if runner.wait is not None]

    def _refuse_cycle(self, first: _Runner) -> None:
        """Raise Deadlock in the handler that closes a cycle, which lets the others continue, and also in the thread
        that runs the system, because the handler may catch it."""
        cycle = [first]
        while (wait := cycle[-1].wait) and isinstance(wait.awaited, Cell) and not (wait.has_timeout or wait.is_over):
            following = self._runners.get(wait.awaited)
            if following is first:
                what = "; ".join(_describe_wait(runner) for runner in (*cycle[1:], first))
                self._deadlock = self._deadlock or _report_deadlock(what)
                raise Deadlock(what)
            if following is None or following.stack.interruption is not None:
                return
            cycle.append(following)

    def _refuse_endless_wait(self, wait: _Wait, waited_ns: int) -> None:
        if waited_ns > _HOUR_NS and (self.system.one_clock or self.polling.has_paused):
            what = f"the program has waited for {_name(wait.awaited)} for {waited_ns / 1e9:.0f} s of virtual time"
            raise _report_deadlock(what + self.describe_waiting() + self.polling.explain_timeout(waited_ns / 1e9))

    def _examine_blockage(self, runner: _Runner, blockage: Blockage) -> bool:
        """Handle a turn that takes long in real time. Return True if the runner is a thread that now continues outside
        of the simulation. An actor cannot do that, so this raises Deadlock if only other actors could end its wait."""
        frame = runner.stack.find_frame()
        if is_debugged(frame):
            blockage.restart()
            return False
        is_idle = blockage.is_idle()
        if isinstance(runner.stack, ThreadStack):
            return (is_idle or is_at_socket(frame) or blockage.is_too_long()) and self._release_thread(runner)
        blocks = f"{runner.cell.name} blocks all actors {runner.stack.describe_place()}"
        if is_idle and is_at_lock(frame) and not self._has_busy_threads():
            what = f"{blocks}, because this lock or SimpleQueue is not simulated"
            hint = "release locks before waiting, or create them after a Virtual with one_clock=True"
            raise _report_deadlock(what + self.describe_waiting(), hint)
        if blockage.is_too_long():
            hint = "other actors only run while this one waits for a future, an event, a queue or time.sleep"
            raise _report_deadlock(f"{blocks}, and does not return", hint)
        if self.system.one_clock and (is_idle or is_at_socket(frame)):
            self.notices.warn(f"{blocks}, in a wait that is not simulated", frame)
        return False

    def _has_busy_threads(self) -> bool:
        """Check whether a real thread could release a lock. Timers hold none until they expire."""
        threads = self._threads.list_new()
        return not all(isinstance(thread, Timer) and vars(thread.finished)["_cond"]._waiters for thread in threads)

    def _release_thread(self, runner: _Runner) -> bool:
        """Let a thread run beside the system from now on, unless it is just ending its turn."""
        with self._releasing:
            if runner.wait is not None:
                return False
            self._forget(runner)
        what = f"the thread {runner.cell.name} blocks {runner.stack.describe_place()}, which is not simulated"
        self.notices.warn(f"{what}; it now runs in real time, so the run cannot be replayed", runner.stack.find_frame())
        return True

    # -- faults

    def apply_fault(self, cell: Cell, control: Control, message: Any) -> bool:
        """Crash, pause or resume an actor whose handler waits. Returns False if the control message has to be
        queued."""
        runner = self._runners[cell]
        if runner.wait is None:
            return False
        match control:
            case Control.CRASH:
                runner.is_paused, runner.stack.interruption = False, Interrupted(message)
            case Control.PAUSE | Control.RESUME:
                runner.is_paused = control is Control.PAUSE
                self.system._handle_control(cell, (None, None, None, control), control)
            case _:
                return False
        self.system._wake(cell)
        return True

    def _repeat_interruption(self, runner: _Runner, interruption: Interrupted) -> None:
        runner.ignored_interruptions += 1
        if runner.ignored_interruptions > MAX_IGNORED_INTERRUPTIONS:
            what = f"{runner.cell.name} cannot be ended, because it waits again {runner.stack.describe_place()}"
            self._deadlock = _report_deadlock(what, "catch Exception instead of BaseException")
            runner.stack.suspend()
        raise interruption.with_traceback(None)

    # -- closing

    def interrupt_handlers(self) -> None:
        """End all waiting handlers except for `on_stop`, so that their actors can stop."""
        runners = [runner for runner in self._list_waiting() if runner.cell.state is not State.STOPPING]
        for runner in reversed(runners):
            if not isinstance(runner.stack, ThreadStack):  # `on_stop` may end a thread, and join it.
                self._interrupt(runner)

    def close_cell(self, cell: Cell, stop: Callable[[], None], timeout_s: float) -> None:
        """Call `stop` on the cell's stack. Other actors run while its `on_stop` waits, for at most `timeout_s`."""
        system = self.system
        end_ns = system.clock_ns + _to_ns(min(timeout_s, 1e9))
        while (runner := self._runners.get(cell)) is not None:
            with suppress(Deadlock):  # It has been reported, and the others still have to stop.
                if runner.wait is None:
                    self._run(runner, stop)
                elif cell.state is not State.STOPPING:
                    self._interrupt(runner)
                elif not system._step_inside(end_ns):
                    _logger.error("actor does not stop name=%s: %s", cell.name, _describe_wait(runner))
                    self._interrupt(runner)

    def _interrupt(self, runner: _Runner) -> None:
        runner.is_paused, runner.stack.interruption = False, Interrupted(None)
        with suppress(Deadlock):
            self._run(runner, None)

    def end_stacks(self) -> None:
        """End the threads that are left after all actors have stopped."""
        while threads := [stack for stack in self._by_stack if isinstance(stack, ThreadStack)]:
            for thread in threads:
                self._end_thread(thread)
        for runner in self._list_waiting():
            self._interrupt(runner)
        for runner in tuple(self._runners.values()):
            if runner.wait is None:
                self._forget(runner)
                runner.stack.end()
        for stack in self._abandoned:
            real_join(stack.thread if isinstance(stack, ThreadStack) else stack, 0.1)

    def _end_thread(self, stack: ThreadStack) -> None:
        runner = self._by_stack[stack]
        stack.prepare_end()
        if runner.wait is not None and runner.wait.is_over:
            with suppress(Deadlock):
                self._run(runner, None)
        if stack in self._by_stack:
            self._interrupt(runner)


def _to_ns(timeout_s: float) -> int:
    """Convert a timeout to nanoseconds. Even the shortest positive timeout lets time pass, because callers retry until
    their deadline."""
    return max(1, round(timeout_s * 1e9)) if timeout_s > 0 else 0


def _name(awaited: Cell | Awaited) -> str:
    return awaited.value if isinstance(awaited, Awaited) else awaited.name


def _describe_wait(runner: _Runner) -> str:
    assert runner.wait is not None
    state = "is paused and waits" if runner.is_paused else "waits"
    return f"{runner.cell.name} {state} for {_name(runner.wait.awaited)} {runner.stack.describe_place()}"


def _report_deadlock(what: str, hint: str | None = None) -> Deadlock:
    deadlock = Deadlock(what, hint)
    _logger.error("%s", deadlock)
    record_crash("", deadlock)
    return deadlock
