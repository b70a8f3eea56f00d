"""Waits for all sockets of the proxy, and calls their handlers, in one thread that never blocks."""

import heapq
import select
import sys
import time
from collections.abc import Callable
from typing import Any, Protocol
lazy import traceback

IN, OUT = 1, 4
"""The events to wait for. epoll and poll use the same numbers. Errors and hang-ups are always reported."""

_IDLE_S = 2.0
"""The interval of periodic work while the proxy has nothing to do."""
_SAME_LINE_S = 10.0


class Handler(Protocol):
    """The handler of a socket."""

    def ready(self, events: int) -> None:
        """Called when the socket is ready, or the other side has disconnected."""


class Socket(Protocol):
    """The part of a socket that the loop needs."""

    def fileno(self) -> int: ...

    def close(self) -> None: ...


class Loop:
    """An event loop, which tracks sockets by file descriptor and scheduled callbacks by time."""

    def __init__(self) -> None:
        self.now = time.monotonic()
        """The time in seconds, read once per round."""
        self._has_epoll = hasattr(select, "epoll")
        self._poller: Any = select.epoll() if hasattr(select, "epoll") else select.poll()
        self._handlers: dict[int, Handler] = {}
        self._is_handling = False
        self._closing: list[Socket] = []
        self._timers: list[tuple[float, int, Callable[[], None]]] = []
        self._count = 0
        self._logged_at: dict[str, float] = {}
        self._runs = True

    # -- sockets ------------------------------------------------------------------------------------------------------

    def add(self, fd: int, events: int, handler: Handler) -> None:
        """Start to watch a socket."""
        self._handlers[fd] = handler
        self._poller.register(fd, events)

    def change(self, fd: int, events: int) -> None:
        """Change the events to wait for. `events` must not be 0, because a hang-up would still be reported and keep the
        loop busy; remove the socket instead."""
        self._poller.modify(fd, events)

    def pass_on(self, fd: int, events: int, handler: Handler) -> None:
        """Change the handler of a watched socket."""
        self._handlers[fd] = handler
        self._poller.modify(fd, events)

    def watch(self, fd: int, events: int, handler: Handler) -> None:
        """Watch a socket that has stayed open after `close`, which may or may not have been watched until then."""
        try:
            self.pass_on(fd, events, handler)
        except FileNotFoundError:
            self.add(fd, events, handler)

    def remove(self, fd: int) -> None:
        """Stop watching a socket, which stays open."""
        del self._handlers[fd]
        self._poller.unregister(fd)

    def close(self, socket: Socket) -> None:
        """Close a socket, watched or not.

        While events are being handled, this is delayed until after the last one. Otherwise, a new socket with the
        same number would receive events of this one.
        """
        if self._handlers.pop(socket.fileno(), None) is not None and not self._has_epoll:
            self._poller.unregister(socket.fileno())
        if self._is_handling:
            self._closing.append(socket)
        else:
            socket.close()

    def close_shared(self, socket: Socket) -> None:
        """Close a socket that another process may also have open. The socket is unregistered first, because epoll would
        otherwise keep reporting its events."""
        if socket.fileno() in self._handlers:
            self.remove(socket.fileno())
        self.close(socket)

    # -- time ---------------------------------------------------------------------------------------------------------

    def after(self, delay_s: float, call: Callable[[], None]) -> None:
        self._count += 1
        heapq.heappush(self._timers, (self.now + delay_s, self._count, call))

    def every(self, interval_s: float, call: Callable[[], None], is_idle: Callable[[], bool] = lambda: False) -> None:
        """Call a function periodically. The calls are aligned to multiples of the interval on the wall clock, so that
        they coincide with the server's periodic work."""

        def again() -> None:
            wait_s = _IDLE_S if is_idle() else interval_s
            margin_s = interval_s / 2
            self.after(wait_s + margin_s - (time.time() + margin_s) % wait_s, again)
            call()

        self.after(interval_s, again)

    # -- the process --------------------------------------------------------------------------------------------------

    def run(self) -> None:
        """Run until `end`."""
        while self._runs:
            self.turn()

    def turn(self) -> None:
        """Wait for the next event, and handle all that are available."""
        wait_s = max(0.0, self._timers[0][0] - self.now) if self._timers else None
        found = self._poller.poll(wait_s if wait_s is None or self._has_epoll else wait_s * 1000)
        self.now = time.monotonic()
        handlers = self._handlers
        self._is_handling = True
        for fd, events in found:
            handler = handlers.get(fd)
            if handler is not None:
                try:
                    handler.ready(events)
                except Exception:
                    # An exception should only affect one connection.
                    self.say(traceback.format_exc())
                    if handlers.get(fd) is handler:
                        self.remove(fd)
        self._is_handling = False
        if self._closing:
            closing = self._closing
            self._closing = []
            for socket in closing:
                socket.close()
        while self._timers and self._timers[0][0] <= self.now:
            call = heapq.heappop(self._timers)[2]
            try:
                call()
            except Exception:
                self.say(traceback.format_exc())

    def end(self) -> None:
        """End after this round."""
        self._runs = False

    def say(self, line: str) -> None:
        """Write a line to the log. Identical lines are written at most every few seconds."""
        if self.now - self._logged_at.get(line, -_SAME_LINE_S) >= _SAME_LINE_S:
            if len(self._logged_at) > 100:
                self._logged_at.clear()
            self._logged_at[line] = self.now
            sys.stderr.write(f"{time.strftime('%Y-%m-%d %H:%M:%S')} proxy: {line}\n")
