"""RequestReader: answers questions about the request log. It has its own thread, so that a search delays no route."""

from pathlib import Path
from typing import Any

from ...messages import NodeAnswer
from ...messages.request_log import CountRequests, ReadRequests
from ...system import Actor
from .reading import read_counts, read_page


class RequestReader(Actor):
    """Searches the request log in `folder`, which is None if the log is turned off."""

    dedicated_thread = True

    def __init__(self, folder: Path | None) -> None:
        super().__init__()
        self._folder = folder

    def on_receive(self, message: Any) -> None:
        """Handle a message according to its class."""
        value: object
        match message:
            case ReadRequests():
                try:
                    value = read_page(self._folder, message)
                except OSError as error:
                    self.context.log.warning("the request log cannot be read reason=%s", error)
                    value = None
            case CountRequests():
                value = read_counts(self._folder, message)
            case _:
                return
        self.context.send(message.reply_to, NodeAnswer(ref=message.ref, node=message.name, value=value))
