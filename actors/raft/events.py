"""The input of a member (messages and events) and its output (Ready), all of them values.

The terms come from Ongaro's dissertation ("Consensus: Bridging Theory and Practice", 2014). All values are
immutable and acyclic, so the garbage collector can ignore them (gc=False).
"""

from typing import Protocol

import msgspec

from .membership import Membership

NEVER_NS = 2**62
"""A deadline that is never reached, as for a member that waits to be added and has nothing to do until then."""

NO_OP = b""
"""The payload of the entry with which a leader starts its term (§6.4)."""

FIRST_APPLICATION = b"\x01"
"""The lowest payload of an application. Membership changes start with a zero byte."""


def is_application(payload: bytes) -> bool:
    """Whether a payload belongs to the application, and not to a new leader or a membership change."""
    return payload >= FIRST_APPLICATION


class RandomStream(Protocol):
    """The only source of randomness of a member. Implemented by `random.Random`."""

    def random(self) -> float: ...


class CommittedConflict(Exception):
    """A leader's message contradicts a committed entry: a file was modified or replaced by an older copy, or there is
    a bug. The caller must stop the member and keep its storage, and ignore the result of this step."""


# --- Messages between members ---------------------------------------------------------------------------------------


class Message(msgspec.Struct, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """The fields of all messages between members. Messages of other clusters are dropped and counted."""

    cluster: str
    sender: str
    to: str
    term: int
    incarnation: int
    """The incarnation of the sender, which counts its starts. Messages of earlier incarnations are dropped."""


class PreVoteRequest(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """Asks whether the recipient would vote for the sender in term + 1. Changes no term or vote (§9.6)."""

    last_index: int
    last_term: int
    round: int
    """The number of the round, so that a late answer does not count for the next one."""


class PreVoteReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    granted: bool
    round: int


class VoteRequest(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    last_index: int
    last_term: int
    transfer: bool = False
    """The leader requested this election, so voters respond although they hear from a leader (§3.10)."""


class VoteReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    granted: bool


class Append(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """AppendEntries. Without entries, it is the heartbeat, and checks whether the logs match up to prev_index."""

    prev_index: int
    prev_term: int
    terms: tuple[int, ...]
    payloads: tuple[bytes, ...]
    commit: int
    round: int
    """The number of the leader's confirmation round for reads, which the reply repeats."""
    memberships: tuple[int, ...] = ()
    """The indexes of membership changes among the entries, so that the recipient need not examine every payload."""


class AppendReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    success: bool
    match: int
    """On success, the index up to which the log matches the leader's and is durable. On failure, the rejected
    prev_index."""
    round: int
    hint_index: int = 0
    """For a rejection: the last index that may still match, and its term, so that the leader goes back by terms
    instead of entries."""
    hint_term: int = 0


class InstallSnapshot(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """A part of the leader's snapshot, for a member that needs entries which are no longer in the leader's log
    (§5.3).

    Parts with the same sender, term and index belong together.
    """

    index: int
    snapshot_term: int
    """The term of the entry at index."""
    membership: Membership
    """The membership at index."""
    total: int
    """The total size of the snapshot in bytes."""
    offset: int
    data: bytes


class InstallSnapshotReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """How much of the snapshot has arrived. An AppendReply confirms its installation."""

    index: int
    received: int
    """The number of bytes from the beginning without a gap."""


class TimeoutNow(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """The leader transfers its leadership: the recipient starts an election immediately (§3.10)."""


class ForwardedProposal(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    """An unused message: no version sends it or its reply, and both are ignored. They only remain because they are part
    of the message format."""

    payloads: tuple[bytes, ...]
    ref: int


class ForwardedReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    ref: int
    asked_by: int
    at_term: int = 0
    index: int = 0
    count: int = 0
    reason: str = ""
    leader: str | None = None


class ReadIndexRequest(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    batch: int


class ReadIndexReply(Message, frozen=True, kw_only=True, gc=False, array_like=True, tag=True):
    batch: int
    index: int
    """The index that must be applied before the reads can be answered. 0: the recipient of the request does not lead.
    """


PeerMessage = (
    PreVoteRequest
    | PreVoteReply
    | VoteRequest
    | VoteReply
    | Append
    | AppendReply
    | InstallSnapshot
    | InstallSnapshotReply
    | TimeoutNow
    | ForwardedProposal
    | ForwardedReply
    | ReadIndexRequest
    | ReadIndexReply
)


# --- Events from the member's own process --------------------------------------------------------------------------


class DeadlineReached(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Tells the member that time has passed. Extra events of this kind are harmless."""


class Propose(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Add application entries to the log. They must not be empty or start with a zero byte. Answered by Accepted or
    Refused."""

    payloads: tuple[bytes, ...]
    ref: int = 0


class ReadRequest(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Asks which index must be applied before a read of the state is linearizable. Answered by ReadReady or
    ReadFailed."""

    ref: int


class StorageDone(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The write with this `Persist.done` is durable, and so are all previous ones."""

    term: int
    index: int
    sequence: int
    incarnation: int
    """The incarnation of the member. The numbering of writes starts again with each one."""


class SnapshotTaken(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A snapshot of the state machine after the entry at `index` is durable, and the storage has deleted the entries
    below `keep_from`.

    `Raft.snapshot_at(index)` creates this event.
    """

    index: int
    term: int
    """The term of the entry at index."""
    membership: Membership
    """The membership at index."""
    keep_from: int
    incarnation: int
    """The incarnation that took the snapshot. The event is ignored if it comes from an earlier incarnation."""


class SnapshotInstalled(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The snapshot in `Ready.install` is durable, and the state machine has been restored from it."""

    index: int
    term: int
    incarnation: int
    """The incarnation that installs it."""


class SnapshotChunk(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The data for a SnapshotChunkRequest. There is no answer if the snapshot no longer exists."""

    peer: str
    index: int
    offset: int
    data: bytes
    total: int
    """The total size of the snapshot in bytes."""


class AddLearner(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    member: str
    ref: int = 0


class PromoteLearner(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    member: str
    ref: int = 0


class RemoveMember(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    member: str
    ref: int = 0


class ChangeMembership(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Change the membership to exactly these voters and learners. Several voters change at once through joint consensus
    (§4.3), and a new voter must be a learner first.

    Accepted means that the change has started. It completes by itself, under this leader or a later one.
    """

    voters: tuple[str, ...]
    learners: tuple[str, ...] = ()
    ref: int = 0


class TransferLeadership(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Transfer leadership to a voter (None: the most up-to-date one). Answered by Refused if it fails, and by
    SteppedDown if it succeeds."""

    target: str | None = None
    ref: int = 0


class ForgetLeader(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A hint that the leader is gone, for example because its connection was closed. A follower can then vote for
    another member before the timeout. Ignored by leaders, candidates and members with leases."""

    campaign: bool = False
    """Whether the follower also asks for pre-votes immediately. Otherwise, its deadline stays the same."""


Event = (
    PeerMessage
    | DeadlineReached
    | Propose
    | ReadRequest
    | StorageDone
    | SnapshotTaken
    | SnapshotInstalled
    | SnapshotChunk
    | AddLearner
    | PromoteLearner
    | RemoveMember
    | ChangeMembership
    | TransferLeadership
    | ForgetLeader
)


# --- The result of a step


class HardState(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What a member must never forget besides its log."""

    term: int = 0
    voted_for: str | None = None


class Persist(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Write the hard state if there is one, remove the log from first_index on, and append the entries."""

    hard_state: HardState | None
    first_index: int
    terms: tuple[int, ...]
    payloads: tuple[bytes, ...]
    done: StorageDone


class Snapshot(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The state machine after the entry at `index`, which replaces all entries up to there (§5)."""

    index: int
    term: int
    """The term of the entry at index."""
    membership: Membership
    """The membership at index."""
    data: bytes


class SnapshotChunkRequest(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Asks the caller to read a part of this member's snapshot at `index` for `peer`, and to pass it to `step` as a
    SnapshotChunk."""

    peer: str
    index: int
    offset: int
    size: int


class Apply(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """Committed entries in order, each returned exactly once. `is_application` tells the application's entries
    from Raft's own."""

    first_index: int
    terms: tuple[int, ...]
    payloads: tuple[bytes, ...]


class ReadReady(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The read can be answered once everything up to index has been applied here."""

    ref: int
    index: int


class ReadFailed(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    ref: int
    reason: str
    leader: str | None


class Accepted(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """A proposal is in the leader's log, which may be on another member, but not committed yet."""

    ref: int
    term: int
    index: int
    count: int


class Refused(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    ref: int
    reason: str
    leader: str | None


class BecameLeader(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    term: int


class SteppedDown(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """This member led in `term` and no longer does."""

    term: int
    reason: str


class LeaderKnown(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    term: int
    leader: str | None


class MembershipChanged(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """The membership has changed on this member. A change takes effect when it is appended, so it may still be
    reverted (§4.1)."""

    membership: Membership


Change = BecameLeader | SteppedDown | LeaderKnown | MembershipChanged


class Ready(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What the caller of a step has to do, in this order.

    1. install             start to write this snapshot; drop entries that were not applied yet, and restore the state
                           machine; once it is durable `step(SnapshotInstalled)`, before any later write's `done`.
    2. persist             start to write it; all writes, including the snapshot's, stay in order.
    3. send                immediately, without waiting for the write.
    4. send_after_durable  only after `persist` is durable (never set without one); then `step(persist.done)`.
    5. apply               pass the entries to the state machine, in order; may happen before the write is durable.
    6. reads, accepted, refused, changes    inform whoever asked.
    7. chunks              read these parts of the own snapshot; step a SnapshotChunk for each.
    8. deadline_ns         call `step(now, DeadlineReached())` by then; earlier calls are harmless.

    Several writes can be combined: the `done` of the last one confirms all previous ones. A member with
    `saves_at_once` counts its writes within the step: they are durable before 3., nothing waits for them, and `done`
    is not passed to `step`.
    """

    persist: Persist | None = None
    send: tuple[PeerMessage, ...] = ()
    send_after_durable: tuple[PeerMessage, ...] = ()
    apply: Apply | None = None
    reads: tuple[ReadReady | ReadFailed, ...] = ()
    accepted: tuple[Accepted, ...] = ()
    refused: tuple[Refused, ...] = ()
    changes: tuple[Change, ...] = ()
    install: Snapshot | None = None
    chunks: tuple[SnapshotChunkRequest, ...] = ()
    deadline_ns: int
    tells: bool = False
    """Whether there is anything to do for items 1, 6 or 7 above, which is rare."""
