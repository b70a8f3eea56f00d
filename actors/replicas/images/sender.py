"""ImageSender: sends an image to an ImageFetcher, and then ends."""

from ...messages import CopyEnded, VolumeSettings
from ...runtimes.interface import CopyProgram, Runtime
from ...runtimes.simulated.runtime import SimulatedEngine
from ..volumes.sender import CopyTarget, VolumeSender


class ImageSender(VolumeSender):
    """A copy that has a single round."""

    def __init__(
        self, engine: str, runtime: Runtime | SimulatedEngine, id: str, target: CopyTarget, shared_layers: int
    ) -> None:
        super().__init__(engine, runtime, id, target)
        self._shared_layers = shared_layers
        self._problem = ""

    def _start_program(self) -> tuple[VolumeSettings, CopyProgram]:
        return VolumeSettings(), self._runtime.images.send(self._name, self._shared_layers)

    def _report(self, *, has_ended: bool = False, problem: str = "", is_interrupted: bool = False) -> None:
        """Stop once the copy has ended. Progress is not reported, because the receiving end counts what arrives."""
        if has_ended:
            self._problem = problem
            self.context.stop()

    def on_stop(self) -> None:
        self.context.send(self._target.receiver, CopyEnded(session=self._session, problem=self._problem))
        if self._program is not None:
            self._program.close()
