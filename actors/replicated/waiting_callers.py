"""WaitingCallers: the callers of a front door, each of which gets an answer or, when its time is up, an error."""

from collections.abc import Callable
from dataclasses import dataclass

from ..errors import RaftyardError
from ..protocol.specs import Message
from ..system import Context, Promise, Timer

Withdraw = Callable[["Caller"], RaftyardError]
"""Cancels what can still be cancelled for a caller whose time is up, and returns its error."""


class Late(Message, frozen=True, kw_only=True, gc=False):
    """A timer: the timeout of a caller has expired."""

    caller: int


@dataclass(slots=True, eq=False)
class Caller:
    """Somebody who waits for an answer until `due_s`."""

    number: int
    promise: Promise
    due_s: float
    within_s: float
    withdraw: Withdraw
    timer: Timer | None = None


class WaitingCallers(dict[int, Caller]):
    """The callers by their numbers. A timer costs a sixth of a command, so only a caller whose time is nearly up gets
    one. The door has to call `set_timers` every `interval_s`."""

    def __init__(self, context: Context, interval_s: float) -> None:
        self._context = context
        self._near_s = 2 * interval_s

    def add(self, number: int, promise: Promise, within_s: float, withdraw: Withdraw) -> Caller:
        caller = self[number] = Caller(number, promise, self._context.now() + within_s, within_s, withdraw)
        if within_s <= self._near_s:
            caller.timer = self._context.after(within_s, Late(caller=number))
        return caller

    def set_timers(self) -> None:
        now_s = self._context.now()
        for caller in self.values():
            if caller.due_s - now_s <= self._near_s and caller.timer is None:
                caller.timer = self._context.after(max(0.0, caller.due_s - now_s), Late(caller=caller.number))

    def fail(self, number: int) -> None:
        """Give up on a caller, unless it has its answer."""
        caller = self.get(number)
        if caller is not None:
            self.remove(number)
            caller.promise.fail(caller.withdraw(caller))

    def remove(self, number: int) -> Promise | None:
        """Stop waiting for a caller's answer, and return its promise, or None if nobody waits any more."""
        caller = self.pop(number, None)
        if caller is None:
            return None
        if caller.timer is not None:
            caller.timer.cancel()
        return caller.promise
