"""What the proxy and HAProxy have in common. Each is a daemon: a process that can outlive this program, with a private
folder, a log, and a control socket through which the next start of this program finds it.
`runtimes/supervision.py` decides when one is replaced."""

import os
import signal
import socket
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from ..storage.durable_files import make_folder

START_S = 60.0
"""How long a daemon may take to start. This allows for a very slow machine; a daemon that fails is noticed at once."""
_LARGEST_LOG = 1 << 20


class DaemonFolder:
    """The files of a daemon."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.log = path / "log"

    def create(self) -> None:
        """Create the folder, accessible only to its owner. Raises OSError."""
        make_folder(self.path, 0o700)

    def connect(self, name: str) -> socket.socket:
        """Connect to the control socket with this name. Raises OSError, and BlockingIOError instead of waiting."""
        with _short_path(self.path) as folder:
            connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
            connection.setblocking(False)
            try:
                connection.connect(f"{folder}/{name}")
            except OSError:
                connection.close()
                raise
        return connection

    def open_log(self) -> int:
        """Open the log for appending, and return its descriptor. A large log starts over. Raises OSError."""
        with suppress(OSError):
            if self.log.stat().st_size > _LARGEST_LOG:
                self.log.unlink()
        return os.open(self.log, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)


def spawn(
    command: Sequence[str],
    folder: DaemonFolder | None,
    *,
    stdin: int = subprocess.DEVNULL,
    stdout: int | None = None,
    pass_fds: Sequence[int] = (),
) -> subprocess.Popen[bytes]:
    """Start a daemon in a session of its own. If it has a folder, it runs there, and any output that does not go to
    `stdout` goes to its log. Raises OSError."""
    with ExitStack() as stack:
        log = None
        if folder is not None:
            folder.create()
            log = folder.open_log()
            stack.callback(os.close, log)
        return subprocess.Popen(
            command,
            cwd=None if folder is None else folder.path,
            stdin=stdin,
            stdout=log if stdout is None else stdout,
            stderr=log,
            pass_fds=pass_fds,
            start_new_session=True,
        )


def wait_until_ready(process: subprocess.Popen[bytes], is_ready: Callable[[], bool]) -> bool:
    """Wait until a daemon is ready, and return False if it ends first. If it takes too long, kill it and raise
    TimeoutError."""
    deadline_s = time.monotonic() + START_S
    while not is_ready():
        if process.poll() is not None:
            return False
        if time.monotonic() > deadline_s:
            os.killpg(process.pid, signal.SIGKILL)
            process.wait()
            raise TimeoutError(f"it did not answer within {START_S:g} s")
        time.sleep(0.005)
    return True


def detach(process: subprocess.Popen[bytes]) -> None:
    """Let a daemon continue. Without this, Python warns about a child process that nobody has waited for."""
    process.returncode = process.returncode or 0


@contextmanager
def _short_path(folder: Path) -> Iterator[str]:
    """Provide a short path to a folder, because the path of a Unix socket is limited to about 100 bytes. Linux has such
    a path for every open folder."""
    if len(os.fsencode(folder)) < 90 or not os.path.isdir("/proc/self/fd"):
        yield str(folder)
        return
    handle = os.open(folder, os.O_RDONLY | os.O_DIRECTORY)
    try:
        yield f"/proc/self/fd/{handle}"
    finally:
        os.close(handle)
