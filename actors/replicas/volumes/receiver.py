"""VolumeReceiver: writes what a VolumeSender sends into a volume."""

from typing import Any

from ...messages import ChunksTaken, CopyEnded, Message, ReceiveVolume, VolumeChunk
from ...runtimes.interface import CopyProgram, EngineAway, EngineConflict, EngineRefused, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Actor
from ...units import NS_PER_S
from .sender import PAUSE_S, READ_S, SILENCE_S

_LOOK_S = 10.0


def copy_mark(cluster: str, job: int) -> str:
    """Return the mark that identifies what a move has written."""
    return f"{cluster}/{job}"


class _Wait(Message, frozen=True, kw_only=True, gc=False):
    """A timer: ask the program whether it has written everything."""


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """A timer: stop if the sender is silent."""


class VolumeReceiver(Actor):
    """Receives one volume. It ends with the sender, or when the sender has been silent for long. What it has written
    stays until the leader has it removed."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, runtime: Runtime | SimulatedEngine) -> None:
        super().__init__()
        self._runtime = runtime
        self._program: CopyProgram | None = None
        self._sender = ""
        self._session = 0
        self._heard_ns = 0
        self._taken = 0
        self._rounds = 0
        self._arrived = 0
        """The number of rounds whose data has arrived. The program has written `_rounds` of them."""

    def on_start(self) -> None:
        self._heard_ns = self.context.now_ns()
        self.context.after(_LOOK_S, _Look())

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        try:
            match message:
                case ReceiveVolume():
                    self._open(message)
                case VolumeChunk() if message.session == self._session and self._program is not None:
                    self._take(message, self._program)
                case CopyEnded() if message.session == self._session:
                    self.context.stop()
                case _Wait():
                    self._wait()
                case _Look():
                    if self.context.now_ns() - self._heard_ns > 2 * SILENCE_S * NS_PER_S:
                        self.context.stop()
                    self.context.after(_LOOK_S, _Look())
        except (EngineAway, EngineConflict, EngineRefused) as error:
            self._fail(str(error))

    def _fail(self, problem: str) -> None:
        self._answer(problem)
        self.context.stop()

    def on_stop(self) -> None:
        if self._program is not None:
            self._program.close()

    def _open(self, request: ReceiveVolume) -> None:
        self._heard_ns = self.context.now_ns()
        if request.session != self._session:
            self._sender = request.reply_to
            self._session = request.session
            self._taken = self._rounds = self._arrived = 0
            if self._program is not None:
                self._program.close()
                self._program = None
            if request.taken:
                self._answer(is_interrupted=True)
                self.context.stop()
                return
            self._program = self._start_program(request)
        self._answer()

    def _start_program(self, request: ReceiveVolume) -> CopyProgram:
        return self._runtime.volumes.receive(request.name, request.settings, copy_mark(request.cluster, request.job))

    def _take(self, chunk: VolumeChunk, program: CopyProgram) -> None:
        """Write a chunk. If an earlier chunk was lost, this one is ignored, and both are sent again."""
        self._heard_ns = self.context.now_ns()
        if chunk.number == self._taken:
            if chunk.data:
                program.write(chunk.data)
            else:
                self._arrived += 1
                self.context.after(0.0, _Wait())
            self._taken += 1
        self._answer()

    def _wait(self) -> None:
        if self._program is None or self._rounds == self._arrived:
            return
        if self._program.frame(READ_S) is None:
            self.context.after(PAUSE_S, _Wait())
        else:
            self._rounds += 1
        self._answer()

    def _answer(self, problem: str = "", *, is_interrupted: bool = False) -> None:
        answer = ChunksTaken(
            session=self._session,
            taken=self._taken,
            rounds=self._rounds,
            problem=problem,
            is_interrupted=is_interrupted,
        )
        self.context.send(self._sender, answer)
