"""Decides when a member takes a snapshot.

A snapshot is due once the log has grown by a number of entries or bytes. It is due earlier after many costly entries,
because a restart has to apply every entry since the last snapshot again.
"""

from ..raft.config import RaftConfig
from ..raft.core import Raft

MAX_GROWTH_WHILE_SENDING = 4
"""While a follower receives a snapshot, the next one waits until the log has grown to this many times its usual size.
"""
MIN_COSTLY_ENTRIES = 200
BYTES_PER_COSTLY_ENTRY = 4096
"""With a large state, an early snapshot needs one costly entry per page (this many bytes) of the last snapshot. Each
commit also writes at least a page, so early snapshots write at most about as much as the log does."""
ROWS_PER_COSTLY_ENTRY = 10
"""An early snapshot also needs one costly entry per this many rows. The state may have grown far beyond its last
snapshot, and encoding it takes time and memory for each row."""


class SnapshotPolicy:
    """Counts how much a member has applied since its last snapshot."""

    def __init__(self, config: RaftConfig) -> None:
        self._config = config
        self.bytes_at_snapshot = 0
        """How many bytes the member had applied at its last snapshot."""
        self._costly_entries = 0
        self._due_costly_entries = MIN_COSTLY_ENTRIES
        # Most entries are far from the next snapshot, so the member checks these three before it calls `is_due`.
        # The two limits only grow, so outdated values cause an unnecessary call at worst.
        self.due_index = 0
        self.due_bytes = 0
        self.is_due_early = False

    def is_due(self, raft: Raft, applied: int, bytes_applied: int) -> bool:
        """Check whether to take a snapshot after the entry with the index `applied`."""
        config = self._config
        self.due_index = raft.snapshot_index + config.snapshot_entries
        self.due_bytes = self.bytes_at_snapshot + config.snapshot_bytes
        if applied < self.due_index and bytes_applied < self.due_bytes and not self.is_due_early:
            return False
        new_entries = applied - raft.snapshot_index
        if new_entries <= 0 or raft.installing:
            return False
        if not raft.base_membership.voters and not raft.membership_at(applied).voters:
            return False  # A learner that has not applied its own addition would save a snapshot without voters.
        # A follower that is receiving a snapshot would have to start again with the newer one. The wait is limited,
        # because the follower may be slow, or fail repeatedly.
        is_overdue = (
            new_entries >= MAX_GROWTH_WHILE_SENDING * config.snapshot_entries
            or bytes_applied - self.bytes_at_snapshot >= MAX_GROWTH_WHILE_SENDING * config.snapshot_bytes
        )
        return is_overdue or not raft.is_sending_snapshot

    def count_costly_entry(self, rows: int) -> None:
        """Note that the last entry would noticeably delay a restart, and how many rows the state now has."""
        self._costly_entries += 1
        self.is_due_early = self._costly_entries >= max(self._due_costly_entries, rows // ROWS_PER_COSTLY_ENTRY)

    def note_snapshot(self, size_bytes: int, bytes_applied: int) -> None:
        """Begin to count towards the next snapshot."""
        self.bytes_at_snapshot = bytes_applied
        self._costly_entries = 0
        self._due_costly_entries = max(MIN_COSTLY_ENTRIES, size_bytes // BYTES_PER_COSTLY_ENTRY)
        self.is_due_early = False
