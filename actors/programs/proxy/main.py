"""The proxy's process. If given a folder, it outlives the program that started it, and the next program finds it there:

    control   the socket for the program
    lock      locked while the process runs; contains its ID

Without a folder, the program's end of standard input is the control socket, and the process ends with the program.
"""

import fcntl
import gc
import os
import signal
import socket
import sys

from .budget import Budget
from .connections import Shared
from .control import OpenPorts, Talk
from .loop import IN, Loop

_LOOK_S = 4.0


def main(folder: str, *inherited: str) -> None:
    """Run until there is nothing left to do. Prints `ready` on standard output once it accepts requests. `inherited`
    are the file descriptors of ports that are open already."""
    loop = Loop()
    shared = Shared(loop, Budget(loop))
    ports = OpenPorts(shared, [socket.socket(fileno=int(number)) for number in inherited])
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    if folder:
        _Door(ports, shared, folder, _locked(folder))
    else:
        Talk(ports, shared, socket.socket(fileno=os.dup(0)), ended=loop.end)
    # Loaded modules are permanent, and there are thousands of short connections, so the garbage collector can run
    # less often.
    gc.freeze()
    gc.set_threshold(10_000, 20, 50)
    os.write(1, b"ready\n")
    os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
    loop.run()


def _locked(folder: str) -> int:
    lock = os.open(os.path.join(folder, "lock"), os.O_RDWR | os.O_CREAT, 0o600)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError:
        sys.exit("another proxy serves this folder")
    os.ftruncate(lock, 0)
    os.write(lock, f"{os.getpid()}\n".encode())
    return lock


class _Door:
    """The control socket in the folder. If it is deleted, no program can reach this process, so it ends."""

    def __init__(self, ports: OpenPorts, shared: Shared, folder: str, lock: int) -> None:
        self._lock = lock
        self._ports = ports
        ports.let_go = self._let_go
        self._shared = shared
        self._path = os.path.join(folder, "control")
        # The path of a Unix socket is limited to 107 bytes, but a data directory can have a longer one.
        os.chdir(folder)
        if os.path.lexists("control"):
            os.unlink("control")
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._socket.bind("control")
        self._socket.listen(8)
        self._socket.setblocking(False)
        self._identity = _identity(self._path)
        shared.loop.add(self._socket.fileno(), IN, self)
        shared.loop.every(_LOOK_S, self._look)

    def ready(self, events: int) -> None:
        """Accept a connection from the program, which has restarted."""
        try:
            connection, _ = self._socket.accept()
        except OSError:
            return
        Talk(self._ports, self._shared, connection, ended=lambda: None)

    def _let_go(self) -> None:
        """Let another proxy take over. Existing clients stay here until they are done."""
        if self._lock < 0:
            return
        os.unlink("control")
        os.close(self._lock)
        self._lock = -1
        self._shared.loop.close(self._socket)

    def _look(self) -> None:
        if self._lock >= 0 and _identity(self._path) != self._identity:
            self._shared.loop.say("the data folder is gone, ending")
            self._shared.loop.end()


def _identity(path: str) -> tuple[int, int] | None:
    try:
        found = os.stat(path)
    except OSError:
        return None
    return found.st_dev, found.st_ino
