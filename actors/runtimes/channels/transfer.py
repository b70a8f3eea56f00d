"""Moves bytes between the buffers of a channel and the files or sockets of the replica's end, in a thread of its own.

Nothing here waits for a single side: a command may write while it does not read, and the other way round.
"""

import os
import select
import socket
import ssl
import time
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from threading import Lock, Thread
from typing import Protocol

from ..channel_buffers import REFUSED, ChannelBuffers, Part
from ..interface import EngineAway, EngineRefused

_CHUNK = 1 << 16
_FIRST_LOOK_MS, _LAST_LOOK_MS = 2, 500
"""While no data moves, the replica's end is polled for its exit at growing intervals, between these limits."""
_QUIET_MS, _LONGEST_UNTIL_QUIET_S = 100, 2.0
KILLED = 137
"""The exit code of a command that was killed."""


class CannotRun(EngineRefused):
    """The replica has no such command, or cannot execute it. `exit_code` is what a shell would return."""

    def __init__(self, exit_code: int, reason: str) -> None:
        super().__init__(reason)
        self.exit_code = exit_code


class Stream(Protocol):
    """A file or socket that never blocks."""

    def fileno(self) -> int: ...
    def read(self) -> bytes | None:
        """Return the next bytes. The result is empty after the end, and None if no bytes have arrived yet."""

    def write(self, data: bytes) -> int:
        """Write data, and return how many bytes were written. Raises OSError if nobody reads them any more."""

    def end(self) -> None:
        """Signal that nothing more will be written."""


Outputs = tuple[tuple[Stream, Callable[[bytes], list[Part]]], ...]


class End(Protocol):
    """What the thread needs of the replica's end."""

    @property
    def outputs(self) -> Outputs:
        """Return the streams to read, each with a function that turns its data into output."""

    @property
    def input(self) -> Stream | None: ...

    def exit_code(self, *, has_output: bool) -> int | None:
        """Return the exit code, or None while the command may still run. `has_output` says that the output has not
        ended, which can also be due to a process that the command has left in the background."""

    def resize(self, rows: int, columns: int) -> None: ...
    def signal(self, name: str) -> None: ...
    def close(self) -> None:
        """Release everything, and kill what still runs."""


def standard_output(data: bytes) -> list[Part]:
    return [(data, False)]


def standard_error(data: bytes) -> list[Part]:
    return [(data, True)]


class Transfer:
    """An `OpenEnd` that moves a channel's bytes in a thread. That thread also calls `open` to start the command, which
    may take time."""

    def __init__(self, buffers: ChannelBuffers, open: Callable[[], End]) -> None:
        self._buffers = buffers
        self._open = open
        self._woken, self._wake = os.pipe()
        os.set_blocking(self._wake, False)
        os.set_blocking(self._woken, False)
        self._lock = Lock()
        self._orders: deque[Callable[[End], None]] = deque()
        self._is_closed = self._is_over = False
        buffers.on_client = self._tell
        Thread(target=self._run, name="raftyard-channel", daemon=True).start()

    # -- called by the session

    def resize(self, rows: int, columns: int) -> None:
        self._order(lambda end: end.resize(rows, columns))

    def signal(self, name: str) -> None:
        self._order(lambda end: end.signal(name))

    def close(self) -> None:
        self._is_closed = True
        self._tell()

    def _order(self, order: Callable[[End], None]) -> None:
        self._orders.append(order)
        self._tell()

    def _tell(self) -> None:
        with self._lock:
            if not self._is_over:
                with suppress(BlockingIOError):  # It is about to wake up anyway.
                    os.write(self._wake, b".")

    # -- the thread

    def _run(self) -> None:
        exit_code, problem = REFUSED, ""
        try:
            end = self._open()
            try:
                # The client need not wait until everything is released.
                self._buffers.end(self._move(end))
            finally:
                end.close()
        except CannotRun as error:
            exit_code, problem = error.exit_code, str(error)
        except (EngineAway, EngineRefused) as error:
            problem = str(error)
        except Exception as error:  # Whatever it is, the client must not wait for it.
            problem = f"{type(error).__name__}: {error}"
        finally:
            with self._lock:
                self._is_over = True
                os.close(self._woken)
                os.close(self._wake)
            self._buffers.end(exit_code, problem)

    def _move(self, end: End) -> int:
        """Move bytes in both directions until the end, and return the exit code."""
        outputs = dict(end.outputs)
        sink = end.input
        buffers = self._buffers
        look_ms = _FIRST_LOOK_MS
        while not self._is_closed:
            while self._orders:
                with suppress(EngineAway, EngineRefused, OSError):  # It may have ended by now.
                    self._orders.popleft()(end)
            if sink is not None:
                sink = self._write(sink)
            # Ask for the exit code first: everything that the command wrote before its end can then be read.
            exit_code = end.exit_code(has_output=bool(outputs))
            has_more = False
            if buffers.has_room:
                for stream, decode in list(outputs.items()):
                    data = stream.read()
                    if data:
                        has_more = True
                        for part, is_error in decode(data):
                            buffers.add(part, is_error)
                    elif data is not None:
                        del outputs[stream]
            if has_more:
                look_ms = _FIRST_LOOK_MS
            elif exit_code is not None and (buffers.has_room or not outputs):
                return exit_code
            else:
                self._wait(tuple(outputs), sink, look_ms)
                look_ms = min(2 * look_ms, _LAST_LOOK_MS)
        return KILLED

    def _write(self, sink: Stream) -> Stream | None:
        """Pass the client's input to `sink`. Returns the sink, or None once nothing more can be written to it."""
        try:
            while data := self._buffers.next_input(_CHUNK):
                written = sink.write(data)
                if not written:
                    return sink
                self._buffers.consume(written)
            if self._buffers.has_input_ended:
                sink.end()
                return None
        except OSError:
            # The command reads no more. Its input is dropped, so that the client can go on.
            self._buffers.refuse_input()
            return None
        return sink

    def _wait(self, outputs: tuple[Stream, ...], sink: Stream | None, most_ms: int) -> None:
        poll = select.poll()
        poll.register(self._woken, select.POLLIN)
        events: dict[int, int] = {}
        if self._buffers.has_room:
            events = {stream.fileno(): select.POLLIN for stream in outputs}
        if sink is not None and self._buffers.next_input(1):
            events[sink.fileno()] = events.get(sink.fileno(), 0) | select.POLLOUT
        for number, wanted in events.items():
            poll.register(number, wanted)
        poll.poll(most_ms)
        with suppress(BlockingIOError):
            os.read(self._woken, _CHUNK)


