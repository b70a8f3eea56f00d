"""A promise: an answer that an actor gives after its handler has returned."""

import logging
from collections.abc import Callable
from threading import Lock
from typing import Any, overload


class Promise[T = Any]:
    """A future answer. `keep` or `fail` resolves it, from any thread. The first call counts, and later ones are
    ignored.

    If a handler returns a promise, the `ask` is answered when it is resolved.
    """

    __slots__ = ("_callbacks", "_lock", "error", "kept", "value")

    def __init__(self) -> None:
        self.kept = False  # resolved, with a value or an error
        self.value: Any = None
        self.error: BaseException | None = None
        self._lock = Lock()
        self._callbacks: list[Callable[[Promise[T]], object]] = []

    def keep(self, value: T | None = None) -> bool:
        """Resolve with a value. Returns False if it was already resolved."""
        return self._settle(value, None)

    def fail(self, error: BaseException) -> bool:
        """Resolve with an error, which `ask` raises. The actor does not crash."""
        return self._settle(None, error)

    def on_settled(self, callback: Callable[[Promise[T]], object]) -> None:
        """Call `callback` with this promise once it is resolved, or immediately if it already is."""
        with self._lock:
            if not self.kept:
                self._callbacks.append(callback)
                return
        callback(self)

    def follow(self, other: Promise[T]) -> None:
        """Resolve with the same result as `other`."""
        other.on_settled(lambda done: self._settle(done.value, done.error))

    @overload
    def then[U](self, go_on: Callable[[T], Promise[U]]) -> Promise[U]: ...
    @overload
    def then[U](self, go_on: Callable[[T], Promise[U] | U]) -> Promise[U]: ...
    def then(self, go_on: Callable[[T], Any]) -> Promise:
        """A promise for the result of `go_on` with the value, which may itself be a promise. Errors are passed on,
        including the exceptions of `go_on`."""
        made = Promise()

        def settled(_: Promise[T]) -> None:
            try:
                answer = go_on(self.result())
            except Exception as error:
                made.fail(error)
                return
            if isinstance(answer, Promise):
                made.follow(answer)
            else:
                made.keep(answer)

        self.on_settled(settled)
        return made

    def result(self) -> T:
        """Return the value of a resolved promise, or raise its error."""
        assert self.kept, "a promise has no result before it is settled"
        if self.error is not None:
            raise self.error
        value: T = self.value
        return value

    def _settle(self, value: Any, error: BaseException | None) -> bool:
        with self._lock:
            if self.kept:
                return False
            self.value, self.error, self.kept = value, error, True
            callbacks, self._callbacks = self._callbacks, []
        for callback in callbacks:
            try:
                callback(self)
            except Exception as failure:
                self._callback_failed(failure)
        return True

    def _callback_failed(self, error: Exception) -> None:
        raise error


def failed_promise(error: BaseException) -> Promise:
    """Return a promise that is already resolved with this error."""
    promise = Promise()
    promise.fail(error)
    return promise


class CallersPromise[T = Any](Promise[T]):
    """The answer to a request. Its callbacks belong to the caller, so they must not crash the actor that answers."""

    __slots__ = ()

    def _callback_failed(self, error: Exception) -> None:
        logging.getLogger("raftyard").error("the callback of an answer raised an exception", exc_info=error)
