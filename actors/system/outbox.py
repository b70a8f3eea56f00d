"""Passes values from actors to a function of the program, in order, on a thread that no actor waits for."""

import logging
from collections import deque
from collections.abc import Callable
from threading import Condition, Thread, current_thread

_logger = logging.getLogger("raftyard")


class Outbox[Value]:
    """Calls `handle` with each value. Virtual time has no threads: there, `put` calls it before it returns.

    Exceptions in `handle` are logged, and the next value follows.
    """

    def __init__(self, name: str, handle: Callable[[Value], object], *, has_thread: bool) -> None:
        self.name = name
        self.lock = Condition()
        """A reentrant lock, for callers that do several things atomically."""
        self.waiting: deque[Value] = deque()
        self._handle = handle
        self._is_closed = self._is_over = False
        self._thread: Thread | None = None
        if has_thread:
            self._thread = Thread(target=self._run, name=f"raftyard-{name}", daemon=True)
            self._thread.start()

    def put(self, value: Value) -> None:
        """Pass on a value. If there is a thread, this never waits for `handle`."""
        with self.lock:
            self.waiting.append(value)
            self.lock.notify()
        if self._thread is None and not self._is_over:
            self._handle_next()

    def close(self, timeout_s: float) -> None:
        """Stop accepting values, and allow up to `timeout_s` for the waiting values to be handled."""
        with self.lock:
            self._is_closed = True
            self.lock.notify()
        if self._thread is not None and self._thread is not current_thread():
            self._thread.join(timeout_s)
        self._is_over = True

    def _run(self) -> None:
        while not self._is_over:
            with self.lock:
                while not self.waiting:
                    if self._is_closed:
                        return
                    self.lock.wait()
            self._handle_next()

    def _handle_next(self) -> None:
        with self.lock:
            value = self.waiting.popleft()
        try:
            self._handle(value)
        except KeyboardInterrupt:
            raise
        except BaseException:  # SystemExit would end the thread without a word, and with it all later calls.
            _logger.exception("a callback raised an exception callback=%s", self.name)
