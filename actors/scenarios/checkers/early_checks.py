"""Warns of checks that have only passed because the fault before them had no time to take effect.

The verbs report here, so the warnings are the same for a file, a `Simulation`, the pytest fixture and a virtual `Yard`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from ..quantities import ns_of, text_of

_ON_ONE_MACHINE_NS, _BETWEEN_HOSTS_NS = ns_of("1s"), ns_of("10s")
"""How long a cluster may need to notice a fault, and to begin to replace replicas."""
_SERIES_NS = ns_of("500ms")
"""Faults that follow each other within this time, without a check between them, count as one."""


class _Fault(NamedTuple):
    name: str
    t_ns: int


class EarlyChecks:
    """Follows the faults and checks of one run."""

    def __init__(
        self, now_ns: Callable[[], int], warn: Callable[[str], object], *, has_hosts: bool, election_ns: int
    ) -> None:
        self._now_ns = now_ns
        self._warn = warn
        self._notice_ns = max(_BETWEEN_HOSTS_NS if has_hosts else _ON_ONE_MACHINE_NS, election_ns)
        self.is_enabled = True
        self.step = ""
        """The current step of a scenario file. If set, warnings use it as the name of faults and checks."""
        self._last_fault: _Fault | None = None
        self._is_noticed = False
        """Whether a check has waited for something since the last fault."""
        self._is_checked = False
        """Whether there was any check since the last fault."""
        self._lasting: dict[int, str] = {}
        """The names of the `never` and `always` conditions that are being watched."""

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
            self._last_fault = _Fault(self.step or name, self._now_ns())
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
        self._lasting[number] = self.step or name

    def end_lasting(self, number: int) -> None:
        """Warn of a `never` or `always` that ends too soon after a fault. Further calls have no effect."""
        name = self._lasting.pop(number, None)
        if name is not None and (when := self._describe_recent_fault()):
            advice = f"let it last at least {self._notice_ns / 1e9:g}s after the fault, with `for` or a `wait`"
            self._warn(f"{name} ended {when}; {advice}")

    def end_all_lasting(self) -> None:
        """Judge the remaining conditions when the faults of the run end."""
        for number in tuple(self._lasting):
            self.end_lasting(number)

    def _describe_recent_fault(self) -> str | None:
        """Say how long ago the last fault began, unless the cluster has had time to notice it."""
        fault = self._last_fault
        if fault is None or (passed_ns := self._now_ns() - fault.t_ns) >= self._notice_ns:
            return None
        return f"{text_of(passed_ns)} after {fault.name}, which may have had no effect yet"
