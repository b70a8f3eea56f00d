"""Virtual time: one handler at a time, one heap, one seed. Hours pass in seconds, and every run is reproducible."""

import threading
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager
from functools import partial
from hashlib import sha256
from heapq import heapify, heappop, heappush
from math import inf
from random import Random
from typing import Any

import msgspec
import pykka

from ..crashes import forget_crash, record_crash
from .cell import Cell, Control, Item, State
from .context import Context, Timer
from .errors import BLOCKING, AskInHandler, AskTimeout, Deadlock, Interrupted
from .one_clock.replacements import replace_standard_library
from .one_clock.threads import start_simulated
from .plain_actors import PlainHost
from .promise import Promise
from .stack import ThreadStack, current_stack
from .standard_waits import simulate_waits, stop_simulating
from .system import Scheduled, System
from .waits import Awaited, Waits

_MANY_CANCELLED = 512  # the number of cancelled timers in the heap before it is cleaned up
EPOCH_NS = 1_767_225_600 * 1_000_000_000
"""The date at which virtual time starts by default: 2026-01-01 in UTC, a Thursday."""
_MARKS = 3 * 4096  # the number of values to collect before they are added to the digest


class VirtualContext(Context):
    """A context with an inlined `send`, which accounts for most of the cost of a message."""

    __slots__ = ("_clock", "_ready")

    def __init__(self, system: Virtual, cell: Cell, cells: dict[str, Cell]) -> None:
        super().__init__(system, cell, cells)
        self._clock = system
        self._ready = system.ready

    def now_ns(self) -> int:
        """Nanoseconds of virtual time."""
        return self._clock.clock_ns

    def after_ns(self, delay_ns: int, message: Any) -> Timer:
        timer = Timer(self, message)
        clock = self._clock
        if delay_ns <= 0:
            clock.fire(timer)
        else:
            clock.sequence = sequence = clock.sequence + 1
            heappush(clock.heap, (clock.clock_ns + delay_ns, sequence, timer))
        return timer

    def send(self, to: str, message: Any) -> None:
        cell = self.cells.get(to)
        if cell is not None:
            intake = cell.intake
            if intake is None:
                if len(cell.mailbox) < cell.bound:
                    cell.mailbox.append((message, self.origin, self.cause, None))
                    self._ready.append(cell)
                    return
            elif not self.has_intake and type(self.origin) is not tuple:
                # The same as System._call_intake, which handles the rare cases. The actor's own handlers begin with the
                # cause of their message, so the former one is not restored.
                cell.context.cause = self.cause
                try:
                    is_consumed = intake(message)
                except Exception as error:
                    is_consumed = self.system._crashed_in_intake(cell, message, error)
                if not is_consumed:
                    self.system._enqueue(cell, (message, self.origin, self.cause, None))
                return
        self.system._deliver_to(to, message, self.origin, self.cause, self.has_intake)

    def deliver(self, delay_ns: int, to: str, message: Any, valid: Callable[[], bool] | None = None) -> None:
        if delay_ns <= 0 and valid is None:
            cell = self.cells.get(to)
            if cell is not None and len(cell.mailbox) < cell.bound:
                cell.mailbox.append((message, self.origin, self.cause, None))
                self._ready.append(cell)
                return
        super().deliver(delay_ns, to, message, valid)


class WrongVirtualContext(VirtualContext):
    """The context of an actor with a wrong clock. A separate class, so that correct clocks cost nothing."""

    __slots__ = ()

    def now_ns(self) -> int:
        """The time on the actor's clock."""
        return self.wrong.at(self._clock.clock_ns)

    def after_ns(self, delay_ns: int, message: Any) -> Timer:
        """See Context.after_ns. Measured by the actor's clock, so a fast one fires early."""
        return super().after_ns(self.wrong.really(delay_ns), message)


