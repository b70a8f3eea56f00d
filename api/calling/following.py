"""Output that can be followed with `for` or with `async for`.

Requests block, so asyncio waits for each item in a thread. That thread does not come from a pool, because quiet streams
would exhaust the pool. It ends as soon as its task is cancelled.
"""

import socket
from collections.abc import Callable, Generator, Iterator
from contextlib import contextmanager, suppress
from threading import Lock, Thread, current_thread
from typing import Any, Self
lazy import asyncio
lazy from concurrent.futures import Future


class Following[Item](Generator[Item]):
    """A generator that also works with `async for`. Cancelling the task that waits for an item closes it."""

    def __init__(self, items: Generator[Item]) -> None:
        self._items = items
        self._reader: _Reader | None = None

    def send(self, value: None, /) -> Item:
        """Wait for the next item, like `next`."""
        return self._items.send(value)

    def throw(self, *error: Any) -> Item:
        """Raise an exception in the generator."""
        return self._items.throw(*error)

    def close(self) -> None:
        """Stop following. This also ends an `async for` that waits."""
        if self._reader is None or not self._reader.interrupt():
            self._items.close()

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Item:
        item: Item = await self._call_in_thread(self._items.__next__)
        return item

    async def aclose(self) -> None:
        """Like `close`, without blocking the event loop."""
        if self._reader is None or not self._reader.interrupt():
            await self._call_in_thread(self._items.close)

    async def _call_in_thread(self, call: Callable[[], Any]) -> Any:
        self._reader = reader = _Reader(call, self._items.close)
        reader.start()
        try:
            return await asyncio.wrap_future(reader.result)
        except asyncio.CancelledError:
            self.close()
            raise


@contextmanager
def interruptible(response: Any) -> Iterator[None]:
    """Wrap the reading of a response, so that it is interrupted if the `async for` that it serves ends."""
    reader = current_thread()
    if not isinstance(reader, _Reader):
        yield
        return
    with reader.reading(response):
        yield


class _Interrupted(Exception):
    """Nobody waits for the item any more."""


class _Reader(Thread):
    """Makes one blocking call for asyncio."""

    def __init__(self, call: Callable[[], Any], clean_up: Callable[[], None]) -> None:
        super().__init__(name="raftyard-following", daemon=True)
        self.result: Future[Any] = Future()
        self.result.set_running_or_notify_cancel()
        self._call, self._clean_up = call, clean_up
        self._lock = Lock()
        self._response: Any = None
        self._is_interrupted = self._has_returned = False

    def run(self) -> None:
        value, failure = None, None
        try:
            value = self._call()
        except BaseException as error:
            failure = error
        with self._lock:
            self._has_returned = True
        if self._is_interrupted:
            with suppress(_Interrupted):
                self._clean_up()
        if self._is_interrupted or isinstance(failure, StopIteration):
            failure = StopAsyncIteration()
        if failure is None:
            self.result.set_result(value)
        else:
            self.result.set_exception(failure)

    def interrupt(self) -> bool:
        """End the call, and clean up after it. Returns False if it has already returned."""
        with self._lock:
            if self._has_returned:
                return False
            self._is_interrupted = True
            if self._response is not None:
                _end_response(self._response)
            return True

    @contextmanager
    def reading(self, response: Any) -> Iterator[None]:
        """Register a response that is being read, so that `interrupt` can cut it off. In that case, raise _Interrupted
        instead of the error that this causes."""
        with self._lock:
            self._response = response
        try:
            if self._is_interrupted:
                raise _Interrupted
            yield
        finally:
            with self._lock:
                self._response = None
            if self._is_interrupted:
                raise _Interrupted


def _end_response(response: Any) -> None:
    """Wake the thread that is reading a response. Closing the response would not wake it."""
    if hasattr(response, "end_stream"):  # of a cluster in this program
        response.end_stream()
        return
    # The response may have ended just now, and then has no socket.
    with suppress(OSError, TypeError, AttributeError):
        socket.socket.shutdown(response.fp.raw._sock, socket.SHUT_RDWR)  # below TLS, which the other thread is using
