"""A command in a container, through the engine's exec."""

import secrets
import signal as signals
import struct
from contextlib import suppress
from typing import Any

from ....messages import ChannelTarget
from ...channel_buffers import Part
from ...channels.transfer import CannotRun, SocketStream, standard_output
from ...interface import EngineRefused
from ...reasons import signal_number
from ..client.api import EngineApi, EngineFailure, refusing
from ..client.inspection import read_words
from ..client.sdk_internals import close_attachment, take_buffered_bytes, unwrap_socket
from .exit_codes import read_exit_code
from .signals import send_to_exec

_HEAD = struct.Struct(">BxxxL")
_ERRORS = 2
_MARK = "RAFTYARD_COMMAND"
"""An environment variable that distinguishes the processes of each command."""
_MISSING = ("executable file not found", "no such file or directory", "not found in $PATH")
_FORBIDDEN = ("permission denied", "unable to find user", "no matching entries in passwd", "chdir to")


class ContainerCommand:
    """An `End` for Transfer."""

    def __init__(self, api: EngineApi, container: str, target: ChannelTarget) -> None:
        self._api = api
        self._container = container
        self._exit_code: int | None = None
        self._mark = f"{_MARK}={secrets.token_hex(8)}"
        try:
            with api.client() as client:
                words = _with_entrypoint(client, container, target.command) if target.entrypoint else target.command
                self._id: str = client.exec_create(
                    container,
                    list(words),
                    stdin=target.stdin,
                    tty=target.tty,
                    environment=[*[f"{name}={value}" for name, value in target.env.items()], self._mark],
                    workdir=target.working_dir or None,
                    user=target.user,
                )["Id"]
                self._socket: Any = client.exec_start(self._id, tty=target.tty, socket=True)
        except EngineFailure as failure:
            raise _refusal(str(failure)) from None
        stream = _stream(self._socket)
        self.input = stream if target.stdin else None
        self.outputs = ((stream, standard_output if target.tty else _Frames().read),)
        if target.tty:
            self.resize(target.rows, target.columns)

    def exit_code(self, *, has_output: bool) -> int | None:
        if not has_output and self._exit_code is None:
            self._exit_code = read_exit_code(self._api, self._id, wait_s=0)
        return self._exit_code

    def resize(self, rows: int, columns: int) -> None:
        with suppress(EngineFailure), self._api.client() as client:  # It may have ended, or not begun yet.
            client.exec_resize(self._id, height=rows, width=columns)

    def signal(self, name: str) -> None:
        if not name:
            with refusing(self._api) as client:
                name = _read_image_config(client, self._container).get("StopSignal") or "SIGTERM"
        send_to_exec(self._api, self._container, self._id, signal_number(name), self._mark)

    def close(self) -> None:
        close_attachment(self._socket)
        if self._exit_code is None:
            send_to_exec(self._api, self._container, self._id, signals.SIGKILL, self._mark)


def _read_image_config(client: Any, container: str) -> dict[str, Any]:
    return dict(client.inspect_image(client.inspect_container(container)["Image"])["Config"])


def _with_entrypoint(client: Any, container: str, command: tuple[str, ...]) -> tuple[str, ...]:
    """Prepend the image's entrypoint to a command, or to the image's default command."""
    image = _read_image_config(client, container)
    return read_words(image.get("Entrypoint") or ()) + read_words(command or image.get("Cmd") or ())


def _refusal(reason: str) -> EngineRefused:
    """Convert the engine's refusal of a command to an error. For a missing command, Docker returns a suitable exit
    code, whereas Podman refuses the call."""
    if any(words in reason for words in _MISSING):
        return CannotRun(127, reason)
    return CannotRun(126, reason) if any(words in reason for words in _FORBIDDEN) else EngineRefused(reason)


def _stream(connection: Any) -> SocketStream:
    """Wrap a response's connection as a stream, including any bytes that were buffered along with the headers."""
    plain = unwrap_socket(connection)
    plain.setblocking(False)
    return SocketStream(plain, take_buffered_bytes(connection))


class _Frames:
    """Separates output from errors, which the engine sends in frames."""

    def __init__(self) -> None:
        self._data = bytearray()

    def read(self, data: bytes) -> list[Part]:
        """The frames that are complete. Engines send at most 32 KiB in each."""
        self._data += data
        found: list[Part] = []
        while len(self._data) >= _HEAD.size:
            kind, length = _HEAD.unpack_from(self._data)
            end = _HEAD.size + length
            if len(self._data) < end:
                break
            found.append((bytes(self._data[_HEAD.size : end]), kind == _ERRORS))
            del self._data[:end]
        return found
