"""Counts what passes through a published port. HTTP/1 answers have a status, and begin some time after the request."""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from itertools import accumulate
from typing import Any

_BOUNDS_S = (0.005, 0.025, 0.1, 0.25, 1.0, 2.5, 10.0)
_CLASS = 9
"""Where the class of its status is in an answer: `HTTP/1.1 200 OK`"""
_SERVER_ERROR = ord("5")
_RETRIES_S = 0.3
"""Web servers repeat a request after a hang-up, so all hang-ups within this time count as one."""


class Traffic:
    """The counts of one port since it was opened for its service."""

    __slots__ = (
        *("answers", "by_replica", "connections", "hung_up_at", "received", "refused"),
        *("sent", "took_s", "unanswered", "unserved"),
    )

    def __init__(self) -> None:
        self.connections = 0
        self.unserved = 0
        """Clients that got no replica."""
        self.refused = 0
        """Attempts to connect to a replica that have failed."""
        self.unanswered = 0
        """HTTP requests whose answer is overdue, or whose connection has ended without one."""
        self.received = self.sent = 0
        """Bytes from clients, and to them, on connections that have ended."""
        self.answers = {kind: [0] * (len(_BOUNDS_S) + 1) for kind in b"2345"}
        """For each class, how many answers began within each bound, and later. Interim ones (1xx) do not count."""
        self.took_s = 0.0
        self.by_replica: defaultdict[tuple[str, int], list[int]] = defaultdict(lambda: [0, 0])
        """The good answers and the errors of each address, since they were last taken."""
        self.hung_up_at: dict[tuple[str, int], float] = {}

    def count_for_replica(self, address: tuple[str, int], head: bytearray) -> None:
        """Count an answer of a replica, also to a client of another host."""
        if len(head) > _CLASS and head[_CLASS] in self.answers:
            self.by_replica[address][head[_CLASS] == _SERVER_ERROR] += 1

    def count_hang_up(self, address: tuple[str, int], now: float) -> None:
        """Count as an error that a replica has closed a new connection instead of answering its request."""
        if address not in self.hung_up_at or now - self.hung_up_at[address] >= _RETRIES_S:
            self.hung_up_at[address] = now
            self.by_replica[address][1] += 1

    def take_replica_counts(self) -> list[tuple[str, int, int, int]]:
        """Return the host, port, good answers and errors of each replica, and count from 0 again."""
        counts = [(*address, good, errors) for address, (good, errors) in self.by_replica.items()]
        self.by_replica.clear()
        self.hung_up_at.clear()
        return counts

    def answered(self, head: bytearray, took_s: float) -> None:
        """An answer with this beginning has begun, so long after the end of the request."""
        counts = self.answers.get(head[_CLASS]) if len(head) > _CLASS else None
        if counts is not None:
            counts[bisect_left(_BOUNDS_S, took_s)] += 1
            self.took_s += took_s

    def add(self, other: Traffic) -> None:
        """The same port, on another address."""
        for name in ("connections", "unserved", "refused", "unanswered", "received", "sent", "took_s"):
            setattr(self, name, getattr(self, name) + getattr(other, name))
        for kind, counts in other.answers.items():
            self.answers[kind] = [mine + its for mine, its in zip(self.answers[kind], counts, strict=True)]

    def view(self) -> dict[str, Any]:
        """Ready for JSON. `took` is the number of answers that began within each time in seconds."""
        within = accumulate([sum(counts) for counts in zip(*self.answers.values(), strict=True)])
        return {
            "connections": self.connections,
            "unserved": self.unserved,
            "refused": self.refused,
            "unanswered": self.unanswered,
            "received": self.received,
            "sent": self.sent,
            "answers": {f"{kind:c}xx": sum(counts) for kind, counts in self.answers.items()},
            "took": dict(zip((*map(str, _BOUNDS_S), "+Inf"), within, strict=True)),
            "took_s": self.took_s,
        }
