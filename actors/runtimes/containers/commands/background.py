"""A command that runs in a container while its caller watches it."""

from collections.abc import Mapping, Sequence
from threading import Thread

from ...interface import EngineAway
from ...restic.commands import Result
from ..client.api import EngineApi, EngineFailure
from ..client.sdk_internals import close_attachment, read_frames
from .exit_codes import GONE, read_exit_code

_STDOUT = 1


class BackgroundCommand:
    """A running command. Its output is read through the engine's exec, which has no size limit, unlike a container's
    log."""

    def __init__(self, api: EngineApi, container: str, words: Sequence[str], variables: Mapping[str, str]) -> None:
        self.api, self.container = api, container
        with api.client() as client:
            self.id: str = client.exec_create(container, list(words), environment=dict(variables))["Id"]
        self._output, self._errors = bytearray(), bytearray()
        self._failure: EngineAway | EngineFailure | None = None
        self._reader = Thread(target=self._read, name="raftyard-command", daemon=True)
        self._reader.start()

    def _read(self) -> None:
        try:
            with self.api.client() as client:
                connection = client.exec_start(self.id, socket=True)
                try:
                    for stream, data in read_frames(connection):
                        (self._output if stream == _STDOUT else self._errors).extend(data)
                finally:
                    close_attachment(connection)
        except (EngineAway, EngineFailure) as failure:
            self._failure = failure

    @property
    def errors(self) -> str:
        return bytes(self._errors).decode(errors="replace")

    def wait(self, timeout_s: float) -> Result | None:
        """Wait for the command and return its result, or None if it is still running after `timeout_s`."""
        self._reader.join(timeout_s)
        if self._reader.is_alive():
            return None
        if self._failure is not None:
            raise self._failure
        code = read_exit_code(self.api, self.id)
        return Result(GONE if code is None else code, self._output.decode(errors="replace"), self.errors)
