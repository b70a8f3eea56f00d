"""Decides when to kill a daemon that does not answer, so that its owner starts a new one. The same rule applies to all
daemons.

A daemon is spared if the machine is merely busy. The kernel can tell the difference, because it knows whether the
daemon is waiting for a processor or a disk.
"""

import os
import signal
import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import partial

from .process_table import Activity, activity_of

ROUND_S = 0.5
"""The timeout of a control socket. Rounds are counted instead of time, so a daemon is not blamed if this program is
paused."""
MAX_IDLE_S = 5.0
"""How long a daemon may sleep, or be stopped, while a request is pending."""
MAX_WORKING_S = 20.0
"""How long it may compute without answering."""
MAX_SILENT_S = 60.0
"""How long it may be silent in all, including the time that it waits for a processor or a disk."""
_REPORTED_S = 3.0
_EXIT_S = 5.0


class Unresponsive(OSError):
    """A daemon did not answer, and was ended."""


class Silence:
    """Measures how long a daemon has left a request unanswered."""

    def __init__(self) -> None:
        self.total_s = 0.0
        self._idle_s = self._working_s = 0.0
        self._cpu_s: float | None = None

    def add_round(self, activity: Activity, round_s: float = ROUND_S) -> None:
        """Count a round without an answer. `activity` is what the daemon was doing at the end of the round, or
        `Activity()` if that is unknown."""
        self.total_s += round_s
        if not activity.is_busy:
            self._idle_s += round_s
        elif self._cpu_s is not None:
            self._working_s += min(round_s, activity.cpu_s - self._cpu_s)
        self._cpu_s = activity.cpu_s

    def is_too_long(self) -> bool:
        """Decide whether to end the daemon."""
        return self._idle_s >= MAX_IDLE_S or self._working_s >= MAX_WORKING_S or self.total_s >= MAX_SILENT_S


class ControlSocket:
    """A connection to the daemon `name`. `find_pid` returns its ID, or 0 if that is not known. `report` gets the fault
    in each round of a long silence. All methods raise OSError, which is Unresponsive after the daemon was ended."""

    def __init__(self, name: str, find_pid: Callable[[], int], report: Callable[[str], None]) -> None:
        self._name = name
        self._find_pid = find_pid
        self._report = report
        self._socket: socket.socket

    def open(self, connect: Callable[[], socket.socket]) -> ControlSocket:
        """Connect with this function, and return this object."""
        self._socket = self._wait_for(connect)
        self._socket.settimeout(ROUND_S)
        return self

    def send(self, data: bytes) -> None:
        unsent = memoryview(data)
        while unsent:
            unsent = unsent[self._wait_for(partial(self._socket.send, unsent)) :]

    def receive(self) -> bytes:
        """Return the next bytes, or none once the daemon has closed the connection."""
        return self._wait_for(partial(self._socket.recv, 65_536))

    def receive_sockets(self, sockets: list[socket.socket]) -> bytes:
        """Like `receive`, but also add a socket that arrives with the bytes to the list."""
        data, descriptors, _, _ = self._wait_for(partial(socket.recv_fds, self._socket, 65_536, 1))
        sockets += [socket.socket(fileno=descriptor) for descriptor in descriptors]
        return data

    def close(self) -> None:
        self._socket.close()

    def _wait_for[Result](self, attempt: Callable[[], Result]) -> Result:
        silence = Silence()
        pid = 0
        while not silence.is_too_long():
            try:
                return attempt()
            except BlockingIOError:  # Its queue of connections is full.
                time.sleep(ROUND_S)
            except TimeoutError:
                pass
            pid = pid or self._find_pid()
            silence.add_round(activity_of(pid))
            if silence.total_s >= _REPORTED_S:
                self._report(f"{self._name} does not answer")
        end_process(pid)
        raise Unresponsive(f"{self._name} did not answer for {silence.total_s:.0f} s and is being replaced")


def end_process(pid: int) -> None:
    """Kill a process, and wait until its ports and locks are free. Does nothing for the ID 0."""
    if not pid:
        return
    with suppress(ProcessLookupError):
        os.kill(pid, signal.SIGKILL)
    deadline_s = time.monotonic() + _EXIT_S
    while activity_of(pid).is_alive and time.monotonic() < deadline_s:
        time.sleep(0.005)
