"""PoolKeeper: performs all operations on the data of one pool on this host, one at a time."""

from typing import Any

import msgspec
from msgspec.structs import replace

from ...copies.orders import ROUND_S, PoolOrder, PoolStatus, SnapshotId
from ...messages import Message
from ...messages.pools import OfferSnapshot, SnapshotChunk, SnapshotTaken
from ...runtimes.interface import EngineConflict, EngineRefused
from ...runtimes.pools import PoolContents, RuntimePools
from ...system import Actor, Timer
from ...units import NS_PER_S
from .receiving import SnapshotReceiver
from .roles import assume_role, convert_volumes, list_snapshots
from .sending import FAILURES, SnapshotSender

AGAIN_S, PAUSE_S = 1.0, 0.01
IN_USE_S = 30
"""How long to wait for containers that still use a volume to go away by themselves."""


class PoolNote(Message, frozen=True, kw_only=True, gc=False):
    """The Engine's instructions for a pool, which the keeper also stores for the next start. A pool without an order is
    only kept mounted."""

    order: PoolOrder | None = None
    fenced: tuple[int, ...] = ()
    """The tasks that the fence has stopped."""
    awaits_source: bool = False
    """See `PoolStatus`."""


class _Round(Message, frozen=True, kw_only=True, gc=False):
    """A timer: carry out the order again."""


class _Repeat(Message, frozen=True, kw_only=True, gc=False):
    """A timer: send lost messages again."""


class _Read(Message, frozen=True, kw_only=True, gc=False):
    """A timer: read from the programs of the transfers again."""


