"""CallWriter: stores and removes the waiting service calls of a front door, which therefore never waits for a disk."""

from typing import Any

from ...member.disk import FROZEN_S
from ...member.reliable_send import send_reliably
from ...messages import Message
from ...storage.base import StorageBroken
from ...storage.waiting_commands import SimulatedCommands, StoredCommand, WaitingCommands
from ...system import Actor


class WriteCalls(Message, frozen=True, kw_only=True, gc=False):
    """Remove and store the calls with these numbers. `incarnation` identifies the front door."""

    incarnation: int
    removed: tuple[int, ...]
    stored: tuple[tuple[int, StoredCommand], ...]


class CallsWritten(Message, frozen=True, kw_only=True, gc=False):
    """The answer to `WriteCalls`. All calls are durable, except for those in `failures`, which have a reason."""

    incarnation: int
    failures: tuple[tuple[int, str], ...]


class _Synced(Message, frozen=True, kw_only=True, gc=False):
    """A timer: a simulated disk has had the time for this write."""

    write: WriteCalls


class CallWriter(Actor):
    """Writes for the front door `owner`, which sends one request at a time."""

    dedicated_thread = True

    def __init__(self, owner: str, waiting: WaitingCommands) -> None:
        super().__init__()
        self._owner = owner
        self._waiting = waiting

    def on_receive(self, message: Any) -> None:
        """Carry out a write. On a simulated disk, it only takes effect after a delay, so that a crash can lose it."""
        waiting = self._waiting
        if not isinstance(waiting, SimulatedCommands):
            self._write(message)
        elif isinstance(message, WriteCalls):
            self.context.after(waiting.faults.sync_ms / 1_000, _Synced(write=message))
        elif waiting.disk.fault == "frozen":
            self.context.after(FROZEN_S, message)
        else:
            self._write(message.write)

    def _write(self, write: WriteCalls) -> None:
        for number in write.removed:
            self._waiting.remove(number)
        failures = []
        for number, command in write.stored:
            try:
                self._waiting.store(number, command)
            except StorageBroken as error:
                failures.append((number, str(error)))
        send_reliably(self.context, self._owner, CallsWritten(incarnation=write.incarnation, failures=tuple(failures)))
