"""UploadReceiver: writes the parts of one upload to the engine."""

from typing import Any

from ...messages import Message, NodeAnswer
from ...messages.uploads import LOAD_WAIT_S, UploadPart
from ...runtimes.interface import CopyProgram, EngineAway, EngineRefused, ImageUpload, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ...system import Actor
from ...units import ns_from_s

SILENCE_S = 120.0
"""An upload ends when its client has been silent for this long."""


class UploadEnded(Message, frozen=True, kw_only=True, gc=False):
    """To the Engine: the upload of this receiver needs no more room. The receiver stays to repeat its answer."""

    receiver: str
    is_loaded: bool


class StopUpload(Message, frozen=True, kw_only=True, gc=False):
    """To the receiver: another upload takes its place."""


class _Look(Message, frozen=True, kw_only=True, gc=False):
    """A timer: stop if the client is silent."""


class UploadReceiver(Actor):
    """Adds an image for the actor `engine`. The layers that are not sent come from the image `base`."""

    dedicated_thread = True
    may_be_abandoned = True

    def __init__(self, engine: str, runtime: Runtime | SimulatedEngine, upload: ImageUpload, base: str) -> None:
        super().__init__()
        self._engine = engine
        self._runtime = runtime
        self._upload = upload
        self._base = base
        self._program: CopyProgram | None = None
        self._parts = 0
        self._state = "receiving"
        self._problem: str | None = None
        self._heard_ns = 0

    def on_start(self) -> None:
        self._heard_ns = self.context.now_ns()
        self.context.after(SILENCE_S, _Look())

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        match message:
            case UploadPart():
                self._answer(message)
            case StopUpload():
                self.context.stop()
            case _Look():
                left_ns = self._heard_ns + ns_from_s(SILENCE_S) - self.context.now_ns()
                if left_ns > 0:
                    self.context.after_ns(left_ns, _Look())
                else:
                    self.context.stop()

    def on_stop(self) -> None:
        if self._program is not None:
            self._program.close()

    def on_failure(self, *_: object) -> None:
        """Stop the engine from waiting for the image, even after a bug."""
        self.on_stop()

    def _answer(self, part: UploadPart) -> None:
        """Write a part, and answer. A part that is repeated, or arrives too early, is only answered."""
        if self._problem is None and self._state in ("receiving", "loading") and part.number == self._parts:
            try:
                self._take(part.data)
            except (EngineAway, EngineRefused) as error:
                if self._program is None and isinstance(error, EngineRefused) and error.is_gone:
                    self._state = "needs-all-layers"
                else:
                    self._problem = str(error)
                self._end()
        self._heard_ns = self.context.now_ns()
        value = {"parts": self._parts, "state": self._state}
        self.context.send(part.reply_to, NodeAnswer(ref=part.ref, node=part.name, value=value, error=self._problem))

    def _take(self, data: bytes) -> None:
        if self._program is None:
            self._program = self._runtime.images.receive_upload(self._upload, self._base)
        if data and self._state == "receiving":
            self._program.write(data)
            self._parts += 1
        elif self._program.frame(LOAD_WAIT_S) is None:
            self._state = "loading"
        else:
            self._state = "loaded"
            self._end()

    def _end(self) -> None:
        self.on_stop()
        self.context.send(self._engine, UploadEnded(receiver=self.context.name, is_loaded=self._state == "loaded"))
