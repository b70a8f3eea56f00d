"""Passes events to a function of the embedding program, whose mistakes affect only itself."""

import logging
from collections.abc import Callable

import pykka

from .outbox import Outbox

MAX_WAITING = 10_000
"""The number of events that can wait for a slow subscriber. Beyond it, the oldest are dropped."""

_logger = logging.getLogger("raftyard")


class Subscription[Event]:
    """Calls `callback` with each event, and `unsubscribe` if the Pykka actor behind it has stopped."""

    def __init__(
        self, callback: Callable[[Event], object], unsubscribe: Callable[[], None], *, has_thread: bool
    ) -> None:
        self._callback, self._unsubscribe = callback, unsubscribe
        self._name = getattr(callback, "__qualname__", type(callback).__name__)
        self._dropped = self._failures = 0
        self._has_actor_stopped = False
        self._outbox: Outbox[Event] = Outbox(f"subscriber {self._name}", self._call, has_thread=has_thread)

    def put(self, event: Event) -> None:
        """Queue an event."""
        with self._outbox.lock:
            if len(self._outbox.waiting) >= MAX_WAITING:
                self._outbox.waiting.popleft()
                self._dropped += 1
                if _is_power_of_ten(self._dropped):
                    _logger.warning("events dropped, subscriber too slow name=%s dropped=%d", self._name, self._dropped)
            self._outbox.put(event)

    def close(self, timeout_s: float) -> None:
        """Close the subscription, and allow up to `timeout_s` for the waiting events to be handled."""
        self._outbox.close(timeout_s)

    def _call(self, event: Event) -> None:
        if self._has_actor_stopped:
            return  # Somebody else is closing the subscription, and waits for these events.
        try:
            self._callback(event)
        except Exception as error:
            receiver = getattr(self._callback, "__self__", None)
            self._failures += 1
            if isinstance(error, pykka.ActorDeadError) and isinstance(receiver, pykka.ActorRef):
                self._has_actor_stopped = True
                _logger.warning("subscription ended, its actor has stopped actor=%s", receiver)
                self._unsubscribe()
            elif self._failures < 10 or _is_power_of_ten(self._failures):
                _logger.exception("a subscriber raised an exception name=%s failures=%d", self._name, self._failures)


def _is_power_of_ten(count: int) -> bool:
    """Check whether a repeated failure is logged this time."""
    return str(count).rstrip("0") == "1"
