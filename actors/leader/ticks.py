"""The timer of the control loop, which leaves out ticks while the loop is at rest."""

from __future__ import annotations

from ..messages import Message
from ..system import Context, Timer
from ..units import NS_PER_MS
from .liveness import TICK_MS

AT_REST = 10
"""At rest, only every tenth tick takes place. Whatever is done once per second happens in these."""
_CALM = 20
"""The number of ticks after the last news before any is left out."""
_TICK_NS = TICK_MS * NS_PER_MS


class ControlTick(Message, frozen=True, kw_only=True, gc=False):
    """To the leader itself, every TICK_MS of its term."""

    term: int


class Ticks:
    """Those of one term."""

    def __init__(self, context: Context, term: int) -> None:
        self.count = 0
        """Includes the ticks that were left out."""
        self._context = context
        self._message = ControlTick(term=term)
        self._timer: Timer | None = None
        self._set_ns = 0
        self._step = 1
        """How far the next tick advances the count."""
        self._woken = 0

    def passed(self) -> int:
        """A tick has arrived. Returns for how many it stands."""
        self.count += self._step
        return self._step

    @property
    def is_calm(self) -> bool:
        """Whether there has been no news for some time."""
        return self.count - self._woken >= _CALM

    def wait(self, *, is_at_rest: bool = False) -> None:
        """Set the timer for the next tick."""
        self._step = AT_REST - self.count % AT_REST if is_at_rest else 1
        self._set_ns = self._context.now_ns()
        self._timer = self._context.after_ns(self._step * _TICK_NS, self._message)

    def wake(self) -> None:
        """There is news. The next tick arrives when it would have without a rest."""
        self._woken = self.count
        if self._step == 1 or self._timer is None:
            return
        waited_ns = self._context.now_ns() - self._set_ns
        step = waited_ns // _TICK_NS + 1
        self._woken += min(step, self._step)
        if step < self._step:
            self._timer.cancel()
            self._step = step
            self._timer = self._context.after_ns(step * _TICK_NS - waited_ns, self._message)