class PoolKeeper(Actor):
    """Carries out the orders for one pool, and reports each new `PoolStatus` to the actor `engine`."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, engine: str, pools: RuntimePools, stack: str) -> None:
        super().__init__()
        self._engine = engine
        self._pools = pools
        self._stack = stack
        self._note = PoolNote()
        self._stored: PoolNote | None = None
        self._ordered_ns = 0
        self._status = self._reported = PoolStatus(stack=stack)
        self._contents = PoolContents()
        self._current_ms: dict[SnapshotId, int] = {}
        """When the newest snapshot was last known to be current. It is copied from the last receiver, because a host
        that is about to become the source has no receiver."""
        self._sender: SnapshotSender | None = None
        self._receiver: SnapshotReceiver | None = None
        self._timers: dict[type, Timer] = {}

    def on_receive(self, message: Any) -> None:
        """Handle a message, continue the transfers, and report."""
        self._timers.pop(type(message), None)
        match message:
            case PoolNote():
                self._take_note(message)
            case _Round():
                self._do_round()
            case _Repeat() if self._sender:
                self._sender.repeat_messages()
            case SnapshotTaken() if self._sender:
                self._sender.take_answer(message)
            case OfferSnapshot() if self._receiver and message.snapshot.epoch == self._status.epoch:
                self._receiver.take_offer(message)
            case SnapshotChunk() if self._receiver:
                self._receiver.take_chunk(message.chunk)
        if _Read not in self._timers and self._read_programs():
            self._schedule(_Read(), PAUSE_S)
        if self._sender and self._sender.is_busy and _Repeat not in self._timers:
            self._schedule(_Repeat(), AGAIN_S)
        self._report_status()

    def _read_programs(self) -> bool:
        """Read from the programs of the transfers, and return whether one of them has more to deliver."""
        if self._sender is not None:
            return self._sender.send_more()
        return self._receiver is not None and self._receiver.finish_transfer()

    def on_stop(self) -> None:
        self._end_transfers()

    def _schedule(self, message: Message, delay_s: float) -> None:
        if (timer := self._timers.get(type(message))) is not None:
            timer.cancel()
        self._timers[type(message)] = self.context.after(delay_s, message)

    def _take_note(self, note: PoolNote) -> None:
        before = self._note.order
        order = note.order
        if before is None or order is None or (before.epoch, before.role) != (order.epoch, order.role):
            self._end_transfers()
        if order != before:
            self._ordered_ns = self.context.now_ns()
            self._status = replace(self._status, is_done=False, failure="")
            if self._sender is not None:
                self._sender.failures = 0
        self._note = note
        self._schedule(_Round(), 0.0)

    def _end_transfers(self) -> None:
        """End all transfers. The sender is kept, because it knows what the next source has."""
        if (part := self._receiver or self._sender) is not None:
            part.close()
        self._receiver = None

    def _do_round(self) -> None:
        order = self._note.order
        if order is None and self._stack not in self._pools.read_notes():
            self.context.stop()
            return
        self._schedule(_Round(), ROUND_S)
        try:
            if self._note != self._stored:
                self._pools.write_note(self._stack, msgspec.json.encode(self._note))
                self._stored = self._note
                self._status = replace(self._status, awaits_source=self._note.awaits_source)
            if order is None:
                self._keep_mounted()
            else:
                self._status = replace(self._status, revision=order.revision)
                self._follow_order(order)
            self._status = replace(self._status, problem="")
        except FAILURES as error:
            if self._sender is not None:
                self._sender.note_failure()
            is_passing = not isinstance(error, EngineRefused) and self._is_order_new()
            self._status = replace(self._status, problem="" if is_passing else str(error))
            if is_passing:
                self._schedule(_Round(), AGAIN_S)

    def _is_order_new(self) -> bool:
        return self.context.now_ns() - self._ordered_ns < IN_USE_S * NS_PER_S

    def _keep_mounted(self) -> None:
        contents = self._pools.open(self._stack)
        if contents.epoch is None and not contents.snapshots:
            self._pools.release(self._stack)

    def _follow_order(self, order: PoolOrder) -> None:
        if self._receiver is not None:
            self._receiver.end_if_silent()
        else:
            self._assume_role(order)
        try:
            if self._sender is not None:
                self._sender.begin_round(order, self._contents)
        finally:  # A pool that is too full for snapshots can still release its volumes.
            if not self._status.is_done:
                self._finish_order(order)

    def _assume_role(self, order: PoolOrder) -> None:
        if order.role == "retired" and self._is_order_new() and self._pools.open(self._stack).volumes:
            # The log forgets a volume just before the engine deletes it. Any that is still there later is kept.
            raise EngineConflict("its last volume is being removed")
        copied = self._sender.confirmed.get(order.source) if self._sender else None
        self._contents = assume_role(self._pools, order, copied)
        parts = self.context, self._pools, self._stack, self._contents
        if order.role != "source":
            self._sender = None
            self._receiver = SnapshotReceiver(*parts) if order.role == "target" else None
        elif self._sender is None or self._status.epoch != order.epoch:
            self._sender = SnapshotSender(*parts)
        self._status = replace(self._status, epoch=order.epoch)
        self._report_status()

    def _finish_order(self, order: PoolOrder) -> None:
        if order.role == "retired":
            self._pools.release(self._stack)
        elif order.role == "source" and (order.entering or order.leaving):
            try:
                convert_volumes(self._pools, order)
            except (EngineConflict, EngineRefused) as error:
                if not order.may_convert or (isinstance(error, EngineConflict) and self._is_order_new()):
                    raise
                self._status = replace(self._status, failure=str(error))
            self._contents = self._pools.open(self._stack)
        self._status = replace(self._status, is_done=True)

    def _report_status(self) -> None:
        part = self._receiver or self._sender
        contents = self._contents = self._receiver.contents if self._receiver else self._contents
        if self._receiver and self._receiver.current_ms:
            self._current_ms = self._receiver.current_ms
        newest = max(list_snapshots(contents), default=None)
        received_mib, expected_mib = self._receiver.measure_progress() if self._receiver else (0, None)
        status = replace(
            self._status,
            received_mib=received_mib,
            expected_mib=expected_mib,
            volumes=contents.volumes,
            newest=newest and replace(newest, time_ms=self._current_ms.get(newest, newest.time_ms)),
            used_mib=contents.used_mib,
            shortage=contents.shortage,
            problem=self._status.problem or (part.problem if part else ""),
        )
        if self._sender is not None:
            status = replace(status, lacks_room=self._sender.lacks_room, failures=self._sender.failures)
        if status != self._reported:
            if status.problem not in ("", self._reported.problem):
                self.context.log.warning("pool has a problem stack=%s reason=%s", self._stack, status.problem)
            self._reported = status
            self.context.send(self._engine, status)
