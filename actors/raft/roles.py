"""The only functions that change a member's role."""

from . import read_index, replication
from .events import NEVER_NS, NO_OP, BecameLeader, LeaderKnown, Refused, SteppedDown
from .progress import Progress
from .role import Role
lazy from .core import Raft


def role_at_rest(raft: Raft) -> Role:
    """The role of a member that neither leads nor is a candidate.

    §4.2.2: a removed member may still start elections until the removal is committed, because it may have the only
    log that can win.
    """
    may_campaign = any(membership.is_voter(raft.member) for membership in raft.memberships)
    return Role.FOLLOWER if may_campaign else Role.LEARNER


def settle(raft: Raft) -> None:
    """Update the role after a membership has changed or has been committed. A learner may become a follower, which can
    start elections, or the reverse."""
    role = role_at_rest(raft)
    if role is Role.FOLLOWER and raft.role is Role.LEARNER:
        raft.role = role
        redraw_deadline(raft)
    elif role is Role.LEARNER and raft.role is not Role.LEADER:
        raft.role = role
        raft.is_pre_voting = False


def become_follower(raft: Raft, term: int, leader: str | None, reason: str) -> None:
    """Follow the leader of a newer or the current term. Voters remain voters, and all others are learners."""
    was_leader = raft.role is Role.LEADER
    old_term = raft.term
    raft.role = role_at_rest(raft)
    raft.is_pre_voting = False
    raft.votes = {}
    if term > raft.term:
        raft.term = term
        raft.voted_for = None
        raft.hard_dirty = True
        raft.verified_index = 0
        raft.incoming = None
    if was_leader:
        _lay_down(raft, old_term, leader, reason)
    if was_leader or leader is not None:
        redraw_deadline(raft)
    know_leader(raft, leader)


def _lay_down(raft: Raft, term: int, leader: str | None, reason: str) -> None:
    raft.led_until_ns = replication.quorum_heard_ns(raft)
    raft.peers = {}
    raft.voter_sets = ()
    raft.uncommitted.clear()
    raft.uncommitted_bytes = 0
    raft.transfer_target = None
    raft.give_up_ns = raft.notice_ns = NEVER_NS
    read_index.fail_as_leader(raft, leader)
    raft.news.append(SteppedDown(term=term, reason=reason))


def know_leader(raft: Raft, leader: str | None) -> None:
    """Remember the leader. Reads that were sent to another leader fail."""
    if leader == raft.leader:
        return
    raft.leader = leader
    read_index.fail_as_follower(raft, "the leader changed")
    raft.news.append(LeaderKnown(term=raft.term, leader=leader))


def become_pre_candidate(raft: Raft) -> None:
    raft.role = Role.CANDIDATE
    raft.is_pre_voting = True
    raft.votes = {raft.member: True}
    know_leader(raft, None)


def become_candidate(raft: Raft) -> None:
    """Start a new term, and vote for this member in it. The vote counts once it is durable."""
    raft.role = Role.CANDIDATE
    raft.is_pre_voting = False
    raft.term += 1
    raft.voted_for = raft.member
    raft.hard_dirty = True
    raft.verified_index = 0
    raft.votes = {}
    know_leader(raft, None)


def become_leader(raft: Raft) -> None:
    """Become the leader, and append an empty entry. Committing it also commits all entries that earlier terms have left
    (§3.4, §6.4)."""
    assert raft.role is Role.CANDIDATE and not raft.is_pre_voting, "only a candidate becomes leader"
    raft.role = Role.LEADER
    raft.votes = {}
    raft.round = 0
    raft.lease.begin()
    raft.beats.clear()
    raft.term_start = raft.log.last_index + 1
    others = [member for member in raft.membership.members if member != raft.member]
    raft.peers = {member: Progress(raft.term_start, raft.now_ns) for member in others}
    raft.own = Progress(raft.term_start, raft.now_ns)
    raft.own.match = raft.durable_index
    raft.watched_sequence, raft.watched_ns = raft.done_sequence, raft.now_ns
    replication.count_voters(raft)
    raft.news.append(BecameLeader(term=raft.term))
    know_leader(raft, raft.member)
    replication.append_own(raft, (NO_OP,), replication.ENTRY_OVERHEAD)
    replication.restart_heartbeat(raft)


def redraw_deadline(raft: Raft) -> None:
    """Restart the election timeout, with a new random length (§3.4)."""
    raft.timer_ns = raft.now_ns + raft.election_min_ns + int(raft.random.random() * raft.election_range_ns)


def refuse(raft: Raft, ref: int, reason: str) -> None:
    raft.news.append(Refused(ref=ref, reason=reason, leader=raft.leader))
