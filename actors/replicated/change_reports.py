"""ChangeReports: tells the program about each change that the members in this process apply, once and in order, without
delaying the members."""

from collections.abc import Callable
from typing import Any

import msgspec

from ..errors import MachineRaised
from ..member.state_machine import opened
from ..system.outbox import Outbox

WAITING_LIMIT = 10_000
WAITING_BYTES = 64 << 20
"""The maximum number of changes, and of bytes of commands, that wait for the callback. Beyond either limit, a snapshot
replaces the waiting changes."""

_decode = msgspec.msgpack.Decoder().decode


class Change(msgspec.Struct, frozen=True, kw_only=True):
    """What `on_change` receives: a command that was applied, or a snapshot.

    To maintain a copy of the state, apply each `command` to it, and restore it from each `snapshot`.
    """

    index: int
    """Increases with each change, and is the same in every process. If an older copy of the data was put back, new
    changes still have higher numbers than all before."""
    command: Any = None
    result: Any = None
    """The result of `apply`."""
    error: MachineRaised | None = None
    """The exception that `apply` raised instead."""
    snapshot: bytes | None = None
    """The complete state, which includes all changes up to `index`. In this case, there is no `command`."""


class _Report(msgspec.Struct, frozen=True):
    index: int
    command: bytes = b""
    answer: bytes = b""
    snapshot: bytes | None = None


class ChangeReports:
    """All members in this process report here. A change is reported when the first of them has applied it."""

    def __init__(self, name: str, on_change: Callable[[Change], object], *, has_thread: bool) -> None:
        self._on_change = on_change
        self._last = 0
        self._bytes = 0
        self._outbox: Outbox[_Report] = Outbox(f"on_change {name}", self._tell, has_thread=has_thread)

    def applied(self, index: int, command: bytes, answer: bytes, snapshot: Callable[[], bytes]) -> None:
        """Report that a member has applied a command. `snapshot` returns its state after that."""
        with self._outbox.lock:
            if index <= self._last:
                return
            if len(self._outbox.waiting) >= WAITING_LIMIT or self._bytes >= WAITING_BYTES:
                self.restored(index, snapshot)
                return
            self._last = index
            self._bytes += len(command)
            self._outbox.put(_Report(index, command, answer))

    def restored(self, index: int, snapshot: Callable[[], bytes]) -> None:
        """Report that a member has received its state up to `index` as a snapshot, which includes the waiting
        changes."""
        with self._outbox.lock:
            if index > self._last:
                self._last = index
                self._outbox.waiting.clear()
                self._bytes = 0
                self._outbox.put(_Report(index, snapshot=snapshot()))

    def close(self, timeout_s: float) -> None:
        """Report the waiting changes, as far as there is time."""
        self._outbox.close(timeout_s)

    def _tell(self, report: _Report) -> None:
        with self._outbox.lock:
            self._bytes = max(0, self._bytes - len(report.command))
        if report.snapshot is not None:
            self._on_change(Change(index=report.index, snapshot=report.snapshot))
            return
        command = _decode(report.command)
        result = None
        error = None
        try:
            result = opened(report.answer)
        except MachineRaised as raised:
            error = raised
        self._on_change(Change(index=report.index, command=command, result=result, error=error))