class FileStream:
    """A pipe or a terminal. It is closed by its owner, or at the end of what is written to it."""

    def __init__(self, descriptor: int, *, is_terminal: bool = False) -> None:
        os.set_blocking(descriptor, False)
        self._descriptor = descriptor
        self._is_terminal = is_terminal

    def fileno(self) -> int:
        return self._descriptor

    def read(self) -> bytes | None:
        try:
            return os.read(self._descriptor, _CHUNK)
        except BlockingIOError:
            return None
        except OSError:
            return b""  # Linux reports the end of a terminal as an error.

    def write(self, data: bytes) -> int:
        try:
            return os.write(self._descriptor, data)
        except BlockingIOError:
            return 0

    def end(self) -> None:
        if self._is_terminal:
            self.write(b"\x04")  # Ctrl-D
        else:
            self.close()

    def close(self) -> None:
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1


class SocketStream:
    """A socket connection, which may be encrypted. `read` contains the bytes that were already read from it."""

    def __init__(self, connection: socket.socket, read: bytes = b"") -> None:
        connection.setblocking(False)
        self._connection = connection
        self._read = read
        self._has_ended = False

    def fileno(self) -> int:
        return self._connection.fileno()

    def read(self) -> bytes | None:
        if self._read or self._has_ended:
            data = self._read
            self._read = b""
            return data
        try:
            return self._connection.recv(_CHUNK)
        except BlockingIOError, ssl.SSLWantReadError:
            return None
        except OSError:
            return b""

    def write(self, data: bytes) -> int:
        try:
            return self._connection.send(data)
        except BlockingIOError, ssl.SSLWantWriteError:
            return 0

    def end(self) -> None:
        if isinstance(self._connection, ssl.SSLSocket):
            self._read_until_quiet(self._connection)
            with suppress(OSError):  # The other side is told, and may still write.
                self._connection.unwrap()
                self._has_ended = True  # It had finished before. Docker leaves the connection open, without TLS.
        else:
            self._connection.shutdown(socket.SHUT_WR)

    def _read_until_quiet(self, connection: ssl.SSLSocket) -> None:
        """Read until no more data arrives, because OpenSSL loses data that arrives while it shuts down the TLS
        connection."""
        end_s = time.monotonic() + _LONGEST_UNTIL_QUIET_S
        poll = select.poll()
        poll.register(connection, select.POLLIN)
        while time.monotonic() < end_s and (connection.pending() or poll.poll(_QUIET_MS)):
            try:
                data = connection.recv(_CHUNK)
            except OSError:  # Such as SSLWantReadError, for a part of a record.
                continue
            if not data:
                return
            self._read += data

    def close(self) -> None:
        self._connection.close()
