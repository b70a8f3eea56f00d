"""The timeouts and limits of a member."""

import msgspec


class RaftConfig(msgspec.Struct, frozen=True, kw_only=True):
    """The settings of Raft, which all members of a cluster share. Times are in milliseconds, and sizes in bytes."""

    heartbeat_ms: int = 100
    election_min_ms: int = 400
    election_max_ms: int = 800
    """A follower waits for its leader for a random time between these two, which is drawn again at each reset (§3.4).
    """
    commit_notice_ms: int = 20
    """Followers learn about a commit after at most this time, or with the next entry."""
    pre_vote: bool = True
    check_quorum: bool = True
    """A leader without answers from a quorum for election_max_ms steps down, and members that hear from a leader do
    not vote."""
    lease_reads: bool = False
    """A leader that a quorum has just answered serves reads without asking again (§6.4.1). Requires check_quorum, and
    clocks whose speeds differ by no more than clock_drift. Otherwise, reads may be outdated."""
    unconfirmed_reads: bool = False
    """A leader answers reads without any message, so that they do not change a simulated run. This is only correct if
    all members share a virtual clock, and readers ask the newest leader, as the front door of a cluster does."""
    clock_drift: float = 0.1
    """The maximum relative difference between the speeds of two members' clocks."""
    max_inflight_messages: int = 128
    max_inflight_bytes: int = 8 << 20
    """The maximum amount in flight to one follower. After a rejection, it is one message, and doubles with each
    success."""
    max_batch_entries: int = 4096
    max_batch_bytes: int = 1 << 20
    """The maximum size of a message. A larger entry is sent alone."""
    max_uncommitted_bytes: int = 64 << 20
    """The maximum amount that is not committed, or not durable on the leader itself. Beyond it, the leader rejects
    proposals. Each entry counts 64 bytes in addition to its payload."""
    storage_patience_ms: int = 5_000
    """If the leader's own storage has completed nothing for this long although there is something to write, the
    leader transfers its leadership, once. If no other voter takes over, it continues."""
    max_snapshot_inflight_bytes: int = 1 << 20
    snapshot_chunk_bytes: int = 256 << 10
    """The maximum number of a snapshot's bytes in flight to one follower, and the maximum size of one chunk."""
    snapshot_entries: int = 10_000
    snapshot_bytes: int = 64 << 20
    """A snapshot is due after applying this much since the last one. At four times this amount, it is taken even if a
    follower is still receiving the last one and has to start again."""
    keep_entries: int = 2_000
    keep_bytes: int = 16 << 20
    """The number of entries before a snapshot that stay in the log, and the limit for the total size of their payloads.
    A follower that lacks only these entries needs no snapshot."""
    caught_up_entries: int = 256
    """A learner can become a voter if it lacks at most this many entries."""

    def __post_init__(self) -> None:
        if not 0 < self.heartbeat_ms < self.election_min_ms <= self.election_max_ms:
            raise ValueError(
                "timeouts must satisfy 0 < heartbeat_ms < election_min_ms <= election_max_ms, not "
                f"{self.heartbeat_ms}, {self.election_min_ms}, {self.election_max_ms}"
            )
        if self.lease_reads and not (self.check_quorum and 0 <= self.clock_drift < 1):
            raise ValueError(f"lease_reads needs check_quorum, and a clock_drift from 0 to 1, not {self.clock_drift}")
        if not 0 < self.snapshot_chunk_bytes <= self.max_snapshot_inflight_bytes:
            raise ValueError(
                "a snapshot's pieces must satisfy 0 < snapshot_chunk_bytes <= max_snapshot_inflight_bytes, not "
                f"{self.snapshot_chunk_bytes}, {self.max_snapshot_inflight_bytes}"
            )


RAFT_BETWEEN_HOSTS = RaftConfig(heartbeat_ms=500, election_min_ms=1_400, election_max_ms=2_000)
"""The settings for clusters that span hosts. Real replicas compete with their server for the processors, so heartbeats
are infrequent, and may be 0.9 s late. A leader whose process ends is still replaced at once, because its connections
close."""
