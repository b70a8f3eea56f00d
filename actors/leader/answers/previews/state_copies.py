"""Copies the whole state for a backup. A copy can be larger than a message, so it is sent in parts."""

from collections.abc import Generator
from typing import Any

from ....messages import Message
from ....system import Timer
lazy from ...leading_node import LeadingNode

PART_BYTES = 4 << 20
KEEP_S = 60.0
"""A copy is dropped if nobody has read it for this time."""


class ForgetCopy(Message, frozen=True, kw_only=True, gc=False):
    """Sent by the node to itself when nobody has read the copy for KEEP_S."""


class BackupCopies:
    """The last copy that was made on one node."""

    def __init__(self, leader: LeadingNode) -> None:
        self._leader = leader
        self._index = self._term = 0
        self._data = b""
        self._timer: Timer | None = None

    def copy_state(self) -> Generator[None, None, dict[str, Any]]:
        """Copy the state in steps, and return the first part. No entries are applied in the meantime."""
        leader = self._leader
        leader.hold_applying()
        try:
            # A snapshot from a new leader may replace the state in the meantime, but not what is being copied.
            index, term = leader.applied, leader.raft.snapshot_at(leader.applied).term
            data = bytes((yield from leader.snapshot_slices()))
            self._index, self._term, self._data = index, term, data
        finally:
            leader.resume_applying()
        return self._slice_copy(0)

    def read_part(self, index: int, offset: int) -> dict[str, Any] | None:
        """Return the bytes from `offset` on, or None if the copy of this index does not exist any more."""
        return self._slice_copy(offset) if index == self._index and self._data else None

    def _slice_copy(self, offset: int) -> dict[str, Any]:
        if self._timer is not None:
            self._timer.cancel()
        self._timer = self._leader.context.after(KEEP_S, ForgetCopy())
        data = self._data[offset : offset + PART_BYTES]
        return {"version": self._index, "term": self._term, "size": len(self._data), "data": data}

    def forget_copy(self, _: ForgetCopy) -> None:
        self._data = b""
