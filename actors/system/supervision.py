"""Supervision: what happens when an actor crashes or stops, or when its children do, and which actors are notified."""

import logging
from abc import ABC, abstractmethod
from collections.abc import Callable
from threading import RLock
from typing import Any, Literal

from ..crashes import record_crash
from .cell import REFUSE, WINDING_DOWN, Cell, Control, Item, State
from .context import Timer
from .errors import ActorCrashed, ActorError, NoSuchActor, OnPurpose
from .messages import Terminated
from .promise import Promise
from .pykka_bridge import log_failure

_logger = logging.getLogger("raftyard")

MAX_PAUSE_S = 10.0
"""Beyond its limit, an essential actor waits a second longer after each crash, up to this time."""


class Supervision(ABC):
    """The part of a `System` that stops and restarts actors. It is called in the turn of the actor's cell."""

    def __init__(self) -> None:
        self._cells: dict[str, Cell] = {}
        # For names whose actors have ended, so that incarnations are never reused.
        self._last_incarnations: dict[str, int] = {}
        self._lock = RLock()  # the tree of actors with parents, children and watchers
        self._is_closed = False

    # -- implemented by each system

    @property
    @abstractmethod
    def now_ns(self) -> int:
        """Nanoseconds since the system started."""

    @abstractmethod
    def schedule(self, t_ns: int, thing: Any) -> None:
        """Run `thing` at `t_ns`."""

    @abstractmethod
    def _wake(self, cell: Cell) -> None:
        """An item was added to the cell's mailbox: make sure that the cell is processed."""

    @abstractmethod
    def _post_control(self, cell: Cell, control: Control, message: Any = None, *, first: bool = False) -> None:
        """Queue a control message, even if the mailbox is full."""

    @abstractmethod
    def _create_actor(self, cell: Cell) -> None:
        """Create the actor of a cell's next incarnation. Raises what its class raises."""

    @abstractmethod
    def _run_hook(self, cell: Cell, hook: Callable[[], object]) -> bool:
        """Call a function that is not an ordinary handler, by the same rules. Returns False if it crashed."""

    @abstractmethod
    def _dead_letter(self, reason: str, to: str, message: Any) -> None:
        """Count a message that was not handled."""

    def _ended(self, cell: Cell) -> None:
        """A cell has ended. Does nothing by default."""

    # -- crashes and restarts

    def _crashed(self, cell: Cell, error: BaseException, *, on_purpose: bool = False) -> None:
        """An incarnation has ended with an exception. Log it once, then restart the actor or give it up."""
        if cell.state is not State.RUNNING:
            return
        self._refuse_messages(cell, State.RESTARTING)
        self._log_crash(cell, error, with_trace=not on_purpose)
        self._call_on_failure(cell, error)
        self._drop_messages(cell, ActorCrashed(cell.name, error))
        self._decide_restart(cell)

    def _decide_restart(self, cell: Cell) -> None:
        cell.crashes += 1
        if self._may_restart(cell):
            self._notify_watchers(cell, "crashed")
        else:
            cell.state, cell.end = State.ENDING, "gave-up"
        self._wind_down(cell)

    def _log_crash(self, cell: Cell, error: BaseException, *, with_trace: bool) -> None:
        if with_trace:
            record_crash(cell.name, error)
            if cell.actor._pykka_actor is not None:
                log_failure(cell.actor._pykka_actor, error)
                return
        _logger.log(
            logging.INFO if isinstance(error, OnPurpose) else logging.ERROR,
            "actor crashed name=%s class=%s incarnation=%d error=%s: %s",
            *(cell.name, cell.cls.__name__, cell.incarnation, type(error).__name__, error),
            exc_info=error if with_trace else None,
        )

    def _may_restart(self, cell: Cell) -> bool:
        """Record a crash, and return whether the actor is restarted."""
        now = self.now_ns
        since = now - round(cell.restart.within_s * 1e9)
        cell.crash_times = (*(t for t in cell.crash_times if t > since), now)
        return (cell.restart.is_essential or len(cell.crash_times) <= cell.restart.limit) and not self._is_closed

    @staticmethod
    def _restart_delay_s(cell: Cell) -> float:
        excess = len(cell.crash_times) - cell.restart.limit
        return max(cell.restart.delay_s, min(float(excess), MAX_PAUSE_S))

    @staticmethod
    def _refuse_messages(cell: Cell, state: State) -> None:
        """From now on, the cell only accepts control messages."""
        cell.state = state
        cell.bound = REFUSE
        cell.intake = None
        if cell.held is not None:  # It ends while paused, and the messages that it kept are dropped.
            cell.mailbox.extendleft(reversed(cell.held))
            cell.held = None

    def _call_on_failure(self, cell: Cell, error: BaseException) -> None:
        """Call the actor's `on_failure` (Pykka's name), so that it can close files and sockets."""
        try:
            cell.actor.on_failure(type(error), error, error.__traceback__)
        except BaseException:  # also SystemExit, because the thread is shared
            _logger.exception("on_failure failed name=%s", cell.name)

    def _drop_messages(self, cell: Cell, error: ActorError) -> None:
        """Drop the waiting messages, and fail the asks. Control messages about the end of the cell remain."""
        kept: list[Item] = []
        while cell.mailbox:
            item = cell.mailbox.popleft()
            via = item[3]
            if isinstance(via, Promise):
                via.fail(error)
            elif via in (Control.STOP, Control.WIND_DOWN):
                kept.append(item)
            elif via is None or via is Control.OFFER:
                self._dead_letter("dead", cell.name, item[0])
            elif isinstance(via, Timer) and via.is_waiting:
                self._dead_letter("stale-timer", cell.name, item[0])
        if kept:
            cell.mailbox.extend(kept)
            self._wake(cell)
        asks, cell.open_asks = cell.open_asks, None
        if asks and isinstance(error, NoSuchActor):
            error = NoSuchActor(cell.name, was_handled=True)
        for promise in tuple(asks or ()):
            promise.fail(error)

    def _reincarnate(self, cell: Cell) -> None:
        """Create and start the actor again. If this fails, it counts as another crash."""
        cell.has_started = False
        try:
            self._create_actor(cell)
        except BaseException as error:
            self._log_crash(cell, error, with_trace=True)
            self._decide_restart(cell)
            return
        _logger.info("actor restarted name=%s incarnation=%d", cell.name, cell.incarnation)
        self._start(cell)

    def _start(self, cell: Cell) -> None:
        if self._run_hook(cell, cell.actor.on_start):
            cell.has_started = True

    # -- stopping

    def request_stop(self, name: str) -> None:
        """Request an actor to stop. Does nothing if no actor has this name."""
        cell = self._cells.get(name)
        if cell is not None:
            self._post_control(cell, Control.STOP)

    def _begin_stop(self, cell: Cell) -> None:
        if cell.state is State.RUNNING:
            self._refuse_messages(cell, State.STOPPING)
            self._drop_messages(cell, NoSuchActor(cell.name))
            self._wind_down(cell)
        elif cell.state is State.RESTARTING:
            self._give_up(cell, "stopped")

    def _give_up(self, cell: Cell, end: Literal["stopped", "gave-up"]) -> None:
        """End a cell between two incarnations, when there is no actor to notify."""
        cell.state, cell.end = State.ENDING, end
        self._wind_down(cell)

    def _wind_down(self, cell: Cell) -> None:
        """Stop the children one after the other, newest first, then continue according to the cell's state."""
        with self._lock:
            child = next(reversed(cell.children.values())) if cell.children else None
        if child is not None:
            self._post_control(child, Control.STOP)
        elif cell.state is State.STOPPING:
            self._stop_now(cell)
        elif cell.state is State.ENDING:
            self._end(cell)
        elif (delay_s := self._restart_delay_s(cell)) > 0:
            at = self.now_ns + round(delay_s * 1e9)
            self.schedule(at, lambda: self._post_control(cell, Control.RESTART))
        elif cell.has_started:
            self._reincarnate(cell)
        else:  # in a separate turn, because an actor that never starts may be restarted a thousand times
            self._post_control(cell, Control.RESTART, first=True)

    def _stop_now(self, cell: Cell) -> None:
        try:
            cell.actor.on_stop()
        except BaseException as error:
            cell.crashes += 1
            self._log_crash(cell, error, with_trace=True)
        self._end(cell)

    def _escalate(self, cell: Cell) -> None:
        """Crash the parent of an actor that was given up, unless the actor was never meant to restart."""
        if self._is_closed or (cell.parent is not None and cell.parent.state in (State.STOPPING, State.ENDING)):
            return  # It would not have been restarted in any case.
        if cell.restart.limit == 0:
            return  # Nobody expected a restart, and the crash has been logged.
        _logger.error("actor given up name=%s crashes=%d", cell.name, cell.crashes)
        if cell.parent is not None:
            error = ActorError(f"its child {cell.name!r} crashed too often and was given up")
            self._post_control(cell.parent, Control.CRASH, error)

    def _end(self, cell: Cell) -> None:
        """The cell has ended: remove the name, and notify those who wait for it."""
        with self._lock:
            cell.state = State.ENDED
            self._cells.pop(cell.name, None)
            self._last_incarnations[cell.name] = cell.incarnation
            parent = cell.parent
            if parent is not None and parent.children is not None:
                parent.children.pop(cell.name, None)
            self._forget_watches(cell)
        self._drop_messages(cell, NoSuchActor(cell.name))
        self._notify_watchers(cell, cell.end)
        self._ended(cell)
        if cell.end == "gave-up":
            self._escalate(cell)
        if parent is not None and parent.state in WINDING_DOWN:
            self._post_control(parent, Control.WIND_DOWN)

    def _abandon(self, cell: Cell) -> None:
        """Detach a cell whose handler may never end, so that its parent does not wait for it."""
        with self._lock:
            parent, cell.parent = cell.parent, None
            if parent is not None and parent.children is not None:
                parent.children.pop(cell.name, None)
        if parent is not None and parent.state in WINDING_DOWN:
            self._post_control(parent, Control.WIND_DOWN)

    # -- watching

    def add_watch(self, watcher: str, name: str) -> None:
        """`Context.watch`."""
        with self._lock:
            cell = self._cells.get(name)
            if cell is not None:
                cell.watchers = cell.watchers or {}
                cell.watchers[watcher] = None
                if (mine := self._cells.get(watcher)) is not None:
                    mine.watching = mine.watching or {}
                    mine.watching[name] = None
                return
        self._notify(
            watcher,
            Terminated(name=name, incarnation=self._last_incarnations.get(name, 0), reason="never-existed"),
        )

    def _forget_watches(self, cell: Cell) -> None:
        """Remove the watches from and on a cell that has ended. Watches refer to names, so the next actor with this
        name would otherwise inherit them."""
        for name in cell.watching or ():
            watched = self._cells.get(name)
            if watched is not None and watched.watchers:
                watched.watchers.pop(cell.name, None)
        for name in cell.watchers or ():
            watcher = self._cells.get(name)
            if watcher is not None and watcher.watching:
                watcher.watching.pop(cell.name, None)

    def _notify_watchers(self, cell: Cell, reason: Any) -> None:
        with self._lock:
            watchers = tuple(cell.watchers or ())
        for watcher in watchers:
            self._notify(watcher, Terminated(name=cell.name, incarnation=cell.incarnation, reason=reason))

    def _notify(self, watcher: str, message: Terminated) -> None:
        """Send `Terminated` to a watcher, even if its mailbox is full, because watchers must be notified."""
        cell = self._cells.get(watcher)
        if cell is not None and not cell.refuses:
            cell.mailbox.append((message, message.name, None, None))
            self._wake(cell)
