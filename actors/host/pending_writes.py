"""Repeats the writes of the Host that a full or read-only disk has refused, while the Host continues from memory."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass

from ..messages import Message
from ..storage.base import StorageBroken
from ..system import Context

RETRY_S = 2.0

Write = Callable[[], None]
"""Stores the present state of something, so only its last call matters. Raises StorageBroken."""


@dataclass(frozen=True, kw_only=True)
class WriteFile:
    """Asks the Host to carry out a write, and to retry it until it succeeds, so that a frozen disk does not block the
    sender. Like HostCluster, it contains an object, and so is not a `Message`."""

    write: Write


class RetryWrites(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the Host to itself when it is time to retry the failed writes."""


class PendingWrites:
    """The writes that have failed, in the order of their first attempts."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._writes: dict[Write, None] = {}
        self._is_waiting = False

    def attempt(self, write: Write) -> None:
        """Write now, and again later if that fails."""
        with self.repeating(write):
            write()

    @contextmanager
    def repeating(self, write: Write) -> Iterator[None]:
        """Wrap a block that ends with this write. If it fails, only the write is retried later, not the whole block."""
        try:
            yield
        except StorageBroken as error:
            if write not in self._writes:
                self._context.log.error("write postponed reason=%s", error)
            self._writes[write] = None
            if not self._is_waiting:
                self._is_waiting = True
                self._context.after(RETRY_S, RetryWrites())
        else:
            self._writes.pop(write, None)

    def retry(self) -> None:
        """Attempt all pending writes again."""
        self._is_waiting = False
        for write in tuple(self._writes):
            self.attempt(write)
