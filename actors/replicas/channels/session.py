"""ChannelSession: answers the client of one channel."""

from typing import Any, Protocol

from ...messages import LONGEST_WAIT_S, ChannelTarget, Message, NodeAnswer, TakeTurn, cluster_actor
from ...requests import RemoveService
from ...runtimes.channel_buffers import REFUSED, ChannelBuffers, WrongPosition
from ...runtimes.interface import EngineAway, EngineRefused, ObservedReplica, OpenEnd
from ...system import Actor
from ...units import ns_from_s

SILENCE_S = 60.0
"""A channel ends when its client has been silent for this long."""
_MOST_WAITING = 4
"""If more turns than this are waiting, the oldest is answered at once: its client has probably lost the connection and
repeated the request."""


class Replicas(Protocol):
    """The replicas that channels connect to. Implemented by runtimes, and by `SimulatedReplicas`."""

    def open_channel(self, seen: ObservedReplica, target: ChannelTarget, buffers: ChannelBuffers) -> OpenEnd: ...


class StopCommand(Message, frozen=True, kw_only=True, gc=False):
    """To a ChannelSession: ask the command to end. Without a `signal`, it gets the image's stop signal, or SIGTERM."""

    signal: str


class _News(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the replica's end of the channel when it has written or read something."""


class _Due(Message, frozen=True, kw_only=True, gc=False):
    """A timer: a turn has waited long enough."""


class _Count(Message, frozen=True, kw_only=True, gc=False):
    """A timer: determine whether the client has been silent for too long."""


class ChannelSession(Actor):
    """A channel to the replica `seen` of a task. `cluster` is the name of its cluster in the keys of replicas.
    `is_last`: its service exists only for this channel, and is removed with it."""

    def __init__(
        self, replicas: Replicas, seen: ObservedReplica, cluster: str, target: ChannelTarget, is_last: bool
    ) -> None:
        super().__init__()
        self._replicas = replicas
        self._seen = seen
        self._cluster = cluster
        self._target = target
        self._is_last = is_last
        self._end: OpenEnd | None = None
        self._waiting: list[tuple[TakeTurn, int]] = []
        """The waiting turns, each with the deadline at which it is answered even if there is nothing new."""

    def on_start(self) -> None:
        name = self.context.name
        system = self.context.system
        # The replica's end has a thread of its own, so it has to send through the system, not through the context.
        self._buffers = ChannelBuffers(lambda: system.send(name, _News()))
        self._heard_ns = self.context.now_ns()
        try:
            self._end = self._replicas.open_channel(self._seen, self._target, self._buffers)
        except (EngineAway, EngineRefused) as error:
            self._buffers.end(REFUSED, str(error))
        self.context.after(SILENCE_S, _Count())

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case TakeTurn():
                self._take(message)
            case StopCommand() if self._end is not None:
                self._end.signal(message.signal)
            case _News():
                self._buffers.noted()
                self._answer()
            case _Due():
                self._answer()
            case _Count():
                left_ns = self._heard_ns + ns_from_s(SILENCE_S) - self.context.now_ns()
                if left_ns > 0:
                    self.context.after_ns(left_ns, _Count())
                else:
                    self.context.stop()

    def on_stop(self) -> None:
        if self._end is not None:
            self._end.close()
        if self._is_last:
            # Its client does this, too, unless it is gone.
            door = cluster_actor(self._cluster.partition(":")[0])
            self.context.send(door, RemoveService(service=self._seen.service))

    def on_failure(self, *_: object) -> None:
        """End the command even after a bug."""
        self.on_stop()

    def _take(self, message: TakeTurn) -> None:
        if (message.cluster, message.task) != (self._cluster, self._seen.key.task):
            self._send(message, None)
            return
        now_ns = self.context.now_ns()
        turn = message.turn
        self._heard_ns = now_ns
        if self._end is not None:
            if turn.rows and turn.columns:
                self._end.resize(turn.rows, turn.columns)
            if turn.signal:
                self._end.signal(turn.signal)
        wait_s = min(max(turn.wait_s, 0.0), LONGEST_WAIT_S)
        self._waiting.append((message, now_ns + ns_from_s(wait_s)))
        if len(self._waiting) > _MOST_WAITING:
            self._waiting[0] = self._waiting[0][0], now_ns
        self._answer()
        if self._waiting and self._waiting[-1][0] is message:
            self.context.after(wait_s, _Due())
        if turn.closes:
            self.context.stop()

    def _answer(self) -> None:
        """Answer the turns that have what they wait for, or have waited long enough."""
        now_ns = self.context.now_ns()
        waiting = []
        for message, due_ns in self._waiting:
            try:
                value = self._result(message, is_due=now_ns >= due_ns)
            except WrongPosition as error:
                self._send(message, None, str(error))
                continue
            if value is None:
                waiting.append((message, due_ns))
            else:
                self._send(message, value)
        self._waiting = waiting

    def _result(self, message: TakeTurn, *, is_due: bool) -> dict[str, Any] | None:
        buffers = self._buffers
        turn = message.turn
        is_taken = buffers.put(turn.offset, turn.input, ends=turn.ends_input)
        # Read first: nothing is added once there is an exit code.
        exit_code = buffers.exit_code
        parts = [] if turn.after is None else buffers.read(turn.after)
        if not (is_due or turn.closes or parts or exit_code is not None or (is_taken and turn.after is None)):
            return None
        after = None if turn.after is None else turn.after + sum(len(data) for data, _ in parts)
        is_over = exit_code is not None and after in (None, buffers.end_position)
        return {
            "output": [{"data": data, "is_error": is_error} for data, is_error in parts],
            "after": after,
            "taken": buffers.taken,
            "exit_code": exit_code if is_over else None,
            "problem": buffers.problem if is_over else "",
        }

    def _send(self, message: TakeTurn, value: Any, error: str | None = None) -> None:
        answer = NodeAnswer(ref=message.ref, node=message.name, value=value, error=error)
        self.context.send(message.reply_to, answer)
