"""Resets TCP connections in several attempts, because a client that misses the only one would wait forever.

Linux answers an unexpected SYN only once in 0.5 s for each connection (`tcp_invalid_ratelimit`), and a SYN-ACK that was
repeated during the handshake already uses up that answer.
"""

from __future__ import annotations

import time

from . import flows
from .flows import Flow

_AGAIN_AFTER_S = (0.6, 2.0)


class Resets:
    """The attempts that are still to come."""

    def __init__(self) -> None:
        self._attempts: list[tuple[float, list[Flow]]] = []

    @property
    def next_s(self) -> float:
        """The time at which `repeat` has to be called."""
        return min((due_s for due_s, _ in self._attempts), default=float("inf"))

    def begin(self, ended: list[Flow]) -> None:
        """Make the first attempt to reset these connections."""
        for flow in ended:
            flows.forget(flow)
            flows.provoke_reset(flow)
        if ended:
            now_s = time.monotonic()
            self._attempts += [(now_s + after_s, ended) for after_s in _AGAIN_AFTER_S]

    def repeat(self) -> None:
        """Make the attempts that are due. A client that has connected again from the same port is left alone."""
        now_s = time.monotonic()
        due = {flow for due_s, ended in self._attempts if due_s <= now_s for flow in ended}
        self._attempts = [(due_s, ended) for due_s, ended in self._attempts if due_s > now_s]
        in_use = {flow.key for flow in flows.forwarded()} if due else set()
        for flow in due:
            if flow.key not in in_use:
                flows.provoke_reset(flow)
