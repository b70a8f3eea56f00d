"""Starts `programs/fence`, and tells it the leases of this host."""

import logging
import os
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import msgspec

from ....programs import fence
from ....programs.fence.guard import Lease
from ....storage.durable_files import make_folder

FOLDER = "fence"
_AGAIN_S = 5.0
_START = "import runpy, sys; sys.path.insert(0, sys.argv.pop(1)); runpy.run_module('fence', run_name='__main__')"
_log = logging.getLogger("raftyard")


class FenceProcess:
    """The process that runs the fence.

    `engine` is the socket of Docker, and `notes` the directory of the pools' notes. Nothing blocks or raises, because
    the server closes the fence itself as long as it runs."""

    def __init__(self, engine: str, home: str, notes: Path) -> None:
        self._engine, self._home, self._folder = engine, home, notes / FOLDER
        self._source = Path(fence.__file__).parent
        self._program = f"{self._source} {max(file.stat().st_mtime_ns for file in self._source.glob('*.py'))}"
        self._process: subprocess.Popen[bytes] | None = None
        self._started_s = -_AGAIN_S

    def tell_leases(self, leases: Sequence[Lease]) -> None:
        """Send the current leases to the fence program, starting it if necessary. The program exits once there are no
        leases."""
        fields = {"leases": leases, "at_ms": time.monotonic_ns() // 1_000_000, "program": self._program}
        message = msgspec.json.encode(fields)
        if self._process is not None:
            self._process.poll()
        try:
            self._send(message)
        except BlockingIOError:  # It has not read anything for a long time.
            with suppress(OSError, ValueError):
                os.kill(int((self._folder / fence.LOCK).read_bytes()), signal.SIGKILL)
        except OSError:
            if leases and time.monotonic() - self._started_s >= _AGAIN_S:
                self._start(message)

    def take_fenced(self) -> list[str]:
        """Return the IDs of the containers that the program has stopped since the last call."""
        ids = []
        with suppress(OSError):
            for file in sorted((self._folder / fence.STOPPED).iterdir()):
                ids.append(file.name)
                file.unlink()
        return ids

    def _send(self, message: bytes) -> None:
        folder = os.open(self._folder, os.O_RDONLY)  # Its path may be longer than a socket's address.
        try:
            with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as connection:
                connection.sendto(message, socket.MSG_DONTWAIT, f"/proc/self/fd/{folder}/{fence.SOCKET}")
        finally:
            os.close(folder)

    def _start(self, message: bytes) -> None:
        self._started_s = time.monotonic()
        arguments = str(self._source.parent), self._engine, self._home, message.decode()
        try:
            make_folder(self._folder, 0o700)
            with (self._folder / "log").open("ab") as log:
                self._process = subprocess.Popen(
                    [sys.executable, "-I", "-S", "-B", "-c", _START, *arguments],
                    cwd=self._folder,
                    stdin=subprocess.DEVNULL,
                    stdout=log,
                    stderr=log,
                    start_new_session=True,
                )
        except OSError as error:
            _log.warning("the fence will not outlive this server reason=%s", error)


def end_fences(runtimes: Path) -> None:
    """Stop the fence programs of an installation by deleting their sockets, which makes them exit."""
    for file in runtimes.glob(f"pools*/{FOLDER}/{fence.SOCKET}"):
        with suppress(OSError):
            file.unlink()
