"""Copies the data of volumes on other machines. The copy program runs with the remote machine's own Python, and the
engine connects its standard input and output to this process."""

from struct import Struct
from typing import Any

from ..mirror_program import SOURCE, Role, pack_sources
from .client.sdk_internals import close_attachment, unwrap_socket

PYTHON = "/usr/bin/python3"
_HEAD = Struct(">4xI")
"""The header that the engine puts before each frame of output: the stream's number and the frame's length."""
_START = """
import base64, runpy, sys
with open("/run/mirror.zip", "wb") as archive:
    archive.write(base64.b64decode(sys.argv.pop(1)))
sys.path.insert(0, archive.name)
runpy.run_module("mirror", run_name="__main__")
"""


def command(role: Role, folder: str) -> list[str]:
    """Return the command that starts the program. The program's source is embedded in the command."""
    return [PYTHON, "-S", "-X", "utf8", "-c", _START, pack_sources(SOURCE, ["mirror/*.py"]), role, folder, "-"]


class AttachedConnection:
    """The input and output of a container, which is attached before it starts."""

    def __init__(self, client: Any, id: str) -> None:
        attached = client.attach_socket(id, {"stdin": 1, "stdout": 1, "stream": 1})
        self._socket = unwrap_socket(attached)
        self._attached = attached
        self._head = b""
        self._left = 0
        """How much of the current part has not been read yet."""

    def settimeout(self, wait_s: float | None) -> None:
        self._socket.settimeout(wait_s)

    def sendall(self, data: bytes) -> None:
        self._socket.sendall(data)

    def recv_into(self, buffer: memoryview) -> int:
        """Read into the buffer, like `socket.recv_into`."""
        while not self._left:
            read = self._socket.recv(_HEAD.size - len(self._head))
            if not read:
                return 0
            self._head += read
            if len(self._head) == _HEAD.size:
                [self._left] = _HEAD.unpack(self._head)
                self._head = b""
        count = self._socket.recv_into(buffer[: self._left])
        self._left -= count
        return count

    def close(self) -> None:
        close_attachment(self._attached)
        self._socket.close()
