"""Brings service calls into the log, once and in order, even if this server restarts in between.

A call that cannot wait for its commit is stored on this host's disk, together with its session and sequence number. The
next front door repeats it under that identity, so the log recognizes a call that it has applied already, however many
others have followed. Calls therefore have sessions of their own, and only one of these sessions sends at a time.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass

from msgspec.structs import replace

from ...errors import QueueFull, Unavailable
from ...messages import Author, LeaderClaim, LeaderView, Message, Outcome, Submit, node_actor
from ...state.values import commands
from ...storage.waiting_commands import StoredCommand, WaitingCommands
from ...system import Restart, Terminated
from ..base.command_sender import QUEUE_BYTES, RETRY_S
from ..base.door import Applied
from ..base.part import Part, PartContext, handles
from .call_writer import CallsWritten, CallWriter, WriteCalls


class _Repeat(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the front door to itself when it is time to resend the calls that have no result yet."""


@dataclass(eq=False, slots=True)
class WaitingCall:
    """A call that is not known to be in the log."""

    number: int
    content: StoredCommand
    done: Applied
    is_sent: bool = False
    """Whether a leader may have it, so that it can no longer be refused."""
    is_stored: bool = False
    """Whether it survives a crash. Its client may have been told so, so it must not be given up."""
    may_have_file: bool = False
    on_stored: Callable[[], object] = lambda: None


