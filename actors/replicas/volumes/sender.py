"""VolumeSender: reads a volume, and sends what has changed to the engine of another node."""

from typing import Any

from ...messages import ChunksTaken, CopyEnded, Message, ReceiveVolume, VolumeSettings
from ...runtimes.interface import CopyProgram, EngineAway, EngineConflict, EngineRefused, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Actor, Timer
from ...units import NS_PER_S
from .confirmed_chunks import ConfirmedChunks

_LOOK_S = 1.0
READ_S, PAUSE_S = 0.5, 0.02
"""How long the sender waits for its program, and how long it then pauses to handle other messages."""
SILENCE_S = 60.0
"""How long a copy waits for the other host."""
_MIB = 1 << 20


class CopyTarget(Message, frozen=True, kw_only=True, gc=False):
    """The destination of a volume's copy. `engine` is the actor, on this host or another one, that manages the engine
    of `node`. `receiver` is the name that the receiving actor will have there."""

    cluster: str
    node: str
    engine: str
    receiver: str
    job: int
    volume: str


class SendRound(Message, frozen=True, kw_only=True, gc=False):
    """Tells a VolumeSender to begin this round, unless it has begun already. A new copy can begin with any round up to
    `first_round`; a later round means that it was interrupted."""

    round: int
    first_round: int = 1


class CopyStatus(Message, frozen=True, kw_only=True, gc=False):
    """To the Engine: how far the round of the VolumeSender `sender` is."""

    sender: str
    round: int
    has_ended: bool = False
    problem: str = ""
    is_interrupted: bool = False
    done_mib: int = 0
    total_mib: int | None = None


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """A timer: send lost messages again, and report."""


class _Interrupted(Exception):
    """Raftyard has restarted at one of the two ends, which has therefore lost its state."""


class _Read(Message, frozen=True, kw_only=True, gc=False):
    """A timer: read more from the program."""


class VolumeSender(Actor):
    """Copies the volume `name` of this runtime for the actor `engine`. It ends after a problem."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, engine: str, runtime: Runtime | SimulatedEngine, name: str, target: CopyTarget) -> None:
        super().__init__()
        self._engine = engine
        self._runtime = runtime
        self._name = name
        self._target = target
        self._settings = VolumeSettings()
        self._program: CopyProgram | None = None
        self._session = 0
        self._chunks = ConfirmedChunks(0)
        self._heard_ns = 0
        self._is_ready = False
        """Whether the receiver has responded."""
        self._round = 0
        self._rounds = 0
        """The number of rounds that this actor has begun."""
        self._rounds_read = 0
        """How many of them the program has read completely."""
        self._is_under_way = False
        self._has_failed = False
        """Whether the copy has failed. Queued messages are still delivered afterwards, and are ignored, because
        answering them would report a success."""
        self._reading: Timer | None = None
        self._done = 0
        self._total_mib: int | None = None

    def on_start(self) -> None:
        self._session = self.context.wall_ns()
        self._chunks = ConfirmedChunks(self._session)

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        if self._has_failed:
            return
        try:
            match message:
                case SendRound() if message.round != self._round:
                    self._begin(message)
                case SendRound() if not self._is_under_way:
                    self._report(has_ended=True)  # The Engine has forgotten it.
                case ChunksTaken() if message.session == self._session:
                    self._confirmed(message)
                case _Read():
                    self._reading = None
                case _Look():
                    self._look()
            self._send_more()
        except (EngineAway, EngineConflict, EngineRefused) as error:
            self._fail(problem=str(error))
        except _Interrupted:
            self._fail(is_interrupted=True)

    def _fail(self, *, problem: str = "", is_interrupted: bool = False) -> None:
        self._has_failed = True
        self._report(has_ended=True, problem=problem, is_interrupted=is_interrupted)
        self.context.stop()

    def on_stop(self) -> None:
        self.context.send(self._target.receiver, CopyEnded(session=self._session))
        if self._program is not None:
            self._program.close()

    def _begin(self, message: SendRound) -> None:
        is_first = self._program is None
        self._round = message.round
        if self._program is None:
            if message.round > message.first_round:
                raise _Interrupted
            self._settings, self._program = self._start_program()
            self._heard_ns = self.context.now_ns()
            self._look()
        self._rounds += 1
        self._done = 0
        self._is_under_way = True
        if not is_first:
            self._total_mib = None
        self._program.write(b"r")

    def _start_program(self) -> tuple[VolumeSettings, CopyProgram]:
        return self._runtime.volumes.send(self._name)

    def _look(self) -> None:
        now_ns = self.context.now_ns()
        if now_ns - self._heard_ns > SILENCE_S * NS_PER_S:
            raise EngineRefused(f"{self._target.node} does not respond")
        request = ReceiveVolume(
            reply_to=self.context.name,
            cluster=self._target.cluster,
            node=self._target.node,
            receiver=self._target.receiver.partition("@")[0],
            name=self._name,
            job=self._target.job,
            settings=self._settings,
            session=self._session,
            taken=self._chunks.taken,
            volume=self._target.volume,
        )
        self.context.send(self._target.engine, request)
        for chunk in self._chunks.again(now_ns):
            self.context.send(self._target.receiver, chunk)
        if self._is_under_way:
            self._report()
        self.context.after(_LOOK_S, _Look())

    def _confirmed(self, message: ChunksTaken) -> None:
        if message.problem:
            raise EngineRefused(f"{self._target.node}: {message.problem}")
        if message.is_interrupted:
            raise _Interrupted
        self._heard_ns = self.context.now_ns()
        self._is_ready = True
        self._done += self._chunks.confirm(message, self.context.now_ns())
        if self._is_under_way and message.rounds >= self._rounds:
            self._is_under_way = False
            self._report(has_ended=True)

    def _send_more(self) -> None:
        """Read and send until enough data is in flight. While the program has nothing, other messages are handled in
        between."""
        if self._program is None or self._reading is not None:
            return
        while self._is_ready and self._rounds_read < self._rounds and not self._chunks.is_full:
            frame = self._program.frame(READ_S)
            if frame is None:
                self._reading = self.context.after(PAUSE_S, _Read())
                return
            letter, content = frame
            if letter == b"t":
                self._total_mib = int(content) // _MIB
                continue
            self._rounds_read += letter == b"."
            self.context.send(self._target.receiver, self._chunks.next(content, self.context.now_ns()))

    def _report(self, *, has_ended: bool = False, problem: str = "", is_interrupted: bool = False) -> None:
        status = CopyStatus(
            sender=self.context.name,
            round=self._round,
            has_ended=has_ended,
            problem=problem,
            is_interrupted=is_interrupted,
            done_mib=self._done // _MIB,
            total_mib=self._total_mib,
        )
        self.context.send(self._engine, status)