class Virtual(System):
    """Runs actors in virtual time, in the thread that calls `run`, `step` or `ask`. Ordinary Pykka actors
    have their own stacks, so they can wait.

    Equal seeds give identical runs in any process. A `shuffle_seed` changes the order of simultaneous events in
    different actors, reproducibly, while the messages of each actor keep their order. `codec_check` encodes and
    decodes every message that is a msgspec.Struct before it is handled. With `raise_crashes`, an unexpected crash is
    raised to the caller of `run`, after supervision has handled it. The wall clock starts at `epoch_ns` after 1970.

    With `one_clock`, the timers, threads, clocks, dates and random numbers of the program follow virtual time and
    the seed, until the system is closed. Otherwise they are real, and a Pykka program gets a warning
    unless `one_clock` is False.
    """

    wrong_context = WrongVirtualContext

    def __init__(
        self,
        seed: int = 0,
        *,
        shuffle_seed: int | None = None,
        codec_check: bool = False,
        raise_crashes: bool = False,
        with_digest: bool = True,
        events: int = 10_000,
        epoch_ns: int = EPOCH_NS,
        one_clock: bool | None = None,
    ) -> None:
        super().__init__(seed, events)
        self.one_clock = one_clock
        self.clock_ns = 0
        self._epoch_ns = epoch_ns
        # Contains a cell once for each item in its mailbox: the cells to process at the current time.
        self.ready: deque[Cell] | list[Cell] = deque() if shuffle_seed is None else []
        self.observers: list[Callable[[str, Any], None]] = []
        """Called with name and message after every handled message, to check invariants."""
        self.heap: list[tuple[int, int, Scheduled]] = []
        self.sequence = 0
        self._cancelled = 0
        self._is_running = False
        self._shuffle = None if shuffle_seed is None else Random(f"shuffle/{shuffle_seed}")
        self._codec = _Codec() if codec_check else None
        self._digest = _Digest() if with_digest else None
        if self._digest is not None:
            digest = self._digest
            self.events.observe(lambda event: digest.fold(event.line()))
        self._raise_crashes = raise_crashes
        self._surfaced: BaseException | None = None
        self._can_inline = shuffle_seed is None and not codec_check
        self._waits = None
        self._older_threads = threading.enumerate()
        if one_clock:
            self.begin_one_clock()

    def begin_one_clock(self) -> None:
        """From now on, behave as with `one_clock=True`. This is for owners of a system that have to start first."""
        self.one_clock = True
        simulate_waits(self._open_waits())

    # -- time

    @property
    def now_ns(self) -> int:
        """Virtual nanoseconds since the start."""
        return self.clock_ns

    @property
    def wall_ns(self) -> int:
        """Nanoseconds since 1970: the start date plus virtual time."""
        return self._epoch_ns + self.clock_ns

    def run(self, for_s: float | None = None, *, until_ns: int | None = None) -> None:
        """Run for `for_s` seconds of virtual time, or until a certain time."""
        end = self._end_of_run(for_s, until_ns)
        if self.takes_turns:
            self._wait_in_turn(lambda: False, end, ())
            return
        self._enter("run()")
        try:
            # Simulated hosts run each instant separately, which must not keep a polling actor's pauses short.
            if self._waits is not None and until_ns != self.clock_ns:
                self._waits.polling.hurry()
            while True:
                self._drain()
                if not self._advance(end):
                    break
        finally:
            self._leave()
        self.clock_ns = max(self.clock_ns, end)

    def run_until(self, predicate: Callable[[], bool], within_s: float) -> bool:
        """Run until `predicate` is true, which is evaluated after every message. Returns False if that does not
        happen within `within_s`."""
        end = self.clock_ns + round(within_s * 1e9)
        if self._waits is not None:
            if self.takes_turns:
                return self._wait_in_turn(predicate, end, (self,))
            self._waits.polling.hurry()
        while not predicate():
            if not self._step(end):
                self.clock_ns = max(self.clock_ns, end)
                return predicate()
        return True

    @property
    def takes_turns(self) -> bool:
        """Whether the caller is a thread of the program on one clock. Somebody else runs the system while it waits."""
        return self._waits is not None and self._waits.is_on_stack and isinstance(current_stack(), ThreadStack)

    def start_thread(self, run: Callable[[], None]) -> None:
        """Call a function in a thread that takes turns, like a program's threads on one clock."""
        start_simulated(threading.Thread(target=run, name="raftyard-timer"), self._open_waits(), find_pool=None)

    def _wait_in_turn(self, predicate: Callable[[], bool], end_ns: int, observed: Sequence[Virtual]) -> bool:
        assert self._waits is not None
        return self._waits.wait_until(predicate, max(0, end_ns - self.clock_ns), observed)

    def step(self) -> bool:
        """Handle the next item, whenever it is due. Returns False if there is none."""
        return self._step(None)

    def digest(self) -> str:
        """The SHA-256 of everything so far: the event log, and which actor handled which class of message at what
        time."""
        if self._digest is None:
            raise RuntimeError("this system keeps no digest; make it with with_digest=True")
        return self._digest.hexdigest()

    # -- for code outside of actors

    def capture_pykka(self) -> AbstractContextManager[None]:
        """See System.capture_pykka. With `one_clock`, this thread follows virtual time, like the one that has created
        the system."""
        if not self._is_closed:
            waits = self._open_waits()
            if self.one_clock:
                simulate_waits(waits)
        return super().capture_pykka()

    def ask(self, name: str, message: Any, timeout_s: float = 5.0) -> Any:
        """See System.ask. Runs the system until there is an answer."""
        waits = self._waits
        if waits is not None and waits.is_on_stack:
            promise = self._post_ask(name, message)
            if waits.wait(promise, timeout_s, self._cells[name]):
                return promise.result()
            detail = f"within {timeout_s:g} s of virtual time{self._explain_timeout(timeout_s)}"
            raise AskTimeout(f"{name!r} did not answer {type(message).__name__} {detail}")
        self.refuse_in_handler("ask()")
        promise = self._post_ask(name, message)
        if not self._run_to_promise(promise, timeout_s):
            detail = f"within {timeout_s:g} s of virtual time"
            if not self.ready and not self.heap:
                detail = "and nothing is left to happen: a deadlock"
            raise AskTimeout(
                f"{name!r} did not answer {type(message).__name__} {detail}{self._explain_timeout(timeout_s)}"
            )
        return self._result_of_ask(promise)

    def refuse_in_handler(self, doing: str) -> None:
        """See System.refuse_in_handler. A test fails even if the actor catches the exception."""
        if self._is_in_handler():
            error = AskInHandler(doing)
            record_crash("", error)
            raise error

    async def ask_async(self, name: str, message: Any, timeout_s: float = 5.0) -> Any:
        """Like `ask`, because virtual time does not block."""
        return self.ask(name, message, timeout_s)

    def crash(self, name: str) -> None:
        """See System.crash. Outside of handlers, this takes effect before it returns."""
        super().crash(name)
        self._take_turn_now(name)

    def kill(self, name: str) -> None:
        """See System.kill. Outside of handlers, this takes effect before it returns."""
        super().kill(name)
        self._take_turn_now(name)

    def pause(self, name: str) -> None:
        """See System.pause. Outside of handlers, this takes effect before it returns."""
        super().pause(name)
        self._take_turn_now(name)

    def close(self, timeout_s: float = 5.0) -> None:
        """Stop all actors now, newest first. Waiting handlers are interrupted. Waiting messages are not handled, except
        while the `on_stop` of a Pykka actor waits, for at most `timeout_s`."""
        if self._is_closed:
            return
        self._enter("close()")
        self._is_closed, self._raise_crashes = True, False
        waits = self._waits
        try:
            if waits is not None:
                waits.interrupt_handlers()
            for cell in reversed(tuple(self._cells.values())):
                if waits is None or cell.stack is None:
                    self._close_cell(cell)
                else:
                    waits.close_cell(cell, partial(self._close_cell, cell), timeout_s)
        finally:
            if waits is not None:
                waits.end_stacks()
                stop_simulating(waits)
            self._leave()
            if waits is not None:
                waits.watchdog.end()
        self.ready.clear()
        self.heap.clear()
        if waits is not None:
            waits.notices.raise_error()

    def _close_cell(self, cell: Cell) -> None:
        if cell.state in (State.RUNNING, State.RESTARTING):
            self._begin_stop(cell)
        elif cell.state is not State.ENDED:  # it was waiting for its children, which have ended by now
            self._wind_down(cell)

    # -- for contexts, timers and futures

    def schedule(self, t_ns: int, thing: Scheduled) -> None:
        self.sequence += 1
        heappush(self.heap, (t_ns, self.sequence, thing))

    def timer_cancelled(self) -> None:
        """Clean up the heap if most of it consists of cancelled timers."""
        self._cancelled += 1
        if self._cancelled > _MANY_CANCELLED and self._cancelled * 2 > len(self.heap):
            # In place, because the loops keep a reference to the list.
            self.heap[:] = [e for e in self.heap if type(e[2]) is not Timer or e[2].is_waiting]
            heapify(self.heap)
            self._cancelled = 0

    def await_promise(self, promise: Promise, timeout_s: float | None, answerer: Cell | None) -> None:
        if promise.kept:
            return
        waits, is_kept = self._waits, False
        if self._is_in_handler() and not (waits is not None and waits.is_on_stack):
            if timeout_s != 0:
                self.refuse_in_handler(BLOCKING)
        elif waits is None:
            is_kept = self._run_to_promise(promise, timeout_s)
        else:
            is_kept = waits.wait(promise, timeout_s, answerer or Awaited.FUTURE)
        if is_kept:
            return
        if timeout_s is None:
            raise pykka.Timeout("no answer, and nothing is left to happen: a deadlock")
        raise pykka.Timeout(f"no answer in {timeout_s} s of virtual time{self._explain_timeout(timeout_s)}")

    def _explain_timeout(self, timeout_s: float) -> str:
        """Return further clauses for the message of a timeout."""
        if self._waits is None:
            return ""
        # Only the test learns who waits for whom. That takes long to find out, and actors may time out all the time.
        waiting = "" if self._is_running else self._waits.describe_waiting()
        return waiting + self._waits.polling.explain_timeout(timeout_s)

    def _run_to_promise(self, promise: Promise, timeout_s: float | None) -> bool:
        end = None
        if timeout_s is not None and timeout_s < inf:
            end = self.clock_ns + round(max(timeout_s, 0.0) * 1e9)
        while not promise.kept:
            if not self._step(end):
                if end is not None and self.heap:
                    self.clock_ns = end
                return promise.kept
        return True

    # -- implementation

    def _is_in_handler(self) -> bool:
        return self._is_running and (self._waits is None or self._waits.is_inside)

    def _enter(self, doing: str) -> None:
        """Mark the system as running, so that code inside of it cannot run it."""
        if self._is_running:
            self.refuse_in_handler(doing)
        if self._waits is not None:
            self._waits.begin_driving()
        self._is_running = True

    def _leave(self) -> None:
        self._is_running = False
        if self._waits is not None:
            self._waits.end_driving()

    def _launched(self, cell: Cell) -> None:
        if not isinstance(cell.actor, PlainHost):
            return
        waits = self._open_waits()
        waits.add_stack(cell)
        simulate_waits(waits)

    def _open_waits(self) -> Waits:
        if self._waits is None:
            self._waits, self._can_inline = Waits(self, self._older_threads), False
            if self._is_running:
                self._waits.begin_driving()
            replace_standard_library(self._waits)
        return self._waits

    def _post_control(self, cell: Cell, control: Control, message: Any = None, *, first: bool = False) -> None:
        if self._waits is None or cell.stack is None or not self._waits.apply_fault(cell, control, message):
            super()._post_control(cell, control, message, first=first)

    def _wake(self, cell: Cell) -> None:
        self.ready.append(cell)

    def _make_context(self, cell: Cell) -> Context:
        if self._digest is not None:
            self._digest.name(cell)
        return VirtualContext(self, cell, self._cells)

    def _advance(self, end: int | None) -> bool:
        """Advance to the next time at which something is due, and prepare everything for it. Returns False if there
        is nothing until `end`."""
        if self._waits is not None and self._waits.hold_clock(end):
            return True
        heap = self.heap
        while heap:
            t_ns = heap[0][0]
            if end is not None and t_ns > end:
                return False
            while heap and heap[0][0] == t_ns:
                thing = heappop(heap)[2]
                if type(thing) is not Timer:
                    self.clock_ns = t_ns
                    self._happen(thing)
                elif not thing.is_waiting:
                    self._cancelled -= 1
                elif thing.incarnation == (cell := thing.cell).incarnation and cell.bound >= 0:
                    self.clock_ns = t_ns
                    cell.mailbox.append((thing.message, cell.name, thing.cause, thing))
                    self.ready.append(cell)
                else:
                    self.fire(thing)  # which says why not
            if self.ready:
                return True
        return False

    def _happen(self, thing: Scheduled) -> None:
        if type(thing) is tuple:
            self.arrive(thing)
        else:
            assert callable(thing)
            thing()

    def _drain(self) -> None:
        """Handle everything that is due at the current time, including what that causes."""
        if self._can_inline and not (self.observers or self._trace):
            self._drain_plain()
        while self.ready:
            cell = self._next()
            if cell.stack is not None:
                self._take_turn(cell)
            elif cell.mailbox:
                self._handle_next(cell)

    def _drain_plain(self) -> None:
        """`_drain` with inlined code for messages and timers, which is 1.5 to 2 times as fast."""
        ready = self.ready
        assert isinstance(ready, deque)
        digest = self._digest
        marks = digest.marks if digest is not None else None
        is_new_time = True
        while ready:
            cell = ready.popleft()
            mailbox = cell.mailbox
            if not mailbox:  # an emptied mailbox leaves unused turns
                continue
            item = mailbox.popleft()
            message, _, cause, via = item
            if cell.bound < 0 or (
                via is not None and not (type(via) is Timer and via.is_waiting and via.incarnation == cell.incarnation)
            ):
                if cell.stack is not None:  # the start of the first Pykka actor
                    mailbox.appendleft(item)
                    ready.appendleft(cell)
                    return
                if digest is not None:
                    digest.mark(cell, item, self.clock_ns)
                self._handle(cell, item)
                self._raise_surfaced()
                continue
            if via is not None:
                via.is_waiting = False
            if marks is not None:
                mark = cell.marks.get(type(message))
                if mark is None or is_new_time:
                    digest.mark(cell, item, self.clock_ns)  # type: ignore[union-attr]
                    is_new_time = False
                else:
                    marks.append(mark)
            cell.handled += 1
            cell.context.cause = cause
            receive = cell.receive  # `cell.receive(…)` looks for a method first, which takes longer
            try:
                receive(message)
            except BaseException as error:
                self._crashed(cell, error)
                self._raise_surfaced()

    def _next(self) -> Cell:
        ready = self.ready
        if isinstance(ready, deque):
            return ready.popleft()
        assert self._shuffle is not None
        chosen = int(self._shuffle.random() * len(ready))
        ready[chosen], ready[-1] = ready[-1], ready[chosen]
        return ready.pop()

    def _take_turn(self, cell: Cell) -> bool:
        """Let a cell do the next thing. Returns False if there is none."""
        if self._waits is not None and cell.stack is not None:
            return self._waits.take_turn(cell)
        if not cell.mailbox:
            return False
        self._handle_next(cell)
        return True

    def _mark_continuation(self, cell: Cell) -> None:
        if self._digest is not None:
            self._digest.fold(f"continue {cell.number} {self.clock_ns}".encode())

    def _handle_next(self, cell: Cell) -> None:
        """Handle one item of a cell, with all observers."""
        item = cell.mailbox.popleft()
        if self._codec is not None and not isinstance(item[3], Control):
            item = (self._codec.copy(item[0]), *item[1:])
            if type(item[3]) is Timer:
                item[3].message = item[0]
        if self._digest is not None:
            self._digest.mark(cell, item, self.clock_ns)
        if self._trace is not None:
            self._trace_item(cell, item)
        if self._waits is not None:
            self._waits.note_handler(cell)
        before = cell.handled
        self._handle(cell, item)
        cell.context.origin = cell.name
        if cell.handled != before:
            for observer in self.observers:
                observer(cell.name, item[0])
        self._raise_surfaced()

    def _raise_surfaced(self) -> None:
        if self._surfaced is not None:
            error, self._surfaced = self._surfaced, None
            forget_crash(error)
            raise error

    def _step(self, end: int | None) -> bool:
        self._enter("step()")
        try:
            return self._step_inside(end)
        finally:
            self._leave()

    def _step_inside(self, end: int | None) -> bool:
        while True:
            while self.ready:
                cell = self._next()
                if cell.stack is not None:
                    if self._take_turn(cell):
                        return True
                elif cell.mailbox:
                    self._handle_next(cell)
                    return True
            if not self._advance(end):
                return False
            if not self.ready:  # Another thread has had time, and may have done what the caller waits for.
                return True

    def _take_turn_now(self, name: str) -> None:
        """Handle the actor's first message immediately, if called from outside of handlers. The turn that stays queued
        for it is harmless."""
        if self.takes_turns:
            self.run(0.0)
        elif not self._is_running and (cell := self._cells.get(name)) is not None:
            self._enter("crash()")
            try:
                self._take_turn(cell)
            finally:
                self._leave()

    def _crashed(self, cell: Cell, error: BaseException, *, on_purpose: bool = False) -> None:
        if isinstance(error, Interrupted):
            if error.fault is None:
                return
            error, on_purpose = error.fault, True
        incarnation = cell.incarnation
        super()._crashed(cell, error, on_purpose=on_purpose)
        if cell.state is State.RUNNING and cell.incarnation == incarnation:
            return  # A Pykka actor has handled the failure itself.
        if self._raise_crashes and not on_purpose and not isinstance(error, Deadlock):
            self._surfaced = error
        elif isinstance(error, KeyboardInterrupt):
            raise error  # Ctrl-C, because this thread belongs to the program

    def _log_crash(self, cell: Cell, error: BaseException, *, with_trace: bool) -> None:
        if not isinstance(error, Interrupted):
            # A deadlock is reported when it arises.
            super()._log_crash(cell, error, with_trace=with_trace and not isinstance(error, Deadlock))
        elif error.fault is not None:
            super()._log_crash(cell, error.fault, with_trace=False)


