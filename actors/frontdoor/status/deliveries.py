"""Hands messages to the Notifier of this host, and remembers which receivers do not answer."""

from collections.abc import Callable
from functools import partial

from ...messages import NOTIFIER, Deliver
from ...problems.told import json_of, text_of
from ...state.values.notifications import Notification, Receiver, title_of
from ...system import Promise
from ...system.backoff import Backoff
from ..base.part import PartContext

ANSWER_S = 60.0
"""How long a message may take, including the wait for earlier messages."""
BACKOFF = Backoff(first_s=(10.0,), longest_s=3_600.0)


class Deliveries:
    """Sends messages, and backs off after failures. Receivers are identified by their URLs, so that a corrected URL is
    tried at once."""

    def __init__(self, shared: PartContext) -> None:
        self._door, self._questions = shared.door, shared.questions
        self._sending: dict[str, None] = {}
        self._failed: dict[str, tuple[float, Backoff]] = {}
        """For each failing URL, when its failures began, and when the next attempt is due."""

    def attempt(self, receiver: Receiver, notification: Notification | None, done: Callable[[str], object]) -> None:
        """Send a notification, unless another message is on its way to the receiver, or the pause after a failure is
        not over. Heartbeats ignore that pause. `done` receives the reason if the delivery fails."""
        context, url = self._door.context, receiver.url
        since_s, backoff = self._failed.get(url, (context.now(), BACKOFF))
        is_early = url in self._failed and not receiver.is_heartbeat and not backoff.is_due(context.now_ns())
        if url in self._sending or is_early:
            return

        def answered(answer: Promise) -> None:
            del self._sending[url]
            if answer.value:
                self._failed[url] = since_s, backoff.failed(context.now_ns())
            else:
                self.forget(receiver)
            done(answer.value)

        self._sending[url] = None
        self.send(receiver, notification).on_settled(answered)

    def failing_s(self, receiver: Receiver) -> float:
        """For how long all attempts have failed."""
        failed = self._failed.get(receiver.url)
        return 0.0 if failed is None else self._door.context.now() - failed[0]

    def forget(self, receiver: Receiver) -> None:
        """Forget a receiver's failures, so that they no longer delay the next attempt."""
        self._failed.pop(receiver.url, None)

    def send(self, receiver: Receiver, notification: Notification | None) -> Promise[str]:
        """Send a notification. The promise resolves to the reason if it did not arrive, and otherwise to an empty
        string. Without a notification, the URL is only checked, unless the receiver is a heartbeat."""
        message = partial(Deliver, url=receiver.url, is_heartbeat=receiver.is_heartbeat)
        if notification is not None and not receiver.is_heartbeat:
            message = partial(
                message,
                title=title_of(notification),
                text=text_of(notification),
                is_good=notification.state != "problem",
                json=json_of(notification),
            )
        late = f"it was not sent within {ANSWER_S:g} s"
        return self._questions.ask_one(NOTIFIER, message, ANSWER_S, late)
