"""The event loop of the web server: calls a connection when its socket is ready. Idle connections cost nothing.

Waitress asks all connections what they wait for before each wait, and is woken after each response to ask again. With
1,500 clients, that takes milliseconds per request. Here, the system watches each socket for what it last waited for:

- `check` registers new read or write events at once.
- An event that is no longer needed is only unregistered when it occurs. A client usually sends nothing until it has the
  response, so a request and its response change nothing.
"""

import socket
from collections import deque
from collections.abc import Callable
from selectors import EVENT_READ, EVENT_WRITE, DefaultSelector
from threading import Lock, get_ident
from typing import Any

from waitress import wasyncore  # type: ignore[import-untyped]

from raftyard.actors.real_time import monotonic

CHECK_ALL_S = 1.0
"""How often the loop asks all connections which events they wait for. This is needed because waitress only marks idle
connections to be closed."""
RESTING_CHECK_S = 30.0
"""Replaces CHECK_ALL_S while there are only listening ports, and no connections."""


class Loop(dict[int, Any]):
    """The map in which waitress enters its ports and connections, by file descriptor. Only one thread at a time may use
    it, except for `check` and `call`."""

    def __init__(self) -> None:
        super().__init__()
        self._lock = Lock()
        """Held while the selector changes, because a thread that writes to a connection may find it closed."""
        self._selector = DefaultSelector()
        self._watched: dict[int, int] = {}
        self._full: list[Any] = []
        """Ports that do not accept connections at the moment, because there are too many, or because waitress
        pauses for a second after the process has run out of files or memory."""
        self._check_all_at = 0.0
        self._has_connections = True
        self._thread = 0
        self._calls: deque[Callable[[], object]] = deque()
        self._wakeup = _Wakeup()
        self._selector.register(self._wakeup.receiver, EVENT_READ, self._wakeup)

    def __setitem__(self, fd: int, dispatcher: Any) -> None:
        super().__setitem__(fd, dispatcher)
        self._has_connections = True
        self._watch(fd, dispatcher, EVENT_READ)

    def __delitem__(self, fd: int) -> None:
        with self._lock:
            dispatcher = self[fd]
            super().__delitem__(fd)
            self._select(fd, dispatcher, 0)

    @property
    def is_current(self) -> bool:
        """Whether this is the loop's thread."""
        return get_ident() == self._thread

    def call(self, function: Callable[[], object]) -> None:
        """Call a function in the loop's thread, before it waits again. Can be used by any thread."""
        self._calls.append(function)
        if not self.is_current:
            self._wakeup.send()

    def check(self, dispatcher: Any) -> None:
        """Register the new events that a port or a connection waits for. Any thread may call this."""
        if _needs(dispatcher) & ~self._watched.get(dispatcher._fileno, 0):
            self.call(lambda: self._add_needs(dispatcher))

    def turn(self) -> None:
        """Wait until something happens, for a second at most if there are connections, and handle it."""
        self._thread = get_ident()
        for key, events in self._selector.select(self._choose_wait_s()):
            if key.data is self._wakeup:
                self._wakeup.receive()
            elif self.get(key.fd) is key.data:  # not closed by one of the others
                self._handle(key.fd, key.data, events)
        self._check_ports()
        if monotonic() >= self._check_all_at:
            self._check_all_at = monotonic() + CHECK_ALL_S
            for dispatcher in tuple(self.values()):
                self._add_needs(dispatcher)
            self._has_connections = not all(dispatcher.accepting for dispatcher in tuple(self.values()))
        self.make_calls()

    def make_calls(self) -> None:
        """Call the functions that others have passed to `call`."""
        while self._calls:
            self._calls.popleft()()

    def close(self) -> None:
        """Close everything that `turn` uses."""
        self._selector.close()
        self._wakeup.close()

    def _choose_wait_s(self) -> float:
        if self._calls:
            return 0
        # No event tells a port that it may accept connections again.
        if self._has_connections or self._full:
            return CHECK_ALL_S
        return RESTING_CHECK_S

    def _handle(self, fd: int, dispatcher: Any, events: int) -> None:
        needs = _needs(dispatcher)
        if events & needs:
            _dispatch_events(dispatcher, events & needs)
        else:
            self._watch(fd, dispatcher, needs)
            if dispatcher.accepting:
                self._full.append(dispatcher)
        # Also after watching for less, because another thread may have finished a response in the meantime.
        self._add_needs(dispatcher)

    def _check_ports(self) -> None:
        full, self._full = self._full, []
        for port in full:
            self._add_needs(port)
            if port._fileno in self and port._fileno not in self._watched:
                self._full.append(port)

    def _add_needs(self, dispatcher: Any) -> None:
        watched = self._watched.get(dispatcher._fileno, 0)
        needs = _needs(dispatcher)
        if needs & ~watched:
            self._watch(dispatcher._fileno, dispatcher, watched | needs)

    def _watch(self, fd: int, dispatcher: Any, events: int) -> None:
        with self._lock:
            if self.get(fd) is dispatcher:  # not closed
                self._select(fd, dispatcher, events)

    def _select(self, fd: int, dispatcher: Any, events: int) -> None:
        watched = self._watched.pop(fd, 0)
        if events:
            self._watched[fd] = events
        if events and not watched:
            self._selector.register(fd, events, dispatcher)
        elif watched and not events:
            # Otherwise, the system would report again and again that the client has disconnected.
            self._selector.unregister(fd)
        elif watched != events:
            self._selector.modify(fd, events, dispatcher)


class _Wakeup:
    """Wakes the event loop from another thread. Threads may safely use it after the loop has ended, when the sockets
    are closed and their file descriptors may have been reused."""

    def __init__(self) -> None:
        self.receiver, self._sender = socket.socketpair()
        self._lock = Lock()
        self._is_sent = False

    def send(self) -> None:
        with self._lock:
            if not self._is_sent and self._sender.fileno() >= 0:
                self._is_sent = True
                self._sender.send(b"x")

    def receive(self) -> None:
        self.receiver.recv(1)
        with self._lock:
            self._is_sent = False

    def close(self) -> None:
        with self._lock:
            self._sender.close()
            self.receiver.close()


def _dispatch_events(dispatcher: Any, events: int) -> None:
    """Let a port or a connection read and write. Waitress's function for this needs `poll`, which Windows lacks."""
    try:
        if events & EVENT_READ:
            dispatcher.handle_read_event()
        if events & EVENT_WRITE:
            dispatcher.handle_write_event()
    except Exception as error:
        if isinstance(error, OSError) and error.errno in wasyncore._DISCONNECTED:
            dispatcher.handle_close()
        else:
            dispatcher.handle_error()


def _needs(dispatcher: Any) -> int:
    return (EVENT_READ if dispatcher.readable() else 0) | (EVENT_WRITE if dispatcher.writable() else 0)