class _Codec:
    """Copies messages by encoding and decoding them, like a connection to another machine."""

    def __init__(self) -> None:
        self._encode = msgspec.msgpack.Encoder().encode
        self._decoders: dict[type, msgspec.msgpack.Decoder[Any]] = {}

    def copy(self, message: Any) -> Any:
        """An equal message as a different object. Anything other than a Struct is returned unchanged."""
        if not isinstance(message, msgspec.Struct):
            return message
        kind = type(message)
        decoder = self._decoders.get(kind)
        if decoder is None:
            decoder = self._decoders[kind] = msgspec.msgpack.Decoder(kind)
        return decoder.decode(self._encode(message))


class _Digest:
    """The running SHA-256 of a run. A handled message is a number for its cell and its class, and each new time is a
    number as well.

    Names and classes are only included once. Negative numbers are times. Each cell keeps its encoded numbers.
    """

    def __init__(self) -> None:
        self._sha = sha256()
        self.marks: list[bytes] = []
        self._codes: dict[type, int] = {}
        """The number for a class of messages, which is added to the cell's number."""
        self._marked_ns = -1

    def mark(self, cell: Cell, item: Item, t_ns: int) -> None:
        """Record that a cell is about to handle an item."""
        kind = type(item[0])
        mark = cell.marks.get(kind)
        if mark is None:
            mark = cell.marks[kind] = _encode_mark(cell.number + self._code_of(kind))
        if t_ns != self._marked_ns:
            self._marked_ns = t_ns
            self.marks.append(_encode_mark(~t_ns))
        self.marks.append(mark)
        if len(self.marks) > _MARKS:
            self._flush()

    def _code_of(self, kind: type) -> int:
        code = self._codes.get(kind)
        if code is None:
            code = self._codes[kind] = len(self._codes) << 40
            self.fold(f"class {code} {kind.__qualname__}".encode())
        return code

    def name(self, cell: Cell) -> None:
        """Record that a cell has a new incarnation."""
        self.fold(f"actor {cell.number} {cell.name} {cell.cls.__qualname__} {cell.incarnation}".encode())

    def fold(self, line: bytes) -> None:
        """Add a line at its position between the handled messages."""
        self._flush()
        self._sha.update(line + b"\n")

    def hexdigest(self) -> str:
        """The digest so far. The run can continue."""
        self._flush()
        return self._sha.hexdigest()

    def _flush(self) -> None:
        self._sha.update(b"".join(self.marks))
        self.marks.clear()


def _encode_mark(number: int) -> bytes:
    return number.to_bytes(8, "little", signed=True)
