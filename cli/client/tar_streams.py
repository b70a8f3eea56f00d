"""Streams archives to and from the `tar` of a replica."""

import io
import tarfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from threading import Thread

from raftyard.actors.errors import RaftyardError
from raftyard.api.client import Client

from ..errors import Failed
from .channels import MOST_SENT, Channel

TAR_ENV = {"TAR_OPTIONS": "--no-unquote"}
"""Keeps GNU tar from reading backslashes in names as escapes. It is a variable because BusyBox's tar, which does not
read them that way, would reject the option."""
_MISSING = (126, 127)
_MOST_SAID = 500
"""How many bytes from the end of tar's error output are shown."""


@contextmanager
def sending_archive(
    client: Client, task: int, folder: str, format: int = tarfile.DEFAULT_FORMAT
) -> Iterator[tarfile.TarFile]:
    """Yield an archive to write to, which the replica extracts into `folder` as it arrives. Raises Failed, TarError and
    OSError."""
    channel = Channel(client, task, command=("tar", "-x", "-f", "-", "-C", folder), stdin=True, env=TAR_ENV)
    receiver = Receiver(channel)
    # With many errors to report, tar stops until somebody reads them.
    reader = Thread(target=receiver.read_all, name="raftyard-output", daemon=True)
    reader.start()
    try:
        stream = io.BufferedWriter(_Sender(channel), MOST_SENT)
        with tarfile.open(fileobj=stream, mode="w|", format=format) as archive:
            yield archive
        stream.flush()
        channel.send(b"", ends=True)
        reader.join()
        receiver.finish()
    finally:
        channel.close()


def exit_code_of(client: Client, task: int, *command: str) -> int:
    """Run a command in a replica, and ignore its output."""
    channel = Channel(client, task, command=command)
    while (shown := channel.receive())["exit_code"] is None:
        pass
    channel.close()
    return int(shown["exit_code"])


class _Sender(io.RawIOBase):
    """A file whose content is the input of a channel."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel

    def writable(self) -> bool:
        return True

    def write(self, data: object) -> int:
        content = bytes(data)  # type: ignore[call-overload]
        self._channel.send(content)
        return len(content)


class Receiver(io.RawIOBase):
    """A file whose content is the output of a channel."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._data = memoryview(b"")
        self._errors = b""
        self._exit_code: int | None = None
        self._problem = ""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: object) -> int:
        while not self._data and self._exit_code is None:
            self._receive()
        room = memoryview(buffer)  # type: ignore[arg-type]
        count = min(len(room), len(self._data))
        room[:count] = self._data[:count]
        self._data = self._data[count:]
        return count

    def _receive(self) -> None:
        shown = self._channel.receive()
        self._data = memoryview(b"".join(part["data"] for part in shown["output"] if not part["is_error"]))
        errors = b"".join(part["data"] for part in shown["output"] if part["is_error"])
        self._errors = (self._errors + errors)[-_MOST_SAID:]
        self._exit_code, self._problem = shown["exit_code"], shown["problem"]

    def read_all(self) -> None:
        """Read and discard the output until the command ends. This runs in another thread; errors are left for `finish`
        to report."""
        with suppress(RaftyardError):
            while self._exit_code is None:
                self._receive()

    def finish(self) -> None:
        """Wait for the end. Raises Failed if the command has failed."""
        while self._exit_code is None:
            self._receive()
        if self._exit_code in _MISSING:
            raise Failed(f"this needs tar, which is not installed in the replica\n  {self._problem}".rstrip())
        if self._exit_code:
            said = self._errors.decode(errors="replace").strip() or self._problem
            raise Failed(f"tar failed in the replica: {said or f'exit code {self._exit_code}'}")
