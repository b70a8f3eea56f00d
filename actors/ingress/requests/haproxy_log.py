"""The request log in HAProxy's configuration, and the process that stores its lines."""

import os
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import quote
lazy import fcntl  # Windows lacks it.

from ...programs import request_log
from ...runtimes.process_table import find_scripts
from ...runtimes.supervision import end_process
from ..daemon import DaemonFolder, detach, spawn

FOLDER = "requests"
MAX_PATH_BYTES = 1_000
"""The limit for a logged path. Even in hex, a whole line then stays below 4 KiB, which a pipe writes atomically."""
MAX_STOP_S = 3.0
"""How long the log process gets to store its last lines."""
_PIPE = "pipe"


def encode_owner(cluster: str, stack: str, service: str) -> str:
    """Return what identifies the service of a route, in the map of routes and in the log."""
    return "/".join([quote(name, safe=":") for name in (cluster, stack, service)])


def is_owner_in(owner: str, cluster: str) -> bool:
    """Check whether a result of `encode_owner` names a service of this cluster."""
    return owner.partition("/")[0] == quote(cluster, safe=":")


def log_rules(visitor: str) -> list[str]:
    """Return the first lines of the frontend. `visitor` is the variable with the visitor's address. Visitors choose
    most fields, which are therefore written in hex."""
    limits = {"txn.replica": 200, visitor: 64, "txn.domain": 253, "txn.method": 32, "txn.path": MAX_PATH_BYTES}
    texts = " ".join([f"%[var({name}),bytes(0,{most}),hex]" for name, most in limits.items()])
    before_state = "%[date(0,us)] %[var(txn.to),field(6,|)]"
    after_state = f"%ST %Ta %B {texts}"
    return [
        "log stdout len 4095 format raw local0 info",
        "option dontlognull",
        ".if version_atleast(3.0)",
        f'log-format "{before_state} %ts%[bs.rst_code] {after_state}"',
        ".else",
        f'log-format "{before_state} %ts {after_state}"',
        ".endif",
        "http-request set-var(txn.domain) req.fhdr(host),field(-1,@),field(1,:),lower",
        "http-request set-var-fmt(txn.method) %[method]",
    ]


class LogWriter:
    """Keeps `programs/request_log.py` running. All processes of HAProxy write to it through a named pipe, so either end
    can be replaced."""

    def __init__(self, folder: Path) -> None:
        self._folder = DaemonFolder(folder)
        self._process: subprocess.Popen[bytes] | None = None

    @contextmanager
    def open_pipe(self) -> Iterator[int | None]:
        """Provide the pipe for HAProxy's standard output. If it cannot be created, provide None, because domains matter
        more than their log. The pipe is also opened for reading, so that lines are buffered while the log process is
        not running."""
        path = self._folder.path / _PIPE
        try:
            self._folder.create()
            with suppress(FileExistsError):
                os.mkfifo(path, 0o600)
            pipe = os.open(path, os.O_RDWR | os.O_NONBLOCK)
        except OSError:
            yield None
            return
        try:
            with suppress(OSError):  # The memory for pipes is limited for each user.
                fcntl.fcntl(pipe, fcntl.F_SETPIPE_SZ, request_log.PIPE_BYTES)
            yield pipe
        finally:
            os.close(pipe)

    def ensure_running(self) -> None:
        """Start the process, in place of one from an earlier start of the server, which may use outdated code and
        libraries. If that fails, the next call tries again."""
        if self._process is not None and self._process.poll() is None:
            return
        with suppress(OSError):
            if self._is_locked():
                self._end_predecessor()
            if self._is_locked():
                return
            pipe = os.open(self._folder.path / _PIPE, os.O_RDONLY | os.O_NONBLOCK)
            try:
                self._process = spawn([sys.executable, "-I", "-S", request_log.__file__], self._folder, stdin=pipe)
            finally:
                os.close(pipe)

    def _end_predecessor(self) -> None:
        """End the running process between two batches of lines. New lines wait in the pipe for its successor."""
        for pid in find_scripts(self._folder.path, Path(request_log.__file__).name):
            with self.open_pipe() as pipe, suppress(BlockingIOError):
                if pipe is not None:
                    os.write(pipe, request_log.STOP % pid + b"\n")
            deadline_s = time.monotonic() + MAX_STOP_S
            while self._is_locked() and time.monotonic() < deadline_s:
                time.sleep(0.005)
            if self._is_locked():
                end_process(pid)  # It hangs, or is too old to know that line.

    def _is_locked(self) -> bool:
        """Check whether a log process from an earlier start of this program still holds the lock."""
        with (self._folder.path / request_log.LOCK).open("ab") as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                return True
        return False

    def close(self) -> None:
        """Detach from the process, because this program is ending. It keeps running for as long as HAProxy does."""
        if self._process is not None:
            detach(self._process)
            self._process = None
