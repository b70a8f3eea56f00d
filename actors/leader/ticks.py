"""The timer of the control loop, which leaves out ticks while the loop is at rest."""

import math

from ..messages import Message
from ..system import Context, Timer
from ..units import NS_PER_MS

TICK_MS = 100
TICKS_PER_S = 10
"""Every tenth tick takes place even at rest. Work that is done once per second runs in those ticks."""
DOZES_AFTER_S = 15.0
_DOZING_TICKS = 2 * TICKS_PER_S
"""The number of ticks between wake-ups once a cluster with real replicas has had no news for DOZES_AFTER_S. It then
skips every other full second."""
_CALM = 20
"""The number of ticks after the last news before any is left out."""
_TICK_NS = TICK_MS * NS_PER_MS


class ControlTick(Message, frozen=True, kw_only=True, gc=False):
    """The timer message that the leader sends itself every TICK_MS during its term."""

    term: int


class Ticks:
    """The ticks of one term."""

    def __init__(self, context: Context, term: int) -> None:
        self.count = 0
        """The number of ticks so far, including skipped ticks."""
        self.passed = 0
        """How far the last tick has advanced the count."""
        self._context = context
        self._message = ControlTick(term=term)
        self._timer: Timer | None = None
        self._set_ns = 0
        self._step = 1
        """How far the next tick advances the count."""
        self._woken = 0

    def count_tick(self) -> None:
        """Count a tick that has arrived, and the ticks that were left out before it."""
        self.count += self._step
        self.passed = self._step

    @property
    def is_full_second(self) -> bool:
        """Whether this is the tick for work that is done once per second."""
        return self.count % TICKS_PER_S == 0

    @property
    def calm_s(self) -> float:
        """The time since the last news."""
        return (self.count - self._woken) / TICKS_PER_S

    @property
    def is_calm(self) -> bool:
        """Whether there has been no news for some time."""
        return self.count - self._woken >= _CALM

    def next_multiple_ns(self, ticks: int) -> int:
        """Return a deadline for the next tick whose count is a multiple of `ticks`. Only valid during a tick."""
        return self._context.now_ns() + (ticks - self.count % ticks) * _TICK_NS

    def wait_until(self, deadline_ns: int | None, *, may_doze: bool = False) -> None:
        """Set the timer for the first tick that reaches the deadline, or for the next full second if that is sooner.
        With `may_doze`, every other full second is skipped after a long rest."""
        self._set_ns = self._context.now_ns()
        allowed = _DOZING_TICKS if deadline_ns is None else math.ceil((deadline_ns - self._set_ns) / _TICK_NS)
        self._step = _DOZING_TICKS - self.count % _DOZING_TICKS
        if not (may_doze and self.calm_s >= DOZES_AFTER_S and self._step <= allowed):
            self._step = max(1, min(TICKS_PER_S - self.count % TICKS_PER_S, allowed))
        after_ns = self._context.after_ns if self._step % TICKS_PER_S else self._context.after_about_ns
        self._timer = after_ns(self._step * _TICK_NS, self._message)

    def wake(self) -> None:
        """End a rest because there is news. The next tick arrives when it would have without a rest."""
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