class CallSender(Part):
    """Holds at most `queue_limit` calls, with a total of QUEUE_BYTES."""

    def __init__(self, shared: PartContext, waiting: WaitingCommands, queue_limit: int) -> None:
        super().__init__(shared)
        self._waiting = waiting
        self._queue_limit = queue_limit
        self.calls: dict[int, WaitingCall] = {}
        """By number, oldest first."""
        self._bytes = 0
        self._last_number = 0
        self.session = ""
        """The session of the next call."""
        self._sessions = 0
        self._sequence = 0
        self._is_repeating = False
        self._unstored: dict[int, None] = {}
        self._unremoved: list[int] = []
        self._write: WriteCalls | None = None
        """The write in progress."""
        self._has_writer = False

    def recover(self, follow: Callable[[bytes], Applied]) -> None:
        """Take over the calls of earlier front doors. `follow` gets each command, and returns its `done`."""
        self._open_session()
        for reason in self._waiting.unreadable.values():
            self._door.context.log.error("waiting service call cannot be read reason=%s", reason)
        for number, content in sorted(self._waiting.commands.items()):
            self._add(WaitingCall(number, content, follow(content.command), is_stored=True, may_have_file=True))
        self._last_number = max([0, *self.calls, *self._waiting.unreadable])

    def send(self, command: commands.SubmitCall, done: Applied, by: Author) -> WaitingCall:
        """Send a call until it is applied; `done` gets its result and its index in the log. Raises QueueFull."""
        encoded, rules = self._sender.encode(command, by)
        if len(self.calls) >= self._queue_limit or (self._bytes and self._bytes + len(encoded) > QUEUE_BYTES):
            raise QueueFull(
                f"{len(self.calls)} calls of {self._bytes} bytes wait for a leader of cluster {self._door.id}, "
                "which is the maximum"
            )
        self._last_number += 1
        self._sequence += 1
        content = StoredCommand(session=self.session, sequence=self._sequence, command=encoded, rules=rules)
        call = WaitingCall(self._last_number, content, done)
        self._add(call)
        self._send_calls()
        return call

    def needs_storing(self, call: WaitingCall) -> bool:
        """Check whether a call has neither a result, nor a place on the disk."""
        return call.number in self.calls and not call.is_stored

    def store(self, call: WaitingCall, on_stored: Callable[[], object]) -> None:
        """Write a call to the disk. If that fails, and no leader can have the call, it is given up, and its `done` gets
        the error."""
        call.on_stored = on_stored
        self._unstored[call.number] = None
        self._write_next()

    def _add(self, call: WaitingCall) -> None:
        self.calls[call.number] = call
        self._bytes += len(call.content.command)
        self._repeat_later()

    def _take_out(self, call: WaitingCall) -> None:
        del self.calls[call.number]
        self._bytes -= len(call.content.command)
        self._unstored.pop(call.number, None)
        if call.may_have_file:
            self._unremoved.append(call.number)

    def _open_session(self) -> None:
        self._sessions += 1
        self.session = f"{self._sender.session}/calls-{self._sessions}"
        self._sequence = 0

    # -- the leader

    def claimed(self, claim: LeaderClaim) -> None:
        self._send_calls(repeats=True)

    def viewed(self, view: LeaderView) -> None:
        self._send_calls()

    @handles(_Repeat)
    def repeat(self, _: _Repeat) -> None:
        self._is_repeating = False
        self._send_calls(repeats=True)
        self._repeat_later()

    def _repeat_later(self) -> None:
        if self.calls and not self._is_repeating:
            self._is_repeating = True
            self._door.context.after(RETRY_S, _Repeat())

    def _send_calls(self, *, repeats: bool = False) -> None:
        leader = self._claims.leader
        if leader is None or not self.calls:
            return
        context = self._door.context
        acknowledged = next(iter(self.calls.values())).content.sequence - 1
        for call in self._list_due():
            if repeats or not call.is_sent:
                call.is_sent = True
                message = Submit(
                    session=call.content.session,
                    sequence=call.content.sequence,
                    acknowledged=acknowledged,
                    command=call.content.command,
                    reply_to=context.name,
                )
                context.send(node_actor(self._door.id, leader), message)

    def _list_due(self) -> Iterator[WaitingCall]:
        """List the oldest calls, as far as none of them could overtake another."""
        session = next(iter(self.calls.values())).content.session
        is_crowded = self._door.view is not None and self._door.view.is_queue_crowded
        for call in self.calls.values():
            if call.content.session != session or not self._sender.allows(call.content.rules):
                return
            yield call
            if call.is_stored and is_crowded:
                return  # The log may have no room for this call, but again for the next one.

    def outcome(self, outcome: Outcome) -> None:
        """Handle the leader's answer, if it concerns a call."""
        in_session = (call for call in self.calls.values() if call.content.session == outcome.session)
        call = next((call for call in in_session if call.content.sequence == outcome.sequence), None)
        if call is None or (outcome.refused is not None and not outcome.index):
            return  # What has not reached the log is repeated.
        if outcome.refused == "result forgotten":
            # An earlier front door has had the result, but its removal of the call has not reached the disk.
            self._finish(call, None, outcome.index)
        elif outcome.refused is not None:
            # The log does not know the session. Only the IDs of the calls now tell whether they are repetitions.
            self._renumber([other for other in self.calls.values() if other.content.session == outcome.session])
        elif call.is_stored and outcome.result["code"] == "queue-full":
            self._renumber([call])  # Its session would only repeat this refusal.
        else:
            self._finish(call, outcome.result, outcome.index)
        self._write_next()

    def _finish(self, call: WaitingCall, result: object, index: int) -> None:
        self._take_out(call)
        call.done(result, index)
        self._send_calls()

    def _renumber(self, calls: list[WaitingCall]) -> None:
        """Move calls that were not applied to a new session, in which the next repetition sends them."""
        self._open_session()
        for call in calls:
            self._sequence += 1
            call.content = replace(call.content, session=self.session, sequence=self._sequence)
            if call.may_have_file:
                self._unstored[call.number] = None

    # -- the disk

    def _write_next(self) -> None:
        """Pass all that is due to the writer. It gets one request at a time, so nothing piles up if the disk hangs."""
        if self._write is not None or not (self._unstored or self._unremoved):
            return
        context = self._door.context
        for number in self._unstored:
            self.calls[number].may_have_file = True
        stored = tuple([(number, self.calls[number].content) for number in self._unstored])
        self._write = WriteCalls(incarnation=context.incarnation, removed=tuple(self._unremoved), stored=stored)
        self._unstored = {}
        self._unremoved = []
        if not self._has_writer:  # Most clusters never need its thread.
            context.spawn(CallWriter, self._writer, context.name, self._waiting, restart=Restart.never())
            context.watch(self._writer)
            self._has_writer = True
        context.send(self._writer, self._write)

    @property
    def _writer(self) -> str:
        return f"{self._door.context.name}/calls"

    @handles(CallsWritten)
    def written(self, message: CallsWritten) -> None:
        """Tell the clients whether their calls are on the disk."""
        write = self._write
        if write is None or message.incarnation != write.incarnation:
            return
        self._write = None
        failures = dict(message.failures)
        for call in [self.calls[number] for number, _ in write.stored if number in self.calls]:
            if call.number not in failures:
                call.is_stored = True
                call.on_stored()
            elif not (call.is_sent or call.is_stored):
                self._refuse(call, failures[call.number])
        self._write_next()

    def _refuse(self, call: WaitingCall, reason: str) -> None:
        self._take_out(call)
        self._open_session()  # The leader would wait for the sequence number of this call.
        call.done(Unavailable(f"the service call was refused, because no leader can store it, and {reason}"), 0)

    def terminated(self, message: Terminated) -> None:
        """Treat a crash of the writer as the failure of its write."""
        if message.name != self._writer or message.reason == "stopped":
            return
        self._has_writer = False
        if self._write is not None:
            self._unremoved += self._write.removed
            failures = tuple([(number, "the write to the disk has crashed") for number, _ in self._write.stored])
            self.written(CallsWritten(incarnation=self._write.incarnation, failures=failures))
