"""Warns of checks that have only passed because the fault before them had no time to take effect, or because
they had no time to watch.

The verbs report here, so the warnings are the same for a file, a `Simulation`, the pytest fixture and a virtual `Yard`.
"""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from ..quantities import ns_of, text_of

_ON_ONE_MACHINE_NS, _BETWEEN_HOSTS_NS = ns_of("1s"), ns_of("10s")
"""How long a cluster may need to notice a fault, and to begin to replace replicas."""
_SERIES_NS = ns_of("500ms")
"""Faults that follow each other within this time, without a check between them, count as one."""
_LIVE_INSTANT_NS = ns_of("50ms")
"""On the live clock, this much time can pass between steps that do not wait."""


class _Step(NamedTuple):
    """A fault or a check, and when it began."""

    name: str
    t_ns: int


class EarlyChecks:
    """Follows the faults and checks of one run."""

    def __init__(
        self,
        now_ns: Callable[[], int],
        warn: Callable[[str], object],
        *,
        has_hosts: bool,
        is_live: bool,
        election_ns: int,
    ) -> None:
        self._now_ns = now_ns
        self._warn = warn
        self._notice_ns = max(_BETWEEN_HOSTS_NS if has_hosts else _ON_ONE_MACHINE_NS, election_ns)
        self._instant_ns = _LIVE_INSTANT_NS if is_live else 0
        self.is_enabled = True
        self.step = ""
        """The current step of a scenario file. If set, warnings use it as the name of faults and checks."""
        self._last_fault: _Step | None = None
        self._is_noticed = False
        """Whether a check has waited for something since the last fault."""
        self._is_checked = False
        """Whether there was any check since the last fault."""
        self._lasting: dict[int, _Step] = {}
        """The `never` and `always` conditions that are being watched."""

    @contextmanager
    def ignoring_faults(self) -> Iterator[None]:
        """Leave out the faults in this block, because no check was written for them."""
        was_enabled, self.is_enabled = self.is_enabled, False
        try:
            yield
        finally:
            self.is_enabled = was_enabled

    def begins_series(self) -> bool:
        """Check whether the next fault is the first of a series. Checks are compared with the state before that first
        fault."""
        if not self.is_enabled:
            return False
        fault = self._last_fault
        return fault is None or self._is_checked or self._now_ns() - fault.t_ns >= _SERIES_NS

    def note_fault(self, name: str) -> None:
        if self.is_enabled:
            self._last_fault = _Step(self.step or name, self._now_ns())
            self._is_noticed = self._is_checked = False

    def note_check(self, name: str, held_before: Callable[[], bool], *, has_waited: bool) -> None:
        """Warn of an `expect` or `eventually` that has just passed, if it did so before the fault as well."""
        self._is_checked = True
        self._is_noticed |= has_waited
        when = self._describe_recent_fault()
        if when and not self._is_noticed and held_before():
            advice = f"first wait for its effect, or for {self._notice_ns / 1e9:g}s"
            self._warn(f"{self.step or name} held before the fault, and passed {when}; {advice}")

    @property
    def has_lasting_checks(self) -> bool:
        return bool(self._lasting)

    def begin_lasting(self, number: int, name: str) -> None:
        self._lasting[number] = _Step(self.step or name, self._now_ns())

    def end_lasting(self, number: int, watched_until_ns: int | None = None) -> None:
        """Warn of a `never` or `always` that ends too soon after a fault, or after its own beginning. Further calls
        have no effect."""
        check = self._lasting.pop(number, None)
        if check is None:
            return
        until_ns = self._now_ns() if watched_until_ns is None else watched_until_ns
        if when := self._describe_recent_fault():
            advice = f"let it last at least {self._notice_ns / 1e9:g}s after the fault, with `for` or a `wait`"
            self._warn(f"{check.name} ended {when}; {advice}")
        elif self.is_enabled and until_ns - check.t_ns <= self._instant_ns:
            advice = "put it before the steps that it should watch, or use `expect` for one moment"
            self._warn(f"{check.name} has watched for no time; {advice}")

    def end_all_lasting(self, watched_until_ns: int | None = None) -> None:
        """Judge the remaining conditions at the end of the run."""
        for number in tuple(self._lasting):
            self.end_lasting(number, watched_until_ns)

    def end_faults(self) -> None:
        """Judge the remaining conditions now if the last fault is recent, because it is about to be ended."""
        if self._describe_recent_fault():
            self.end_all_lasting()

    def _describe_recent_fault(self) -> str | None:
        """Say how long ago the last fault began, unless the cluster has had time to notice it."""
        fault = self._last_fault
        if fault is None or (passed_ns := self._now_ns() - fault.t_ns) >= self._notice_ns:
            return None
        return f"{text_of(passed_ns)} after {fault.name}, which may have had no effect yet"
