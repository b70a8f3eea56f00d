"""Notifier: sends messages to URLs. It has its own thread, because receivers may take time to answer."""

from typing import Any, Protocol

from ..messages import Deliver, NodeAnswer
from ..system import Actor


class Sender(Protocol):
    """How messages leave this machine."""

    def deliver(self, message: Deliver) -> str:
        """Send a message, and return why it did not arrive, without secrets. The result is empty if it did."""


class Notifier(Actor):
    """Delivers each message, and answers whether it has arrived."""

    dedicated_thread = True

    def __init__(self, sender: Sender) -> None:
        super().__init__()
        self._sender = sender

    def on_receive(self, message: Any) -> None:
        """Deliver a `Deliver` message, and ignore everything else."""
        if isinstance(message, Deliver):
            answer = NodeAnswer(ref=message.ref, node=self.context.name, value=self._sender.deliver(message))
            self.context.send(message.reply_to, answer)
