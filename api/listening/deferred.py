"""Requests that wait for an answer occupy no thread in the meantime.

    first pass:   HTTP thread ── ask ──> actor          no answer within 25 ms: `Deferred`, and the thread is free
    second pass:  HTTP thread ── the same question ──>  its answer, which has arrived by now

An app is ordinary WSGI code that blocks until it has an answer. If an answer takes longer, an exception ends the
processing, and the request is processed again from the beginning once the answer has arrived. Questions that were
asked before get the same answer as the first time, so nothing is asked twice. Code between two questions must
therefore be safe to repeat.
"""

import threading
from collections.abc import Callable
from heapq import heappop, heappush
from itertools import count
from typing import Any, Protocol, cast

from raftyard.actors.real_time import monotonic

__all__ = ["Deadlines", "Deferred", "Passes", "is_served", "same_caller", "wait_for"]


BRISK_S = 0.025
"""Answers within this time need no second pass. Ordinary requests take a few milliseconds."""


class Settling(Protocol):
    """An answer that may not have arrived yet."""

    @property
    def kept(self) -> bool: ...
    def on_settled(self, callback: Callable[[Any], object]) -> None: ...
    def result(self) -> Any: ...


class Deferred(BaseException):
    """Suspends the processing of a request because `answer` has not arrived yet. At `deadline` (monotonic), the request
    is processed again in any case.

    This is not an Exception, so that no handler in the app treats it as an error.
    """

    def __init__(self, answer: Settling, deadline: float) -> None:
        super().__init__()
        self._answer = answer
        self.deadline = deadline

    def when_ready(self, go_on: Callable[[], object]) -> Callable[[], None]:
        """Call `go_on` once the answer has arrived. Returns a function that calls `go_on` without waiting; either way,
        it is only called once."""
        is_first = threading.Lock()

        def once() -> None:
            if is_first.acquire(blocking=False):
                go_on()

        self._answer.on_settled(lambda _: once())
        return once


class Passes:
    """The questions of a request and their answers, across all passes."""

    def __init__(self) -> None:
        self._asked: list[tuple[Settling | Exception, float]] = []
        self._next = 0
        self.caller: object = None
        """Who has sent the request, according to the first pass."""

    def __enter__(self) -> None:
        """Process the request from the beginning in this thread."""
        self._next = 0
        _thread.passes = self

    def __exit__(self, *_: object) -> None:
        _thread.passes = None

    def wait_for(self, ask: Callable[[], Settling], within_s: float) -> Settling:
        place = self._next
        self._next += 1
        if place == len(self._asked):
            self._asked.append(_begin(ask, within_s))
        answer, deadline = self._asked[place]
        if isinstance(answer, Exception):
            raise answer
        left_s = deadline - monotonic()
        if _is_settled(answer, min(left_s, BRISK_S)):
            return answer
        if left_s > BRISK_S:
            raise Deferred(answer, deadline)
        # Stored, so that a later pass does not get an answer that this one did without.
        late = TimeoutError(f"no answer within {within_s:g} s")
        self._asked[place] = (late, deadline)
        raise late


_thread = threading.local()


def is_served() -> bool:
    """Whether this thread is processing a request of our server."""
    return getattr(_thread, "passes", None) is not None


def wait_for(ask: Callable[[], Settling], within_s: float) -> Settling:
    """Call `ask`, wait for its answer, and return the answer. Later passes of the same request reuse it instead of
    asking again. Raises TimeoutError and whatever `ask` raises."""
    passes: Passes = _thread.passes
    return passes.wait_for(ask, within_s)


def same_caller[T](find: Callable[[], T]) -> T:
    """Identify the sender of this request with `find`, and reuse the result in later passes, because the first pass may
    have invalidated the sender's token."""
    passes: Passes | None = getattr(_thread, "passes", None)
    if passes is None:
        return find()
    if passes.caller is None:
        passes.caller = find()
    return cast("T", passes.caller)


def _begin(ask: Callable[[], Settling], within_s: float) -> tuple[Settling | Exception, float]:
    try:
        return ask(), monotonic() + within_s
    except Exception as error:
        return error, 0.0


def _is_settled(answer: Settling, within_s: float) -> bool:
    if answer.kept:
        return True
    settled = threading.Lock()
    settled.acquire()
    answer.on_settled(lambda _: settled.release())
    return settled.acquire(timeout=max(0.0, within_s))


class Deadlines:
    """Functions to be called at certain times. The owner has to call `ring` often enough."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._order = count()
        self._heap: list[tuple[float, int, Callable[[], None]]] = []

    def add(self, at: float, call: Callable[[], None]) -> None:
        with self._lock:
            heappush(self._heap, (at, next(self._order), call))

    def ring(self) -> None:
        """Call the functions that are due."""
        while self._heap and self._heap[0][0] <= monotonic():
            with self._lock:
                _, _, call = heappop(self._heap)
            call()
