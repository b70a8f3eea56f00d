"""Linearizable reads without a log entry: ReadIndex, in batches, on any member (§6.4).

A leader stores its commit index, confirms by a round of heartbeats that it still leads, and answers the read once
that index has been applied. All reads that arrive during a round share the next one.
"""

from collections import deque

from . import replication
from .events import NEVER_NS, ReadFailed, ReadIndexReply, ReadIndexRequest, ReadReady, ReadRequest
from .membership import reached_by_majority
lazy from .core import Raft


class Reads:
    """The reads that wait for an index. Each is identified by (member, its batch number), or by (None, ref) if it was
    requested on this member."""

    __slots__ = ("waiting", "confirming", "index", "round", "asked", "unasked", "batch")

    def __init__(self, incarnation: int) -> None:
        self.waiting: list[tuple[str | None, int]] = []
        self.confirming: list[tuple[str | None, int]] = []
        self.index = 0
        """The index for the reads that are being confirmed, which is known when their round starts."""
        self.round = 0
        self.asked: tuple[int, ...] = ()
        """On a follower: the reads that it has asked the leader about. `unasked` holds the reads for its next
        request."""
        self.unasked: list[int] = []
        # Incarnations never share numbers, so a late answer to an earlier one is ignored.
        self.batch = incarnation << 32


class Lease:
    """The time during which no other leader can be elected, because a quorum has heard from this leader and refuses to
    vote (§6.4.1).

    It is measured from the time when a round was sent, not from its answers, because the voters' timeouts may start
    then.
    """

    __slots__ = ("length_ns", "until_ns", "is_void", "rounds")

    def __init__(self, length_ns: int) -> None:
        self.length_ns = length_ns
        self.rounds: deque[tuple[int, int]] = deque()
        """(round, the time when it was sent), oldest first. Rounds that a quorum has answered are removed."""
        self.begin()

    def begin(self) -> None:
        self.until_ns = -NEVER_NS
        self.is_void = False
        self.rounds.clear()

    def answered(self, up_to: int) -> None:
        rounds = self.rounds
        while rounds and rounds[0][0] <= up_to:
            self.until_ns = rounds.popleft()[1] + self.length_ns


def on_read_request(raft: Raft, event: ReadRequest) -> None:
    if raft.is_leader:
        _wait(raft, None, event.ref)
    elif raft.leader is None:
        raft.news.append(ReadFailed(ref=event.ref, reason="no leader", leader=None))
    else:
        raft.reads.unasked.append(event.ref)
        if not raft.reads.asked:
            _ask_leader(raft)


# --- The leader ---


def on_read_index_request(raft: Raft, message: ReadIndexRequest) -> None:
    if raft.is_leader:
        _wait(raft, message.sender, message.batch)
    else:
        _answer(raft, message.sender, message.batch, 0)


def _wait(raft: Raft, asker: str | None, number: int) -> None:
    raft.reads.waiting.append((asker, number))
    start_round(raft)


def start_round(raft: Raft) -> None:
    """Start a round of heartbeats that confirms, for all waiting reads at once, that this member still leads.

    A new leader does not know what was committed before its term until an entry of its own is committed (§6.4), so it
    waits for that first.
    """
    reads = raft.reads
    if not reads.waiting or reads.confirming or not raft.has_committed_own_term:
        return
    if raft.config.lease_reads and raft.now_ns < raft.lease.until_ns and not raft.lease.is_void:
        served, reads.waiting = reads.waiting, []
        for asker, number in served:
            _answer(raft, asker, number, raft.commit_index)
        return
    reads.confirming, reads.waiting = reads.waiting, []
    reads.index = raft.commit_index
    if not raft.config.lease_reads:
        raft.round += 1
    replication.broadcast_heartbeat(raft)
    reads.round = raft.round
    confirm(raft)


def number_round(raft: Raft) -> None:
    """Number a new round of heartbeats for the lease, and remember when it was sent until a quorum has answered it."""
    raft.round += 1
    raft.lease.rounds.append((raft.round, raft.now_ns))
    if raft.membership.is_quorum((raft.member,)):
        raft.lease.answered(raft.round)  # A single voter needs no answers.


def confirm(raft: Raft) -> None:
    """Answer the reads that are being confirmed, once a quorum has answered their round. That proves that there was no
    other leader when the round started."""
    reads = raft.reads
    if raft.config.lease_reads:
        raft.lease.answered(_answered_round(raft))
    if not reads.confirming or _answered_round(raft) < reads.round:
        return
    confirmed, reads.confirming = reads.confirming, []
    for asker, number in confirmed:
        _answer(raft, asker, number, reads.index)
    start_round(raft)


def _answered_round(raft: Raft) -> int:
    """The newest round that a quorum has answered, including this leader."""
    raft.own.round = raft.round
    return min([reached_by_majority([progress.round for progress in voters]) for voters in raft.voter_sets])


def _answer(raft: Raft, asker: str | None, number: int, index: int) -> None:
    if asker is None:
        raft.news.append(ReadReady(ref=number, index=index))
        return
    raft.out.append(
        ReadIndexReply(
            cluster=raft.cluster,
            sender=raft.member,
            to=asker,
            term=raft.term,
            incarnation=raft.incarnation,
            batch=number,
            index=index,
        )
    )


def fail_as_leader(raft: Raft, leader: str | None) -> None:
    """Fail all unconfirmed reads, because this member no longer leads."""
    reads = raft.reads
    for asker, number in reads.confirming + reads.waiting:
        if asker is None:
            raft.news.append(ReadFailed(ref=number, reason="the leader changed", leader=leader))
        else:
            _answer(raft, asker, number, 0)
    reads.confirming, reads.waiting = [], []


# --- All other members ---


def _ask_leader(raft: Raft) -> None:
    reads = raft.reads
    assert raft.leader is not None, "a read is only asked of a leader"
    reads.asked, reads.unasked = tuple(reads.unasked), []
    reads.batch += 1
    raft.give_up_ns = raft.now_ns + raft.config.election_max_ms * 1_000_000
    raft.out.append(
        ReadIndexRequest(
            cluster=raft.cluster,
            sender=raft.member,
            to=raft.leader,
            term=raft.term,
            incarnation=raft.incarnation,
            batch=reads.batch,
        )
    )


def on_read_index_reply(raft: Raft, message: ReadIndexReply) -> None:
    """Handle the leader's answer to this member's reads. The read index also advances the commit index, so that the
    reads need not wait for the next heartbeat."""
    reads = raft.reads
    if message.batch != reads.batch or not reads.asked:
        return
    if message.index:
        replication.learn_commit(raft, message.index)
        raft.news.extend([ReadReady(ref=ref, index=message.index) for ref in reads.asked])
    else:
        _fail(raft, reads.asked, "not leader")
    reads.asked, raft.give_up_ns = (), NEVER_NS
    if reads.unasked and raft.leader is not None:
        _ask_leader(raft)


def give_up(raft: Raft) -> None:
    """Fail the reads of a follower, because its request to the leader or the answer was lost."""
    fail_as_follower(raft, "the leader did not answer")


def fail_as_follower(raft: Raft, reason: str) -> None:
    reads = raft.reads
    _fail(raft, reads.asked + tuple(reads.unasked), reason)
    reads.asked, reads.unasked, raft.give_up_ns = (), [], NEVER_NS


def _fail(raft: Raft, refs: tuple[int, ...], reason: str) -> None:
    raft.news.extend([ReadFailed(ref=ref, reason=reason, leader=raft.leader) for ref in refs])
