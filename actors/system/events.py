"""The event log, which all reports are based on."""

from collections import deque
from collections.abc import Callable
from threading import RLock
from typing import Any

import msgspec

from .callables import why_not_run
from .subscription import Subscription

FLUSH_S = 1.0
"""How long the end of a subscription waits for the events that its subscriber has not handled yet."""

_encode = msgspec.json.Encoder(order="sorted").encode


class Event(msgspec.Struct, frozen=True, kw_only=True):
    """An event.

    `t_ns` is in nanoseconds since the system started. `cause` is the `seq` of the event that led to this one through
    messages, or None if there is none.
    """

    seq: int
    t_ns: int
    kind: str
    cluster: str | None = None
    node: str | None = None
    term: int | None = None
    cause: int | None = None
    data: dict[str, Any]

    def line(self) -> bytes:
        """A line of JSON without a line break and with sorted keys, so that equal events are equal bytes."""
        return _encode(self)


class EventLog:
    """The newest events in order, and subscribers for new ones. Can be used by any thread."""

    def __init__(self, clock: Callable[[], int], capacity: int = 10_000, *, has_threads: bool = False) -> None:
        self._has_threads = has_threads
        self._subscriptions: dict[Subscription[Event], Callable[[], None]] = {}
        self._clock = clock
        self._ring: deque[Event] = deque(maxlen=capacity)
        self._observers: tuple[Callable[[Event], None], ...] = ()
        self._lock = RLock()  # held while observers are called, so that each gets events in order
        self.last_seq = 0

    def emit(
        self,
        kind: str,
        *,
        cluster: str | None = None,
        node: str | None = None,
        term: int | None = None,
        cause: int | None = None,
        **data: Any,
    ) -> int:
        """Add an event, and return its seq (from 1, without gaps)."""
        with self._lock:
            self.last_seq += 1
            event = Event(
                seq=self.last_seq,
                t_ns=self._clock(),
                kind=kind,
                cluster=cluster,
                node=node,
                term=term,
                cause=cause,
                data=data,
            )
            self._ring.append(event)
            for observer in self._observers:
                observer(event)
            return event.seq

    def since(self, seq: int = 0) -> tuple[Event, ...]:
        """Return the events after `seq`, oldest first. Old events are discarded; to detect a gap, compare the first
        event's seq with `seq + 1`."""
        with self._lock:
            missing = self.last_seq - seq
            newest = len(self._ring)
            if missing >= newest:
                return tuple(self._ring)
            return tuple(self._ring[i] for i in range(newest - max(missing, 0), newest))

    def subscribe(self, callback: Callable[[Event], object]) -> Callable[[], None]:
        """Call `callback` for every new event, in order. Its exceptions are logged. In real time, it has a thread of
        its own, so it may be slow and may send requests.

        Returns a function that ends the subscription.
        """
        if problem := why_not_run(callback) if callable(callback) else "is not a function":
            raise TypeError(f"the subscriber {problem}; pass an ordinary function, or `tell` of a Pykka reference")

        def unsubscribe() -> None:
            self._end_subscription(subscription)

        with self._lock:
            subscription = Subscription(callback, unsubscribe, has_thread=self._has_threads)
            self._subscriptions[subscription] = self.observe(
                lambda event: subscription.put(msgspec.structs.replace(event, data=dict(event.data)))
            )
        return unsubscribe

    def end_subscriptions(self) -> None:
        """End all subscriptions and their threads."""
        for subscription in tuple(self._subscriptions):
            self._end_subscription(subscription)

    def _end_subscription(self, subscription: Subscription[Event]) -> None:
        if stop_observing := self._subscriptions.pop(subscription, None):
            stop_observing()
            subscription.close(FLUSH_S)

    def observe(self, callback: Callable[[Event], None]) -> Callable[[], None]:
        """Call `callback` inside the actor that emits an event. This is for Raftyard's own checkers and reports: it
        must be fast, and an exception crashes that actor.

        Returns a function that ends the subscription.
        """
        with self._lock:
            self._observers += (callback,)

        def unsubscribe() -> None:
            with self._lock:
                self._observers = tuple(s for s in self._observers if s is not callback)

        return unsubscribe

    def lines(self, since: int = 0) -> bytes:
        """The events as JSON lines."""
        return b"".join(event.line() + b"\n" for event in self.since(since))
