"""Lets the reports that answer the same assignments share a log entry.

Nodes answer within milliseconds of each other. If the first answer began a round, the others would have to wait for
its commit, and then need another one.
"""

from ...system import Timer
from ...units import NS_PER_MS
from ..leading_node import LeadingNode

MAX_WAIT_NS = 10 * NS_PER_MS


class AwaitedReports:
    """Decides when reports trigger a round. A round that has another cause does not wait for any report."""

    def __init__(self, leader: LeadingNode) -> None:
        self._leader = leader
        self._nodes: set[str] = set()  # Never iterated.
        self._until_ns = 0
        """After this time, these nodes are no longer awaited."""
        self._timer: Timer | None = None

    def expect_report(self, node: str) -> None:
        now_ns = self._leader.context.now_ns()
        if now_ns >= self._until_ns or not self._nodes:
            self._nodes.clear()
            self._until_ns = now_ns + MAX_WAIT_NS
        self._nodes.add(node)

    def note_report(self, node: str) -> None:
        self._nodes.discard(node)

    def request_round(self) -> None:
        """Request a round now, or for the time at which the missing reports are late."""
        wait_ns = self._until_ns - self._leader.context.now_ns()
        if not self._nodes or wait_ns <= 0:
            self._leader.look_again()
        elif self._timer is None:
            self._timer = self._leader.look_later(wait_ns)

    def note_round(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
